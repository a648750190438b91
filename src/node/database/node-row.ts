/** The row that says who a node is, and the version of the tables. Both change very rarely. */

import { describeFormats, SEE_UPGRADING } from "../../base/other-format.ts";
import { toBoolean, toText, tuple } from "../../base/packed.ts";
import type { Identity } from "../../raft/configuration.ts";
import { damageError, encodeWithChecksum, readChecked } from "../../store/checksums.ts";
import { queryFirstValue, type Sql } from "../../store/database.ts";
import { StorageError, type SuspectRow } from "../../store/errors.ts";

/** The schema of a new node. Read docs/development/formats.md before you change this. */
export const SCHEMA_VERSION = 11;

/** The earlier schemas that open in place. Their rows are converted wherever they are decoded. */
const EARLY_SCHEMAS: readonly number[] = [6, 8];

/**
 * An early schema to which this version has written. It has rows of both kinds, so it needs a number that
 * all earlier versions refuse: each could only read one kind.
 */
export const UPGRADED_SCHEMA = 12;

const READABLE_SCHEMAS = [...EARLY_SCHEMAS, SCHEMA_VERSION, UPGRADED_SCHEMA];

export interface NodeRow {
  readonly identity: Identity;
  readonly isStarted: boolean;
  /** Whether the store is partly deleted, so that it can't be opened. */
  readonly isEmptying: boolean;
}

export const nodeRowCodec = tuple<NodeRow>({
  identity: { write: (identity) => JSON.stringify(identity), read: (json) => JSON.parse(toText(json)) },
  isStarted: toBoolean,
  isEmptying: toBoolean,
});

/** Whether there are tables, of any version. */
export const hasSchema = (sql: Sql): boolean =>
  queryFirstValue(sql, "SELECT 1 FROM sqlite_master WHERE name = 'schema_version' LIMIT 1") !== null;

/** Creates the node's tables, or mends those that have lost a row. Call it in a transaction. */
export function createSchema(sql: Sql): void {
  sql.exec("CREATE TABLE IF NOT EXISTS schema_version (version INTEGER)");
  sql.exec("CREATE TABLE IF NOT EXISTS node (one INTEGER PRIMARY KEY, data BLOB, damage TEXT, suspect TEXT)");
  sql.exec("CREATE TABLE IF NOT EXISTS ballast (until INTEGER PRIMARY KEY, zeros BLOB)");
  sql.exec("REPLACE INTO schema_version (rowid, version) VALUES (1, ?)", SCHEMA_VERSION);
  sql.exec("REPLACE INTO ballast VALUES (0, x'')");
}

/** The version of the tables. Throws `StorageError` if this version can't read it. */
export function readSchema(sql: Sql): number {
  const version = queryFirstValue<number>(sql, "SELECT version FROM schema_version");
  if (version === null) throw damageError("the schema has no version");
  if (READABLE_SCHEMAS.includes(version)) return version;
  const formats = describeFormats(version, READABLE_SCHEMAS);
  throw new StorageError("other-format", `the storage ${formats}. ${wayOut(version)}`);
}

/** The steps for the releases that don't open in place. Any other build's backups may be refused too. */
const STEPS: Readonly<Record<number, string>> = {
  1: "copy the cluster into a new one with scripts/copy-cluster.ts",
  2: "take a backup with it, and restore that into a new cluster",
};

function wayOut(version: number): string {
  if (version > UPGRADED_SCHEMA) return "Deploy a newer version";
  return `To upgrade, run the old version, and ${STEPS[version] ?? "export its logs"}: ${SEE_UPGRADING}`;
}

/** Call this before a write of Raft. Returns the version that the tables have from then on. */
export function upgradeSchema(sql: Sql, version: number): number {
  if (!EARLY_SCHEMAS.includes(version)) return version;
  sql.exec("UPDATE schema_version SET version = ?", UPGRADED_SCHEMA);
  return UPGRADED_SCHEMA;
}

/** Reads the node's row, with the reason that `writeDamage` has stored, if any. Throws `StorageError`. */
export function readNodeRow(sql: Sql): NodeRow & { readonly damage: string | null } {
  const [row] = sql.exec<{ data: ArrayBuffer; damage: string | null }>("SELECT * FROM node").toArray();
  return { ...readChecked(nodeRowCodec, row?.data, "the node's identity"), damage: row?.damage ?? null };
}

/** Replaces the node's row, which also clears what `writeDamage` has stored. */
export function writeNodeRow(sql: Sql, row: NodeRow): void {
  sql.exec("REPLACE INTO node VALUES (1, ?, NULL, NULL)", encodeWithChecksum(nodeRowCodec, row));
}

/**
 * Marks the node as damaged, unless it already is. Suppose that a bad build misreads a row of a node that is
 * really damaged. If that replaced the first mark, a rollback would find the row intact and clear it.
 */
export function writeDamage(sql: Sql, reason: string, suspect: SuspectRow | null): void {
  const update = "UPDATE node SET damage = ?, suspect = ? WHERE damage IS NULL";
  sql.exec(update, reason, suspect && JSON.stringify(suspect));
}

/** The row of `writeDamage`, if it named one. */
export const readSuspect = (sql: Sql): SuspectRow | null =>
  JSON.parse(queryFirstValue<string>(sql, "SELECT suspect FROM node") ?? "null");
