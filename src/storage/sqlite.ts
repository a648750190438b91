import type { LogId, StoredBatch } from "../log/types.ts";
import type { Document, Life, LogView } from "../log/view.ts";
import type { Identity } from "../raft/configuration.ts";
import { type Persist, voidsMark } from "../raft/ready.ts";
import { type Entry, type Index, type Term, toIndex } from "../raft/types.ts";
import {
  type BatchRange,
  type Boot,
  type Checked,
  type DocumentRange,
  type Holding,
  type LogHead,
  type NameRange,
  type RowPlace,
  type Storage,
  StorageError,
  type Write,
} from "./contract.ts";
import type { Database, Sql } from "./database.ts";
import { removeDeadRows } from "./dead.ts";
import { assertNoGap, hasLostRecords, lastIndexAfter, PLAIN, toLogRow, toStoredBatch } from "./row.ts";
import { hasSchema, migrate } from "./schema.ts";
import { CompactedRows, emptyAgain, readDeadBytes, withoutState } from "./sqlite-dead.ts";
import {
  insertEntry,
  intactEntry,
  lastWithin,
  readConfiguration,
  readLastIndex,
  readRaw,
  readRows,
  readTerm,
} from "./sqlite-entries.ts";
import {
  insertNode,
  readBoot,
  readJudged,
  updateHardState,
  updateJudged,
  updatePhase,
  updateSleep,
  updateSnapshot,
} from "./sqlite-node.ts";
import {
  hasVolumes,
  insertVolume,
  readBatchEntries,
  readForkNames,
  readFreed,
  readHeads,
  readHoldings,
  readLastFreeing,
  readNames,
  readSwept,
  readTouched,
} from "./sqlite-reads.ts";
import { readDocuments, SqliteView } from "./sqlite-view.ts";

/** A node's storage in its Durable Object. Holds nothing in memory but the end of the log. */
export class SqliteStorage implements Storage {
  readonly #storage: Database;
  readonly #sql: Sql;
  /** Null before the first write, and after a failed write. */
  #lastIndex: number | null = null;
  /** A write inside a transaction is part of that transaction. A savepoint for the write would only cost time. */
  #inTransaction = false;

  constructor(storage: Database) {
    this.#storage = storage;
    this.#sql = storage.sql;
  }

  load(): Boot | null {
    if (!hasSchema(this.#sql)) return null;
    this.transaction(() => migrate(this.#sql));
    return readBoot(this.#sql);
  }

  /** The runtime checks this for a read of a key, but not for a `SELECT` (workerd, `ActorSqlite::requireNotBroken`). */
  assertCurrent(): void {
    this.#storage.kv.get("");
  }

  size(): number {
    return this.#sql.databaseSize;
  }

  prepare(identity: Identity): void {
    if (hasSchema(this.#sql)) throw new StorageError("misuse", "the node has an identity");
    this.transaction(() => {
      migrate(this.#sql);
      insertNode(this.#sql, identity);
    });
  }

  start(): void {
    updatePhase(this.#sql, "started");
  }

  transaction<T>(body: () => T): T {
    this.#inTransaction = true;
    try {
      return this.#storage.transactionSync(body);
    } catch (error) {
      this.#lastIndex = null;
      throw error;
    } finally {
      this.#inTransaction = false;
    }
  }

  write(persist: Write): void {
    if (isOneStatement(persist)) this.#write(persist);
    else this.#asOne(() => this.#write(persist));
  }

  #asOne<T>(body: () => T): T {
    return this.#inTransaction ? body() : this.transaction(body);
  }

  #write(persist: Write): void {
    const lastIndex = lastIndexAfter(persist, this.#lastIndex ?? readLastIndex(this.#sql));
    const { hardState, sleep, truncateFrom, snapshot, append } = persist;
    if (hardState !== null) updateHardState(this.#sql, hardState);
    if (sleep !== null && !voidsMark(persist)) updateSleep(this.#sql, sleep, persist.notes ?? null);
    if (truncateFrom !== null) this.#sql.exec("DELETE FROM entries WHERE idx >= ?", truncateFrom);
    for (const row of snapshot?.rows ?? []) this.#insert(row);
    if (snapshot !== null) updateSnapshot(this.#sql, snapshot.mark);
    for (const entry of append) this.#insert(entry);
    this.#lastIndex = lastIndex;
  }

  #insert(entry: Entry): void {
    const row = toLogRow(entry);
    if (row === null || row.volume === null) {
      insertEntry(this.#sql, entry, row);
      return;
    }
    const { log, volume } = row;
    this.#asOne(() => {
      insertEntry(this.#sql, entry, row);
      insertVolume(this.#sql, entry.index, log, volume);
    });
  }

  removeDead(rowsMax: number): boolean {
    return this.#asOne(() => {
      const { judgedIndex, ...mark } = readJudged(this.#sql);
      const rows = new CompactedRows(this.#sql, mark.index);
      const judged = removeDeadRows(rows, this.view(mark.index), judgedIndex, mark, rowsMax);
      if (judged > judgedIndex) updateJudged(this.#sql, judged);
      return judged === mark.index;
    });
  }

  check(after: Index, upTo: Index, bytesMax: number, countMax: number): Checked {
    const from = toIndex(after + 1);
    const last = toIndex(lastWithin(this.#sql, from, upTo, bytesMax, countMax));
    const damaged = Array.from(readRaw(this.#sql, from, last))
      .filter((row) => intactEntry(row) === null)
      .map(([idx]) => toIndex(idx));
    return { upTo: last, damaged: damaged.filter((index) => !emptyAgain(this.#sql, index)) };
  }

  repair(copy: Entry): boolean {
    return repairRow(this.#sql, copy);
  }

  placeOf(index: Index): RowPlace | null {
    return readPlace(this.#sql, index);
  }

  term(index: Index): Term | null {
    return readTerm(this.#sql, index);
  }

  entries(from: Index, to: Index, bytesMax: number): readonly Entry[] {
    const entries = readRows(this.#sql, from, to, bytesMax, to - from + 1);
    assertNoGap(entries, from);
    return entries;
  }

  rows(from: Index, to: Index, bytesMax: number, countMax: number): readonly Entry[] {
    return readRows(this.#sql, from, to, bytesMax, countMax);
  }

  configuration(upTo: Index): Entry | null {
    return readConfiguration(this.#sql, upTo);
  }

  lastFreeing(after: Index, upTo: Index): Index | null {
    return readLastFreeing(this.#sql, after, upTo);
  }

  deadBytes(upTo: Index): number {
    return readDeadBytes(this.#sql, this.view(upTo), readJudged(this.#sql).judgedIndex, upTo);
  }

  view(upTo: Index): LogView {
    return new SqliteView(this.#sql, upTo);
  }

  batches(range: BatchRange): readonly StoredBatch[] {
    return readBatchEntries(this.#sql, range).map(toStoredBatch);
  }

  batchEntries(range: BatchRange): readonly Entry[] {
    return readBatchEntries(this.#sql, range);
  }

  hasVolumes(): boolean {
    return hasVolumes(this.#sql);
  }

  names(range: NameRange): readonly string[] {
    return readNames(this.#sql, range);
  }

  forkNames(source: LogId, limit: number, upTo: Index): readonly string[] {
    return readForkNames(this.#sql, source, limit, upTo);
  }

  holdings(range: NameRange): readonly Holding[] {
    return readHoldings(this.#sql, range);
  }

  heads(names: readonly string[], upTo: Index): readonly LogHead[] {
    return readHeads(this.#sql, names, upTo);
  }

  documents(range: DocumentRange): readonly Document[] {
    return readDocuments(this.#sql, range);
  }

  swept(after: Index, limit: number, upTo: Index): readonly Life[] {
    return readSwept(this.#sql, after, limit, upTo);
  }

  freed(after: Index, upTo: Index): readonly LogId[] {
    return readFreed(this.#sql, after, upTo);
  }

  touched(after: Index, upTo: Index): readonly LogId[] {
    return readTouched(this.#sql, after, upTo);
  }
}

/** The hot path, a single new entry, is atomic by itself. */
function isOneStatement({ hardState, sleep, truncateFrom, snapshot, append }: Persist): boolean {
  const isOnlyAppend = hardState === null && sleep === null && truncateFrom === null && snapshot === null;
  return isOnlyAppend && append.length === 1;
}

/**
 * As `Storage.repair`. The copy is of the same entry if its checksum or its data matches the row: the other one may be damaged.
 * A node that has compacted further may have removed the records of a batch that can still be read here.
 */
function repairRow(sql: Sql, copy: Entry): boolean {
  const { index, term, checksum, data } = copy;
  const update = "UPDATE entries SET term = ?2, checksum = ?3, data = ?4 WHERE idx = ?1";
  sql.exec(`${update} AND (checksum = ?3 OR data = ?4)`, index, term, checksum, data);
  const isIntact = (): boolean =>
    Array.from(readRaw(sql, index, index)).every((row) => intactEntry(row) !== null);
  if (isIntact()) return true;
  // The columns can show that it is the same batch, even if only one of the two nodes has dropped a replaced state from it.
  const plain = withoutState(copy);
  const row = toLogRow(plain);
  if (row?.kind !== PLAIN || hasLostRecords(plain)) return false;
  sql.exec(
    `${update} AND kind = '${PLAIN}' AND (log, start, count, bytes) = (?5, ?6, ?7, ?8)`,
    ...[index, term, plain.checksum, plain.data, row.log, row.start, row.count, row.bytes],
  );
  return isIntact();
}

/** As `Storage.placeOf`. It decodes nothing, because the data may be damaged. */
function readPlace(sql: Sql, index: Index): RowPlace | null {
  const [row] = sql
    .exec<{ name: string | null; end: number | null }>(
      `SELECT (SELECT name FROM entries WHERE log = it.log AND name IS NOT NULL ORDER BY idx DESC LIMIT 1) AS name,
              coalesce((SELECT until FROM volumes WHERE idx = it.idx), iif(count > 0, start + count, NULL)) AS end
       FROM entries AS it WHERE idx = ?`,
      index,
    )
    .toArray();
  return row === undefined || row.name === null ? null : { name: row.name, end: row.end };
}
