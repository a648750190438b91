/**
 * A node's storage, in the SQLite database of its Durable Object. This file has the writes and the reads that
 * Raft needs. The queries about logs are inherited from `SqliteReads`.
 *
 * Invariants:
 * - Each `write` is atomic.
 * - The entries after the snapshot index have no gaps. Up to that index, garbage collection leaves gaps.
 * - Only the last index and the last few headers are cached, and a rollback clears both.
 */

import { SHARDS_LOG } from "../../core/log/limits.ts";
import { decodeManifestPage, isManifestKey } from "../../core/log/manifest.ts";
import { STEP_PREFIX } from "../../core/log/splits.ts";
import type { LogState } from "../../core/log/types.ts";
import type { MetadataEntry } from "../../core/log/view.ts";
import type { Identity } from "../../core/raft/configuration.ts";
import { crc32c } from "../../core/raft/crc32c.ts";
import { type Persist, voidsSleepState } from "../../core/raft/ready.ts";
import { type Entry, type Index, type Term, toIndex } from "../../core/raft/types.ts";
import { type Boot, type Inventory, type Storage, StorageError, type Write } from "./contract.ts";
import { type Database, firstValue, withFixedPlans } from "./database.ts";
import { removeObsoleteRows } from "./garbage.ts";
import { assertNoGap, lastIndexAfter, toLogEntry } from "./row.ts";
import { hasSchema, migrate } from "./schema.ts";
import { EntryWriter, lastWithin, readEntries, readLastIndex } from "./sqlite-entries.ts";
import { CompactedRows, readObsoleteBytes } from "./sqlite-garbage.ts";
import { readHeader } from "./sqlite-header.ts";
import { readInventory, reconcile, scanRows } from "./sqlite-manifest.ts";
import {
  insertNode,
  readBoot,
  readNode,
  updateHardState,
  updateNode,
  updateSleep,
  updateSnapshot,
} from "./sqlite-node.ts";
import { SqliteReads } from "./sqlite-reads.ts";
import { SqliteSweeps } from "./sqlite-sweeps.ts";
import { toIncarnation } from "./sqlite-view.ts";

/** How many rows one `reset` deletes. Each may hold a megabyte. */
const RESET_ROWS_MAX = 500;

export class SqliteStorage extends SqliteReads implements Storage {
  readonly #storage: Database;
  readonly #writer: EntryWriter;
  /** Null before the first write, and after a failed write. */
  #lastIndex: number | null = null;
  /** Lets a write join the open transaction, where a savepoint of its own would only cost time. */
  #inTransaction = false;

  constructor(storage: Database) {
    super(withFixedPlans(storage.sql));
    this.#storage = storage;
    this.#writer = new EntryWriter(this.sql, (upTo) => this.view(upTo));
  }

  load(): Boot | null {
    if (!hasSchema(this.sql)) return null;
    this.transaction(() => migrate(this.sql));
    return readBoot(this.sql);
  }

  /**
   * Reads a key, because that makes the runtime check whether this instance is still current. A `SELECT` does
   * not (see `ActorSqlite::requireNotBroken` in workerd).
   */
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
    updateNode(this.sql, { phase: "started" });
  }

  markDamaged(reason: string): void {
    // Bypass `updateNode`, which throws if the node's own row is the damaged one.
    this.sql.exec("UPDATE node SET damage = ?", reason);
  }

  reset(identity: Identity): boolean {
    return this.#atomically(() => {
      const kept = `SELECT idx FROM entries ORDER BY idx DESC LIMIT 1 OFFSET ${RESET_ROWS_MAX}`;
      const index = toIndex(firstValue<number>(this.sql, kept) ?? 0);
      this.sql.exec("DELETE FROM entries WHERE idx > ?", index);
      this.sql.exec("DELETE FROM emptied");
      this.sql.exec("DELETE FROM node");
      insertNode(this.sql, identity);
      // The remaining rows count as a snapshot, which `load` doesn't verify.
      updateSnapshot(this.sql, { index, term: 0, readableIndex: index });
      this.#lastIndex = null;
      this.#writer.forget();
      return index === 0;
    });
  }

  transaction<T>(body: () => T): T {
    this.#inTransaction = true;
    try {
      return this.#storage.transactionSync(body);
    } catch (error) {
      this.#lastIndex = null;
      this.#writer.forget();
      throw error;
    } finally {
      this.#inTransaction = false;
    }
  }

  write(persist: Write): void {
    if (isOneStatement(persist)) this.#write(persist);
    else this.#atomically(() => this.#write(persist));
  }

  #atomically<T>(body: () => T): T {
    return this.#inTransaction ? body() : this.transaction(body);
  }

  #write(persist: Write): void {
    const lastIndex = lastIndexAfter(persist, this.#lastIndex ?? readLastIndex(this.sql));
    const { hardState, sleep, truncateFrom, snapshot, append } = persist;
    if (hardState !== null) updateHardState(this.sql, hardState);
    // A new entry cancels the stored sleep state by itself (see `sleepStateInForce`), which saves a write.
    if (sleep !== null && !voidsSleepState(persist)) updateSleep(this.sql, sleep, persist.hints ?? null);
    if (truncateFrom !== null) this.#truncate(truncateFrom);
    if (snapshot !== null) updateSnapshot(this.sql, snapshot.metadata);
    for (const row of snapshot?.rows ?? []) this.#insert(row);
    for (const entry of append) this.#insert(entry);
    this.#lastIndex = lastIndex;
  }

  #truncate(from: Index): void {
    const query = `SELECT idx AS version, key FROM entries WHERE idx >= ? AND +key GLOB '${STEP_PREFIX}*'`;
    const steps = this.sql.exec<{ version: Index; key: string }>(query, from).toArray();
    if (steps.length > 0) this.#addToStepSum(-sumOf(steps));
    this.sql.exec("DELETE FROM entries WHERE idx >= ?", from);
    this.#writer.forget();
  }

  #insert(entry: Entry): void {
    const logged = toLogEntry(entry);
    const { key = null, value = null } = logged?.kind === "metadata" ? logged : {};
    if (key?.startsWith(STEP_PREFIX))
      this.#atomically(() => {
        this.#writer.insert(entry, logged);
        this.#addToStepSum(sumOf([{ version: entry.index, key }]));
      });
    else if (isManifestKey(key) && value !== null)
      this.#atomically(() => {
        this.#writer.insert(entry, logged);
        reconcile(this.sql, decodeManifestPage(value), entry.index);
        this.#writer.forget();
      });
    else this.#writer.insert(entry, logged);
  }

  #addToStepSum(change: number): void {
    updateNode(this.sql, { step_sum: readNode(this.sql).step_sum + change });
  }

  /**
   * The steps have a shared checksum, because a row's own checksum is never verified if damage hides the row
   * from a search. A node that missed a step would mistake the logs of another shard for its own, and remove
   * their segments.
   */
  steps(): readonly MetadataEntry[] {
    const upTo = toIndex(Number.MAX_SAFE_INTEGER);
    const log = this.view(upTo).incarnation(SHARDS_LOG)?.id;
    const range = { prefix: STEP_PREFIX, after: null, limit: Number.MAX_SAFE_INTEGER, upTo };
    const steps = log === undefined ? [] : this.listMetadata({ ...range, log });
    if (sumOf(steps) === readNode(this.sql).step_sum) return steps;
    throw new StorageError("damaged", "the steps of splits are not as they were written");
  }

  collectGarbage(rowsMax: number): boolean {
    return this.#atomically(() => {
      const {
        snapshot_index: index,
        readable_index: readableIndex,
        collected_index: before,
      } = readNode(this.sql);
      const rows = new CompactedRows(this.sql, index);
      const scanned = removeObsoleteRows(rows, this.view(index), before, { index, readableIndex }, rowsMax);
      if (before < index) this.#writer.forget();
      if (scanned > before) updateNode(this.sql, { collected_index: scanned });
      return scanned === index;
    });
  }

  firstState(upTo: Index): LogState | null {
    const first = "INDEXED BY entries_with_states WHERE name IS NOT NULL AND idx <= ? ORDER BY idx LIMIT 1";
    const header = readHeader(this.sql, first, upTo);
    return header && toIncarnation(header).state;
  }

  scan(after: Index, upTo: Index, limit: number): ReturnType<Storage["scan"]> {
    return scanRows(this.sql, after, upTo, limit);
  }

  inventory(indexes: readonly Index[], upTo: Index): Inventory {
    return readInventory(this.sql, indexes, upTo);
  }

  check(after: Index, upTo: Index, bytesMax: number, countMax: number): Index {
    const from = toIndex(after + 1);
    const last = lastWithin(this.sql, from, upTo, bytesMax, countMax);
    // Reading the rows verifies their checksums.
    this.#between(from, last);
    return last;
  }

  /** This decodes nothing, because the data may be damaged. */
  logNameOf(index: Index): string | null {
    const query = `
      SELECT (SELECT name FROM entries WHERE log = it.log AND name IS NOT NULL ORDER BY idx DESC LIMIT 1)
      FROM entries AS it WHERE idx = ?`;
    return firstValue<string>(this.sql, query, index);
  }

  term(index: Index): Term | null {
    return index === 0 ? 0 : (readHeader(this.sql, "WHERE idx = ?", index)?.term ?? null);
  }

  entries(from: Index, to: Index, bytesMax: number): readonly Entry[] {
    const entries = this.rows(from, to, bytesMax, to - from + 1);
    assertNoGap(entries, from);
    return entries;
  }

  rows(from: Index, to: Index, bytesMax: number, countMax: number): readonly Entry[] {
    const last = from === to ? to : lastWithin(this.sql, from, to, bytesMax, countMax);
    return this.#between(from, last);
  }

  #between(from: Index, to: Index): readonly Entry[] {
    return readEntries(this.sql, "WHERE idx BETWEEN ? AND ? ORDER BY idx", from, to);
  }

  configuration(upTo: Index): Entry | null {
    const newest = "WHERE kind = 'configuration' AND idx <= ? ORDER BY idx DESC LIMIT 1";
    return readEntries(this.sql, newest, upTo)[0] ?? null;
  }

  sweeps(): SqliteSweeps {
    return new SqliteSweeps(this.sql);
  }

  obsoleteBytes(upTo: Index): number {
    return readObsoleteBytes(this.sql, this.view(upTo), readNode(this.sql).collected_index, upTo);
  }
}

/**
 * The checksum of a set of steps. It is a sum, so a write can add a step and a truncation can subtract it.
 */
function sumOf(steps: readonly Pick<MetadataEntry, "version" | "key">[]): number {
  return steps.reduce(
    (sum, { version, key }) => sum + crc32c(new TextEncoder().encode(`${version} ${key}`)),
    0,
  );
}

/** Whether a write is just one new entry. This common case is atomic without a transaction. */
function isOneStatement({ hardState, sleep, truncateFrom, snapshot, append }: Persist): boolean {
  const isOnlyAppend = hardState === null && sleep === null && truncateFrom === null && snapshot === null;
  return isOnlyAppend && append.length === 1;
}
