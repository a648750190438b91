import { compareUtf8 } from "../log/bytes.ts";
import { type LogId, toSeq, type Volume } from "../log/types.ts";
import type { BatchMark, Document, Life, LogView, ProducerBatch, Tail } from "../log/view.ts";
import { type Index, toIndex } from "../raft/types.ts";
import { type DocumentRange, StorageError } from "./contract.ts";
import type { Sql } from "./database.ts";
import { toDocumentValue } from "./row.ts";
import { documentRows, isNoDocument, lastRowOf, lastRowOfDocument } from "./schema.ts";
import { type EntryRow, entryColumns, toEntry } from "./sqlite-entries.ts";
import { lifeColumns, limitTo, readVolumes, toLives } from "./sqlite-reads.ts";

type BatchRow = {
  idx: number;
  term: number;
  epoch: number;
  seq: number;
  start: number;
  count: number;
  timestamp: number;
};

const batchColumns = "idx, term, producer_epoch AS epoch, producer_seq AS seq, start, count, timestamp";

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
    const rows = this.#sql.exec(
      `SELECT ${lifeColumns} FROM entries WHERE name = ? AND idx <= ? ORDER BY idx DESC LIMIT 1`,
      name,
      this.#upTo,
    );
    return toLives(rows)[0] ?? null;
  }

  lifeOf(log: LogId): Life | null {
    const rows = this.#sql.exec(
      `SELECT ${lifeColumns} FROM entries WHERE log = ? AND name IS NOT NULL AND idx <= ?
       ORDER BY idx DESC LIMIT 1`,
      log,
      this.#upTo,
    );
    return toLives(rows)[0] ?? null;
  }

  forksOf(log: LogId): readonly LogId[] {
    const rows = this.#sql
      .exec("SELECT DISTINCT log FROM entries WHERE source = ? AND idx <= ?", log, this.#upTo)
      .raw<[log: number]>();
    return [...rows].map(([fork]) => toIndex(fork));
  }

  tail(log: LogId): Tail {
    const [last] = this.#sql
      .exec<{ seq: number; bytes: number; timestamp: number }>(tailQuery, log, this.#upTo)
      .toArray();
    if (last === undefined) throw new StorageError("misuse", `log ${log} does not exist`);
    return { ...last, seq: toSeq(last.seq) };
  }

  batchAt(log: LogId, seq: number): BatchMark | null {
    const [row] = this.#sql
      .exec<{ start: number; count: number; timestamp: number; bytes: number }>(
        `SELECT start, count, timestamp, bytes FROM entries
         WHERE log = ? AND ${isNoDocument} AND start <= ? AND count > 0 AND idx <= ? ORDER BY start DESC LIMIT 1`,
        log,
        seq,
        this.#upTo,
      )
      .toArray();
    if (row === undefined || seq >= row.start + row.count) return this.#volumeAt(log, seq);
    return { ...row, start: toSeq(row.start) };
  }

  #volumeAt(log: LogId, seq: number): BatchMark | null {
    const [volume] = this.volumes(log, seq, 1);
    if (volume === undefined || volume.from > seq) return null;
    const { from, until, timestamp, bytes } = volume;
    return { start: from, count: until - from, timestamp, bytes };
  }

  volumes(log: LogId, from: number, limit: number): readonly Volume[] {
    return readVolumes(this.#sql, log, from, limit, this.#upTo);
  }

  lastBatch(log: LogId, producer: string): ProducerBatch | null {
    const rows = this.#sql.exec<BatchRow>(
      `SELECT ${batchColumns} FROM entries WHERE log = ? AND producer = ? AND idx <= ?
       ORDER BY producer_epoch DESC, producer_seq DESC LIMIT 1`,
      log,
      producer,
      this.#upTo,
    );
    return toBatch(rows.toArray()[0]);
  }

  batch(log: LogId, producer: string, epoch: number, seq: number): ProducerBatch | null {
    const rows = this.#sql.exec<BatchRow>(
      `SELECT ${batchColumns} FROM entries
       WHERE log = ? AND producer = ? AND producer_epoch = ? AND producer_seq = ? AND idx <= ?`,
      log,
      producer,
      epoch,
      seq,
      this.#upTo,
    );
    return toBatch(rows.toArray()[0]);
  }

  document(log: LogId, key: string): Document | null {
    const row = this.#documentRow(log, key);
    return row === undefined ? null : toDocument(row);
  }

  documentChangedAt(log: LogId, key: string): number {
    return this.#documentRow(log, key)?.[6] ?? 0;
  }

  #documentRow(log: LogId, key: string): DocumentRow | undefined {
    const [row] = this.#sql
      .exec(
        `SELECT ${documentColumns} FROM entries WHERE idx = ${lastRowOfDocument("?1", "?2", "?3")}`,
        log,
        key,
        this.#upTo,
      )
      .raw<DocumentRow>();
    return row;
  }
}

function toBatch(row: BatchRow | undefined): ProducerBatch | null {
  if (row === undefined) return null;
  const { idx, start, ...rest } = row;
  return { ...rest, index: toIndex(idx), start: toSeq(start) };
}

type DocumentRow = [...entry: EntryRow, key: string, timestamp: number];

/** The columns of a `DocumentRow`, in its order. */
const documentColumns = `${entryColumns}, key, timestamp`;

/** Null for a removed document. Throws `StorageError` for a damaged row. */
function toDocument([idx, term, kind, checksum, data, key, timestamp]: DocumentRow): Document | null {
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
  `(SELECT min(key) FROM entries WHERE log = ?1 AND ${documentRows.setting} AND ${isAfter}
      AND key < ?2 || CAST(x'FF' AS TEXT) AND idx <= ?5)`;

/** Steps from key to key, past their older versions. It meets a removed document only until compaction drops its last value. */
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
