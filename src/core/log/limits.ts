/** Bytes of one record: its data, and the names and values of its headers. */
export const RECORD_BYTES_MAX = 1_048_576;

/** Bytes of one batch: the sum over its records. */
export const BATCH_BYTES_MAX = 1_048_576;

/** Records of one batch. */
export const BATCH_RECORDS_MAX = 1_000;

/** Bytes of the value of a log's snapshot. It travels as one record. */
export const APP_SNAPSHOT_BYTES_MAX = RECORD_BYTES_MAX;

/** Headers of one record. */
export const HEADERS_MAX = 64;

/**
 * Bytes of one encoded entry. The platform's limit for a row is 2 MB, and it is not enforced locally. A batch
 * at its limits, with its framing, stays below this.
 */
export const ENTRY_BYTES_MAX = 1_900_000;

/** Characters of a log's name. */
export const LOG_NAME_LENGTH_MAX = 255;

/** Bytes of a producer's id. */
export const PRODUCER_ID_LENGTH_MAX = 255;

/** A time to live: a hundred years, s. */
export const TTL_SECONDS_MAX = 3_155_760_000;

/** The last ms of the year 9999, since the epoch: no later time has an RFC 3339 timestamp. */
export const EXPIRES_AT_MAX = 253_402_300_799_999;

/** Ancestors of a fork: its source, the source's source, and so on. */
export const FORK_DEPTH_MAX = 64;

/** Characters of a consumer's name. */
export const CONSUMER_NAME_LENGTH_MAX = 255;

/** UTF-16 units of a fencing token, and of the holder of a lease. */
export const TOKEN_LENGTH_MAX = 255;

/** Characters of a writer's sequence. */
export const WRITER_SEQ_LENGTH_MAX = 255;

/** Steps of one request that restores logs. */
export const RESTORE_STEPS_MAX = 500;

/**
 * The last position at which a restored log may begin or end. It leaves room for all records that can ever
 * follow.
 */
export const RESTORED_SEQ_MAX = 2 ** 52;

/** The longest lease, ms. Its holder can extend it. */
export const LEASE_MS_MAX = 86_400_000;

/**
 * A retry of a producer's last batch is recognized for at least this long after the append, ms, even if its
 * records are trimmed. While the log has the records, a retry is always recognized.
 */
export const PRODUCER_MEMORY_MS = 7 * 24 * 3_600_000;

/** An empty log that the first backup of a cluster creates. */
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

/** The log whose metadata entries are the state of handlers (decision 36). */
export const HANDLERS_LOG = "_handlers";

/** The logs that clients do not see. No split moves them: each shard can have its own. */
export const systemLogs: readonly string[] = [
  BACKUPS_LOG,
  TENANTS_LOG,
  ALIASES_LOG,
  SHARDS_LOG,
  HANDLERS_LOG,
];
