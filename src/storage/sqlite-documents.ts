import { compareUtf8 } from "../log/bytes.ts";
import type { Document } from "../log/view.ts";
import { toIndex } from "../raft/types.ts";
import type { DocumentRange } from "./contract.ts";
import type { Sql } from "./database.ts";
import { toDocumentValue } from "./row.ts";
import { documentRows, lastRowOfDocument } from "./schema.ts";
import { type EntryRow, entryColumns, toEntry } from "./sqlite-entries.ts";
import { limitTo } from "./sqlite-reads.ts";

export type DocumentRow = [...entry: EntryRow, key: string, timestamp: number];

/** The columns of a `DocumentRow`, in its order. */
export const documentColumns = `${entryColumns}, key, timestamp`;

/** Null for a removed document. Throws `StorageError` for a damaged one. */
export function toDocument([idx, term, kind, checksum, data, key, timestamp]: DocumentRow): Document | null {
  const value = toDocumentValue(toEntry([idx, term, kind, checksum, data]));
  return value === null ? null : { key, value, version: toIndex(idx), timestamp };
}

/** As `Storage.documents`. */
export function readDocuments(sql: Sql, range: DocumentRange): readonly Document[] {
  const documents: Document[] = [];
  let after = range.after;
  // Some rows are removed documents, so a page of rows may hold fewer documents.
  while (documents.length < range.limit) {
    const limit = range.limit - documents.length;
    const rows = readNewest(sql, { ...range, after, limit });
    for (const document of rows.map(toDocument)) {
      if (document === null) range.onRemoved?.();
      else documents.push(document);
    }
    if (rows.length < limit) break;
    after = rows.at(-1)?.[5] ?? after;
  }
  return documents;
}

const firstKey = (isAfter: string): string =>
  `(SELECT min(key) FROM entries WHERE log = ?1 AND ${documentRows.setting} AND ${isAfter} AND key < ?2 || CAST(x'FF' AS TEXT) AND idx <= ?5)`;

/** Goes from key to key, past their older versions. It meets a removed document only until compaction has dropped its last value. */
function readNewest(sql: Sql, { log, prefix, after, limit, upTo }: DocumentRange): DocumentRow[] {
  const rows = sql
    .exec(
      `WITH RECURSIVE keys (found) AS (
         SELECT ${firstKey(compareUtf8(after ?? "", prefix) >= 0 ? "key > ?3" : "key >= ?2")}
         UNION ALL
         SELECT ${firstKey("key > found")} FROM keys WHERE found IS NOT NULL ${limitTo(4)})
       SELECT ${documentColumns} FROM keys CROSS JOIN entries ON idx = ${lastRowOfDocument("?1", "found", "?5")}`,
      log,
      prefix,
      after ?? "",
      limit,
      upTo,
    )
    .raw<DocumentRow>();
  return [...rows];
}
