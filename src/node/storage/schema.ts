/**
 * The tables of a node, and their migrations. All indexes are partial, because each index entry is billed as
 * a row written. In an append, only `entries` has to change.
 */

import { StorageError } from "./contract.ts";
import { firstValue, type Sql } from "./database.ts";

/**
 * The node's own state, in a single row.
 *
 * - The `sleep_…` columns hold the sleep state. They are null or out of date while the node is awake.
 *   `sleep_absent` is a comma-separated list of the absent peers.
 * - `collected_index` is how far garbage collection has come.
 * - `swept_index` is the watermark of the index by due time: see `sweep-index.ts`.
 * - `is_removed` is 1 once the node knows that it was removed from its shard.
 * - `step_sum` is a checksum over the steps of splits: see `SqliteStorage.steps`.
 * - `checksum` covers the columns before it.
 * - `damage` describes what is wrong, once the node has found damage in any table.
 *
 * In `ballast`, `until` is the total size of a row and all rows before it. That table is empty only after the
 * ballast was dropped.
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
    swept_index INTEGER NOT NULL DEFAULT 0,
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
 * The Raft log, with one row for each entry. The state of every log is read from these rows too.
 *
 * - `log` is the index of the row that created the log. A log ends at `start + count` of its last row.
 * - `name` and `state` are set if an incarnation begins, changes or ends.
 * - `key` is set if a metadata entry changes.
 * - `due` is that entry's key in the index by due time. The row's index is added to make it unique.
 * - `fingerprint` and `nonce` belong to the producer's numbers: see `ProducerTuple`.
 * - `source` is set in the state of a fork, and identifies the log that it was forked from.
 * - `until` is set for a segment of the archive, and is the position at which the segment ends.
 * - `swept` is 1 in a state that the sweeper must check, and `EMPTIED` in a batch without its records.
 * - `sweep_at` is when the sweeper must next check such a state. It is null if only an append can bring work.
 * - `frees` is 1 if the row makes a compaction worthwhile. It may make records or tombstones obsolete, or
 *   it ends an erasure, or the total in `obsolete` has reached its threshold.
 * - `obsolete` estimates the bytes of states and metadata that were replaced since the last row with `frees`.
 *   Because this running total is kept in the rows, it survives a restart without an extra write.
 * - `removes` is 1 if the row removes a metadata entry. Garbage collection keeps such rows for days, so
 *   `entries_by_key` sorts them separately, and a listing can skip them. For the same reason,
 *   `entries_by_living_name` leaves out deleted logs.
 * - `previous` is the index of the log's previous batch: see `sqlite-pages.ts`.
 * - `checksum` is the checksum of the entry. `header_checksum` covers all columns except `data`.
 * - `data` comes last, so that reading the other columns never touches its overflow pages in SQLite.
 * - `run` and `producer_run` decide whether a row is in the last four indexes: see `sparse-index.ts`. They
 *   come first because scans compare them, and SQLite reaches the first columns of a row fastest.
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
    due TEXT,
    start INTEGER,
    count INTEGER,
    bytes INTEGER,
    timestamp INTEGER,
    producer TEXT,
    producer_epoch INTEGER,
    producer_seq INTEGER,
    fingerprint TEXT,
    nonce INTEGER,
    source INTEGER,
    until INTEGER,
    swept INTEGER,
    sweep_at INTEGER,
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
  CREATE INDEX entries_by_due ON entries (due) WHERE due IS NOT NULL;
  CREATE INDEX entries_to_sweep ON entries (sweep_at) WHERE sweep_at IS NOT NULL;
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
 * How far garbage collection has come in each log: the batches before the position `until` are gone, or have
 * lost their records. The last batch of each producer stays as a tombstone. There can be millions of those,
 * and without this table each trim would read them all again. A wrong value costs only time or space.
 *
 * `producer_bytes` is how much the tombstones count towards a tenant's quota.
 */
const EMPTIED_TABLE =
  "CREATE TABLE emptied (log INTEGER PRIMARY KEY, until INTEGER NOT NULL, " +
  "producer_bytes INTEGER NOT NULL DEFAULT 0) STRICT;";

const VERSION_TABLE = `
  CREATE TABLE schema_version (version INTEGER NOT NULL) STRICT;
  INSERT INTO schema_version VALUES (0);
`;

/**
 * Migration k brings a database from version k to k + 1. Never change a migration that has shipped, and read
 * decision 17 before you add one. A new migration rules out a rollback to the previous release, and it must
 * not read all rows of `entries`.
 */
const migrations: readonly string[] = [VERSION_TABLE + NODE_TABLE + ENTRIES_TABLE + EMPTIED_TABLE];

/** The value of the column `swept` in a tombstone, which is a producer's batch without its records. */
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
