import { compareUtf8 } from "../log/bytes.ts";
import { decodeLogState } from "../log/state-codec.ts";
import type { LogId, Volume } from "../log/types.ts";
import type { BatchMark, Document, Life, LogView, ProducerBatch, Tail } from "../log/view.ts";
import type { Index } from "../raft/types.ts";
import { type DocumentRange, StorageError } from "./contract.ts";
import { column, firstRow, limitTo, type Sql } from "./database.ts";
import { toDocumentValue, toVolumeOf, traitsOf } from "./row.ts";
import { documentRows, isNoDocument, lastRowOf, lastRowOfDocument } from "./schema.ts";
import { type EntryRow, entryColumns, toEntry } from "./sqlite-entries.ts";

/** The columns of a `ProducerBatch`. */
const batchColumns = `idx AS "index", term, producer_epoch AS epoch, producer_seq AS seq, start, count, timestamp`;

const tailQuery = `SELECT start + count AS seq, bytes, timestamp FROM entries WHERE idx = ${lastRowOf("?1", "?2")}`;

/** A view of the logs that reads only the rows up to `upTo`. */
export class SqliteView implements LogView {
  readonly #sql: Sql;
  readonly #upTo: Index;

  constructor(sql: Sql, upTo: Index) {
    this.#sql = sql;
    this.#upTo = upTo;
  }

  life(name: string): Life | null {
    return this.#newestLife("name = ?", name);
  }

  lifeOf(log: LogId): Life | null {
    return this.#newestLife("log = ? AND name IS NOT NULL", log);
  }

  #newestLife(where: string, binding: string | LogId): Life | null {
    const query = `SELECT ${lifeColumns} FROM entries WHERE ${where} AND idx <= ? ORDER BY idx DESC LIMIT 1`;
    return Array.from(this.#sql.exec(query, binding, this.#upTo).raw<LifeRow>(), toLife)[0] ?? null;
  }

  forksOf(log: LogId): readonly LogId[] {
    const query = "SELECT DISTINCT log FROM entries WHERE source = ? AND idx <= ?";
    return column<LogId>(this.#sql, query, log, this.#upTo);
  }

  tail(log: LogId): Tail {
    const tail = firstRow<Tail>(this.#sql, tailQuery, log, this.#upTo);
    if (tail === null) throw new StorageError("misuse", `log ${log} does not exist`);
    return tail;
  }

  batchAt(log: LogId, seq: number): BatchMark | null {
    const query = `
      SELECT start, count, timestamp, bytes FROM entries
      WHERE log = ? AND ${isNoDocument} AND start <= ? AND count > 0 AND idx <= ? ORDER BY start DESC LIMIT 1`;
    const batch = firstRow<BatchMark>(this.#sql, query, log, seq, this.#upTo);
    return batch === null || seq >= batch.start + batch.count ? this.#volumeAt(log, seq) : batch;
  }

  #volumeAt(log: LogId, seq: number): BatchMark | null {
    const [volume] = this.volumes(log, seq, 1);
    if (volume === undefined || volume.from > seq) return null;
    const { from, until, timestamp, bytes } = volume;
    return { start: from, count: until - from, timestamp, bytes };
  }

  /** Each volume of a log begins where the one before ends, or later. */
  volumes(log: LogId, from: number, limit: number): readonly Volume[] {
    const query = `
      SELECT ${entryColumns} FROM entries WHERE idx IN (
        SELECT idx FROM volumes WHERE log = ?1 AND until > ?2 AND idx <= ?3 ORDER BY until ${limitTo(4)})
      ORDER BY idx`;
    const rows = this.#sql.exec(query, log, from, this.#upTo, limit).raw<EntryRow>();
    return Array.from(rows, (row) => toVolumeOf(toEntry(row)));
  }

  lastBatch(log: LogId, producer: string, after = 0): ProducerBatch | null {
    const query = `
      SELECT ${batchColumns} FROM entries WHERE log = ? AND producer = ? AND +idx > ? AND idx <= ?
      ORDER BY producer_epoch DESC, producer_seq DESC LIMIT 1`;
    return firstRow(this.#sql, query, log, producer, after, this.#upTo);
  }

  batch(log: LogId, producer: string, epoch: number, seq: number): ProducerBatch | null {
    const query = `
      SELECT ${batchColumns} FROM entries
      WHERE log = ? AND producer = ? AND producer_epoch = ? AND producer_seq = ? AND idx <= ?
      ORDER BY idx DESC LIMIT 1`;
    return firstRow(this.#sql, query, log, producer, epoch, seq, this.#upTo);
  }

  document(log: LogId, key: string): Document | null {
    const row = this.#documentRow(log, key);
    return row === undefined ? null : toDocument(row);
  }

  documentChangedAt(log: LogId, key: string): number {
    return this.#documentRow(log, key)?.[6] ?? 0;
  }

  #documentRow(log: LogId, key: string): DocumentRow | undefined {
    const query = `SELECT ${documentColumns} FROM entries WHERE idx = ${lastRowOfDocument("?1", "?2", "?3")}`;
    const [row] = this.#sql.exec(query, log, key, this.#upTo).raw<DocumentRow>();
    return row;
  }
}

export type LifeRow = [idx: Index, kind: string, log: LogId, name: string, state: ArrayBuffer];

/** The columns of a `LifeRow`, in its order. */
export const lifeColumns = "idx, kind, log, name, state";

/** The life whose state is in this row. */
export function toLife([index, kind, id, name, bytes]: LifeRow): Life {
  const state = decodeLogState(new Uint8Array(bytes));
  return { id, name, deleted: traitsOf(kind)?.life === "ends", state, index };
}

type DocumentRow = [...entry: EntryRow, key: string, timestamp: number];

/** The columns of a `DocumentRow`, in its order. */
const documentColumns = `${entryColumns}, key, timestamp`;

/** Null for a removed document. Throws `StorageError` for a damaged row. */
function toDocument([idx, term, kind, checksum, data, key, timestamp]: DocumentRow): Document | null {
  const value = toDocumentValue(toEntry([idx, term, kind, checksum, data]));
  return value === null ? null : { key, value, version: idx, timestamp };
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
  `(SELECT min(key) FROM entries WHERE log = ?1 AND ${documentRows.setting} AND ${isAfter}
      AND key < ?2 || CAST(x'FF' AS TEXT) AND idx <= ?5)`;

/** Steps from key to key, past their older versions. It meets a removed document only until compaction drops its last value. */
function readNewest(sql: Sql, { log, prefix, after, limit, upTo }: DocumentRange): DocumentRow[] {
  const query = `
    WITH RECURSIVE keys (found) AS (
      SELECT ${firstKey(compareUtf8(after ?? "", prefix) >= 0 ? "key > ?3" : "key >= ?2")}
      UNION ALL
      SELECT ${firstKey("key > found")} FROM keys WHERE found IS NOT NULL ${limitTo(4)})
    SELECT ${documentColumns} FROM keys CROSS JOIN entries ON idx = ${lastRowOfDocument("?1", "found", "?5")}`;
  return [...sql.exec(query, log, prefix, after ?? "", limit, upTo).raw<DocumentRow>()];
}
