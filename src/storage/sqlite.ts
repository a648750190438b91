import { GROUPS_LOG } from "../log/limits.ts";
import { STEP_PREFIX } from "../log/splits.ts";
import type { Document } from "../log/view.ts";
import type { Identity } from "../raft/configuration.ts";
import { crc32c } from "../raft/crc32c.ts";
import { type Persist, voidsMark } from "../raft/ready.ts";
import { type Entry, type Index, type Term, toIndex } from "../raft/types.ts";
import {
  type Boot,
  type Checked,
  type RowPlace,
  type Storage,
  StorageError,
  type Write,
} from "./contract.ts";
import { type Database, firstRow, firstValue } from "./database.ts";
import { removeDeadRows } from "./dead.ts";
import { assertNoGap, hasLostRecords, lastIndexAfter, PLAIN, toLogEntry } from "./row.ts";
import { hasSchema, migrate } from "./schema.ts";
import { CompactedRows, emptyAgain, readDeadBytes, withoutState } from "./sqlite-dead.ts";
import {
  type EntryRow,
  entryColumns,
  insertEntry,
  intactEntry,
  lastWithin,
  readLastIndex,
  readRaw,
  toEntry,
} from "./sqlite-entries.ts";
import {
  insertNode,
  readBoot,
  readJudged,
  updateHardState,
  updateSleep,
  updateSnapshot,
} from "./sqlite-node.ts";
import { SqliteReads } from "./sqlite-reads.ts";

/** A node's storage in its Durable Object. Holds nothing in memory but the end of the log. */
export class SqliteStorage extends SqliteReads implements Storage {
  readonly #storage: Database;
  /** Null before the first write, and after a failed write. */
  #lastIndex: number | null = null;
  /** A write inside a transaction is part of that transaction. A savepoint for the write would only cost time. */
  #inTransaction = false;

  constructor(storage: Database) {
    super(storage.sql);
    this.#storage = storage;
  }

  load(): Boot | null {
    if (!hasSchema(this.sql)) return null;
    this.transaction(() => migrate(this.sql));
    return readBoot(this.sql);
  }

  /** The runtime checks this for a read of a key, but not for a `SELECT` (workerd, `ActorSqlite::requireNotBroken`). */
  assertCurrent(): void {
    this.#storage.kv.get("");
  }

  size(): number {
    return this.sql.databaseSize;
  }

  prepare(identity: Identity): void {
    if (hasSchema(this.sql)) throw new StorageError("misuse", "the node has an identity");
    this.transaction(() => {
      migrate(this.sql);
      insertNode(this.sql, identity);
    });
  }

  start(): void {
    this.sql.exec("UPDATE node SET phase = 'started'");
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
    const lastIndex = lastIndexAfter(persist, this.#lastIndex ?? readLastIndex(this.sql));
    const { hardState, sleep, truncateFrom, snapshot, append } = persist;
    if (hardState !== null) updateHardState(this.sql, hardState);
    if (sleep !== null && !voidsMark(persist)) updateSleep(this.sql, sleep, persist.notes ?? null);
    if (truncateFrom !== null) this.#truncate(truncateFrom);
    for (const row of snapshot?.rows ?? []) this.#insert(row);
    if (snapshot !== null) updateSnapshot(this.sql, snapshot.mark);
    for (const entry of append) this.#insert(entry);
    this.#lastIndex = lastIndex;
  }

  #truncate(from: Index): void {
    const query = `SELECT idx AS version, key FROM entries WHERE idx >= ? AND +key GLOB '${STEP_PREFIX}*'`;
    const steps = this.sql.exec<{ version: Index; key: string }>(query, from).toArray();
    if (steps.length > 0) this.sql.exec("UPDATE node SET step_sum = step_sum - ?", sumOf(steps));
    this.sql.exec("DELETE FROM entries WHERE idx >= ?", from);
  }

  #insert(entry: Entry): void {
    const logged = toLogEntry(entry);
    const { index } = entry;
    const insertWith = (statement: string, ...bindings: readonly number[]): void =>
      this.#asOne(() => {
        insertEntry(this.sql, entry, logged);
        this.sql.exec(statement, ...bindings);
      });
    if (logged?.kind === "archive")
      insertWith(
        "INSERT INTO volumes (idx, log, until) VALUES (?, ?, ?)",
        index,
        logged.log,
        logged.volume.until,
      );
    else if (logged?.kind === "document" && logged.key.startsWith(STEP_PREFIX))
      insertWith("UPDATE node SET step_sum = step_sum + ?", sumOf([{ version: index, key: logged.key }]));
    else insertEntry(this.sql, entry, logged);
  }

  /**
   * The steps are found by columns that no entry's checksum covers. A node that missed a step would take the logs of another group
   * for its own, and remove their volumes. So the steps have a checksum of their own.
   */
  steps(): readonly Document[] {
    const upTo = toIndex(Number.MAX_SAFE_INTEGER);
    const log = this.view(upTo).life(GROUPS_LOG)?.id;
    const range = { prefix: STEP_PREFIX, after: null, limit: Number.MAX_SAFE_INTEGER, upTo };
    const steps = log === undefined ? [] : this.documents({ ...range, log });
    if (sumOf(steps) === firstValue(this.sql, "SELECT step_sum FROM node")) return steps;
    throw new StorageError(
      "damaged-entry",
      "the steps of splits are not as they were written: replace this node",
    );
  }

  removeDead(rowsMax: number): boolean {
    return this.#asOne(() => {
      const { judgedIndex, ...mark } = readJudged(this.sql);
      const rows = new CompactedRows(this.sql, mark.index);
      const judged = removeDeadRows(rows, this.view(mark.index), judgedIndex, mark, rowsMax);
      if (judged > judgedIndex) this.sql.exec("UPDATE node SET judged_index = ?", judged);
      return judged === mark.index;
    });
  }

  check(after: Index, upTo: Index, bytesMax: number, countMax: number): Checked {
    const from = toIndex(after + 1);
    const last = lastWithin(this.sql, from, upTo, bytesMax, countMax);
    const damaged = Array.from(readRaw(this.sql, from, last))
      .filter((row) => intactEntry(row) === null)
      .map(([idx]) => idx);
    return { upTo: last, damaged: damaged.filter((index) => !emptyAgain(this.sql, index)) };
  }

  /**
   * The copy is of the same entry if its checksum or its data matches the row: the other one may be damaged. A node that has
   * compacted further may have removed the records of a batch that can still be read here.
   */
  repair(copy: Entry): boolean {
    const { index, term, checksum, data } = copy;
    const update = "UPDATE entries SET term = ?2, checksum = ?3, data = ?4 WHERE idx = ?1";
    this.sql.exec(`${update} AND (checksum = ?3 OR data = ?4)`, index, term, checksum, data);
    const isIntact = (): boolean =>
      Array.from(readRaw(this.sql, index, index)).every((row) => intactEntry(row) !== null);
    if (isIntact()) return true;
    // The columns can show that it is the same batch, even if only one of the two nodes has dropped a replaced state from it.
    const plain = withoutState(copy);
    const logged = toLogEntry(plain);
    if (logged?.kind !== PLAIN || hasLostRecords(plain)) return false;
    const { log, start, count, bytes, records } = logged;
    this.sql.exec(
      `${update} AND kind = '${PLAIN}' AND (log, start, count, bytes) = (?5, ?6, ?7, ?8)`,
      ...[index, term, plain.checksum, plain.data, log, start, count, bytes + records.length],
    );
    return isIntact();
  }

  /** This decodes nothing, because the data may be damaged. */
  placeOf(index: Index): RowPlace | null {
    const query = `
      SELECT (SELECT name FROM entries WHERE log = it.log AND name IS NOT NULL ORDER BY idx DESC LIMIT 1) AS name,
             coalesce((SELECT until FROM volumes WHERE idx = it.idx), iif(count > 0, start + count, NULL)) AS end
      FROM entries AS it WHERE idx = ?`;
    const row = firstRow<RowPlace | { name: null }>(this.sql, query, index);
    return row?.name === null ? null : row;
  }

  term(index: Index): Term | null {
    return index === 0 ? 0 : firstValue<Term>(this.sql, "SELECT term FROM entries WHERE idx = ?", index);
  }

  entries(from: Index, to: Index, bytesMax: number): readonly Entry[] {
    const entries = this.rows(from, to, bytesMax, to - from + 1);
    assertNoGap(entries, from);
    return entries;
  }

  rows(from: Index, to: Index, bytesMax: number, countMax: number): readonly Entry[] {
    const last = from === to ? to : lastWithin(this.sql, from, to, bytesMax, countMax);
    return Array.from(readRaw(this.sql, from, last), toEntry);
  }

  /** Throws `StorageError` for a damaged row. */
  configuration(upTo: Index): Entry | null {
    const query = `SELECT ${entryColumns} FROM entries WHERE kind = 'configuration' AND idx <= ? ORDER BY idx DESC LIMIT 1`;
    const [row] = this.sql.exec(query, upTo).raw<EntryRow>();
    return row === undefined ? null : toEntry(row);
  }

  deadBytes(upTo: Index): number {
    return readDeadBytes(this.sql, this.view(upTo), readJudged(this.sql).judgedIndex, upTo);
  }
}

/** The checksum of steps. It is a sum, so that a write can add a step, and a truncation can take it away. */
function sumOf(steps: readonly Pick<Document, "version" | "key">[]): number {
  return steps.reduce(
    (sum, { version, key }) => sum + crc32c(new TextEncoder().encode(`${version} ${key}`)),
    0,
  );
}

/** The hot path, a single new entry, is atomic by itself. */
function isOneStatement({ hardState, sleep, truncateFrom, snapshot, append }: Persist): boolean {
  const isOnlyAppend = hardState === null && sleep === null && truncateFrom === null && snapshot === null;
  return isOnlyAppend && append.length === 1;
}
