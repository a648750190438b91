/** The maximum size of a record, including the names and values of its headers. */
export const RECORD_BYTES_MAX = 1_048_576;

/** The maximum total size of the records in a batch. */
export const BATCH_BYTES_MAX = 1_048_576;

/**
 * The same for Durable Streams, and so the largest batch that a log can hold. That protocol's producer sends
 * a batch only once it has passed 1 MiB, so there must be room for one more message.
 */
export const STREAM_BATCH_BYTES_MAX = 1_500_000;

/** The maximum number of records in a batch. */
export const BATCH_RECORDS_MAX = 1_000;

/** The maximum size of a body on the route `ingest`, after unpacking. */
export const INGEST_BYTES_MAX = 8_388_608;

/** The maximum number of records in such a body. */
export const INGEST_RECORDS_MAX = 50_000;

/** The maximum size of an application's snapshot, which is encoded as one record. */
export const APP_SNAPSHOT_BYTES_MAX = RECORD_BYTES_MAX;

/** The maximum number of headers on a record. */
export const HEADERS_MAX = 64;

/** The maximum size of an entry's batch or value. The largest allowed batch fits, including its framing. */
export const ENTRY_BYTES_MAX = 1_900_000;

/** The maximum size of a whole entry, with its derived changes. Cloudflare limits a row to 2 MB. */
export const ENCODED_ENTRY_BYTES_MAX = 1_950_000;

/** The maximum length of a log's name, in characters. */
export const LOG_NAME_LENGTH_MAX = 255;

/** The maximum length of a producer's id, in bytes. */
export const PRODUCER_ID_LENGTH_MAX = 255;

/** The longest time to live: a hundred years. */
export const TTL_SECONDS_MAX = 3_155_760_000;

/** The last millisecond of the year 9999. RFC 3339 can't express a later time. */
export const EXPIRES_AT_MAX = 253_402_300_799_999;

/** The maximum number of a fork's ancestors: its source, the source's source, and so on. */
export const FORK_DEPTH_MAX = 64;

/** The maximum length of a consumer's name, in characters. */
export const CONSUMER_NAME_LENGTH_MAX = 255;

/** The maximum length of a fencing token or a lease holder's name, in UTF-16 code units. */
export const TOKEN_LENGTH_MAX = 255;

/** The maximum length of a `writerSeq`, in characters. */
export const WRITER_SEQ_LENGTH_MAX = 255;

/** The maximum number of steps in one restore request. */
export const RESTORE_STEPS_MAX = 500;

/**
 * The highest position at which a restored log may begin or end. It leaves enough safe integers for all
 * records that can ever follow.
 */
export const RESTORED_SEQ_MAX = 2 ** 52;

/** The longest lease. Its holder can extend it. */
export const LEASE_MS_MAX = 86_400_000;

/**
 * How long after an append a retry of the producer's last batch is still recognized, even if its records have
 * been trimmed. As long as the log has the records, a retry is always recognized.
 */
export const PRODUCER_MEMORY_MS = 7 * 24 * 3_600_000;

/**
 * An empty log that the first backup creates. Its creation time tells clusters of the same name apart, and
 * its metadata has a backup's hold (decision 47).
 */
export const BACKUPS_LOG = "_backups";

/** The log whose metadata entries are the limits of tenants. */
export const TENANTS_LOG = "_tenants";

/**
 * The log whose metadata entries are aliases. An alias says that a name belongs to another shard (decision
 * 24).
 */
export const ALIASES_LOG = "_aliases";

/** The log whose metadata entries are the steps of a shard's splits (decision 25). */
export const SHARDS_LOG = "_shards";

/** The log whose metadata entries belong to the layer: see `state-machine/layer-keys.ts`. */
export const LAYER_LOG = "_handlers";

/** Begins the layer's keys in the metadata of a user's log, and no key of a client. */
export const LAYER_PREFIX = "h:";

/** The log whose metadata entries take the place of old tombstones (decision 46). */
export const FORGOTTEN_LOG = "_forgotten";

/** The logs that are hidden from clients. Each shard can have its own, and a split never moves them. */
export const systemLogs: readonly string[] = [
  BACKUPS_LOG,
  TENANTS_LOG,
  ALIASES_LOG,
  SHARDS_LOG,
  LAYER_LOG,
  FORGOTTEN_LOG,
];

/** The header with which the layer marks the record of a call. No client can set it. */
export const CALL_HEADER = "timberline-call";
