import { StorageError } from "./contract.ts";
import { firstValue, type Sql } from "./database.ts";

/**
 * The node's own state.
 *
 * - `sleep_…` is the sleep state; it is stale or null while the node is awake. `sleep_absent` lists the
 *   absent peers.
 * - Garbage collection has removed all rows that the rows up to `collected_index` made obsolete.
 * - `is_removed` is 1 once the node knows that it was removed.
 * - `step_sum` is a checksum over the steps of splits: see `SqliteStorage.steps`.
 * - `checksum` covers the columns before it. `damage` says what is wrong, once the node has found a bad
 *   checksum anywhere.
 * - `ballast`: `until` counts the bytes of a row and of all earlier rows. The table is empty only after the
 *   ballast was dropped.
 */
const NODE_TABLE = `
  CREATE TABLE node (
    one INTEGER PRIMARY KEY CHECK (one = 1),
    identity TEXT NOT NULL,
    phase TEXT NOT NULL CHECK (phase IN ('prepared', 'started')),
    current_term INTEGER NOT NULL CHECK (current_term >= 0),
    voted_for INTEGER,
    snapshot_index INTEGER NOT NULL DEFAULT 0,
    snapshot_term INTEGER NOT NULL DEFAULT 0,
    readable_index INTEGER NOT NULL DEFAULT 0,
    collected_index INTEGER NOT NULL DEFAULT 0,
    sleep_term INTEGER,
    sleep_leader INTEGER,
    sleep_index INTEGER,
    sleep_round INTEGER,
    sleep_absent TEXT,
    sleep_hints TEXT,
    step_sum INTEGER NOT NULL DEFAULT 0,
    is_removed INTEGER NOT NULL DEFAULT 0,
    checksum INTEGER NOT NULL DEFAULT 0,
    damage TEXT
  ) STRICT;
  CREATE TABLE ballast (until INTEGER PRIMARY KEY, zeros BLOB NOT NULL) STRICT;
  INSERT INTO ballast VALUES (0, x'');
`;

/**
 * The log is the database: an entry is a row, and a log's state is read from its rows.
 *
 * - `log` is the index of the row that created the log. A log ends at `start + count` of its last row.
 * - `name` and `state` are set if an incarnation begins, changes or ends, `key` if a metadata entry changes.
 * - `until` is set for a segment of the archive: the record up to which it reaches.
 * - `frees` is 1 if a row calls for compaction, else null: records may be obsolete after it, or `obsolete`
 *   has reached its threshold.
 * - `obsolete` is a running total: about how many bytes of states and metadata were replaced since the last
 *   row that frees. It is in the rows, so it outlasts a restart without a write of its own.
 * - `removes` is 1 if the row removes a metadata entry, else null. Such rows stay, so `entries_by_key` keeps
 *   them apart, and lists skip them.
 * - `previous` is the index of the log's batch before this batch. Pages follow it: see `sqlite-pages.ts`.
 * - `checksum` is that of the entry. `header_checksum` covers all columns but `data`.
 * - `data` comes last, so that reading the other columns never touches its pages.
 * - `entries_by_living_name` leaves out deletions, whose rows stay too.
 * - `run` and `producer_run` decide whether a row is in the last four indexes: see `sparse-index.ts`. Scans
 *   compare them, and SQLite reaches the first columns of a row fastest.
 */
const ENTRIES_TABLE = `
  CREATE TABLE entries (
    idx INTEGER PRIMARY KEY CHECK (idx > 0),
    run INTEGER,
    producer_run INTEGER,
    term INTEGER NOT NULL,
    kind TEXT NOT NULL,
    log INTEGER,
    name TEXT,
    key TEXT,
    start INTEGER,
    count INTEGER,
    bytes INTEGER,
    timestamp INTEGER,
    producer TEXT,
    producer_epoch INTEGER,
    producer_seq INTEGER,
    source INTEGER,
    until INTEGER,
    swept INTEGER,
    frees INTEGER,
    obsolete INTEGER,
    removes INTEGER,
    previous INTEGER,
    checksum INTEGER NOT NULL,
    header_checksum INTEGER NOT NULL,
    state BLOB,
    data BLOB NOT NULL
  ) STRICT;
  CREATE INDEX entries_by_name ON entries (name) WHERE name IS NOT NULL;
  CREATE INDEX entries_by_state ON entries (log) WHERE name IS NOT NULL;
  CREATE INDEX entries_by_source ON entries (source) WHERE source IS NOT NULL;
  CREATE INDEX entries_by_segment ON entries (log, until) WHERE until IS NOT NULL;
  CREATE INDEX entries_to_sweep ON entries (idx) WHERE swept = 1;
  CREATE INDEX entries_by_configuration ON entries (idx) WHERE kind = 'configuration';
  CREATE INDEX entries_with_states ON entries (idx) WHERE name IS NOT NULL;
  CREATE INDEX entries_that_free ON entries (idx) WHERE frees = 1;
  CREATE INDEX entries_by_living_name ON entries (name) WHERE name IS NOT NULL AND kind <> 'delete';
  CREATE INDEX entries_by_log ON entries (log, start) WHERE run >= 0 AND key IS NULL;
  CREATE INDEX entries_by_metadata ON entries (log) WHERE run >= 0 AND key IS NOT NULL;
  CREATE INDEX entries_by_key ON entries (log, removes IS NULL, key) WHERE run >= 0 AND key IS NOT NULL;
  CREATE INDEX entries_by_producer ON entries (log, producer, producer_run > 0, producer_epoch, producer_seq)
    WHERE producer_run >= 0;
`;

/**
 * The record up to which a log's batches are gone or have lost their records. The last batch of each producer
 * stays without records, so there can be millions of such rows, which need not be read again. A wrong value
 * costs only time or space. `producer_bytes` is what these rows count as in a quota.
 */
const EMPTIED_TABLE =
  "CREATE TABLE emptied (log INTEGER PRIMARY KEY, until INTEGER NOT NULL, producer_bytes INTEGER NOT NULL DEFAULT 0) STRICT;";

const VERSION_TABLE = `
  CREATE TABLE schema_version (version INTEGER NOT NULL) STRICT;
  INSERT INTO schema_version VALUES (0);
`;

/**
 * Migration k brings a database from version k to k + 1. A migration that has shipped is never changed. Read
 * decision 17 before you add one. A new migration rules out a rollback to the last release, and must not read
 * all rows of `ENTRIES_TABLE`.
 */
const migrations: readonly string[] = [VERSION_TABLE + NODE_TABLE + ENTRIES_TABLE + EMPTIED_TABLE];

/** The value of the column `swept` for a row whose records are gone. */
export const EMPTIED = 0;

/** Whether there is a schema, of any version. Writes nothing. */
export const hasSchema = (sql: Sql): boolean =>
  firstValue(sql, "SELECT 1 FROM sqlite_master WHERE name = 'schema_version' LIMIT 1") !== null;

/** Brings the schema to the newest version, in the caller's transaction. Throws `StorageError`. */
export function migrate(sql: Sql): void {
  const version = hasSchema(sql) ? firstValue<number>(sql, "SELECT version FROM schema_version") : 0;
  if (version === null) throw new StorageError("damaged", "the schema has no version");
  if (version > migrations.length) {
    throw new StorageError("newer-schema", `schema version ${version} is newer than ${migrations.length}`);
  }
  for (const migration of migrations.slice(version)) sql.exec(migration);
  if (version < migrations.length) sql.exec("UPDATE schema_version SET version = ?", migrations.length);
}
