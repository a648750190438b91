/** Looks into the database files that workerd writes. */

import type { DatabaseSync } from "node:sqlite";
import type { Row } from "../../chaos/oracle/judge-replicas.ts";

/** Whether the file is that of a node, and not of another object. */
export const holdsEntries = (file: DatabaseSync): boolean =>
  file.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'entries'").get() !== undefined;

/** How many stored entries contain the text. */
export const copiesOf = (file: DatabaseSync, text: string): number =>
  file.prepare("SELECT idx FROM entries WHERE instr(data, CAST(? AS BLOB))").all(text).length;

/** All entries, in a form in which replicas can be compared. */
export function dumpReplica(file: DatabaseSync): readonly Row[] {
  const query =
    "SELECT idx, term, kind, log, start, count, checksum, hex(data) AS data FROM entries ORDER BY idx";
  return file.prepare(query).all() as unknown as readonly Row[];
}
