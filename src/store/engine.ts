/**
 * A Raft log and the state that its committed entries lead to (paper §5.3 and §7, decision 50). The store
 * knows nothing of records or handlers: a pure function says what each entry changes in an ordered map.
 *
 * An entry passes three stages:
 * 1. `write` makes it durable in the write-ahead log.
 * 2. `commit` applies it to the map, in memory. After a crash, that happens again.
 * 3. `step` writes its changes to pages in a checkpoint, and then drops it from the log.
 *
 * If a write throws, as on a full disk, the rows are consistent but the memory is not. Open the store again.
 */

import type { MapChange, Payload } from "../base/map-change.ts";
import { defaultStoreOptions, type LogSize, type StoreOptions } from "../base/store-options.ts";
import { type Entry, type Index, invariant, toIndex } from "../raft/types.ts";
import { Blobs } from "./blobs.ts";
import { damage } from "./checksums.ts";
import { type Database, withFixedPlans } from "./database.ts";
import { Deletions } from "./deletions.ts";
import type { CompactionPoint } from "./log-directory.ts";
import type { MapView } from "./map/keys.ts";
import type { StoreMemory } from "./memory.ts";
import { OrderedMap } from "./ordered-map.ts";
import type { SnapshotTarget } from "./page-table.ts";
import { RowCounter } from "./row-counter.ts";
import { LargeEntries } from "./row-data.ts";
import { type LogWrite, WriteAheadLog } from "./write-ahead-log.ts";

/** What entries mean. The functions must depend on nothing but the entry. */
export interface StateMachine {
  apply(entry: Entry): Iterable<MapChange>;
  /** Whether the next entry belongs to the same transaction (decision 42). */
  continues(entry: Entry): boolean;
  /** The same changes as `apply`, with the one that can be large set apart. Null if there is none. */
  payloadOf(entry: Entry): Payload | null;
}

/** Who still needs the entries after an index. */
export interface LogPins {
  /** Where the oldest running copy began. The log always waits for it, so the copy must limit itself. */
  readonly copy?: Index;
  /** The other members. One that is too far behind needs a snapshot instead. */
  readonly members?: readonly MemberPin[];
  readonly vacuumWaitsFor?: VacuumWait;
}

/** For which members a vacuum keeps the entries that they lack. It never keeps anything in the pages. */
export type VacuumWait = "everybody" | "members-up" | "nobody";

export interface MemberPin {
  /** The last entry that the member has. */
  readonly index: Index;
  readonly isUp: boolean;
}

/** The share of `catchUpMax` that is kept although no member is known to need it, and its limit. */
const TRAILING_SHARE = 1 / 32;
const TRAILING_MAX: LogSize = { rows: 512, bytes: 2_097_152 };

/** How many steps the log may take ahead of a checkpoint that is due. They free more than one adds. */
const LOG_STEPS_MAX = 64;

/** Ahead of a checkpoint that is due, a sweep frees this many times as much as that one will write. */
const SWEEP_RATIO = 2;

const reaches = (size: LogSize, max: LogSize): boolean => size.rows >= max.rows || size.bytes >= max.bytes;

export class StorageEngine {
  readonly #log: WriteAheadLog;
  readonly #map: OrderedMap;
  readonly #large: LargeEntries;
  readonly #machine: StateMachine;
  readonly #memory: StoreMemory;
  readonly #options: StoreOptions;
  readonly #counter: RowCounter;
  readonly #id = Symbol();
  /** Both are at the end of a transaction. They differ only if memory has run out. */
  #commitIndex: Index;
  #appliedIndex: Index;
  /** A checkpoint must reach this index, even if it is not due. */
  #wantedIndex: Index;
  #deletions = new Deletions();
  /** The deleted bytes that the running checkpoint or vacuum will free. */
  #freeingBytes = 0;
  /** The steps that have compacted the log since the last checkpoint began. */
  #logSteps = 0;
  #watcher: { readonly index: Index; readonly run: () => void } | null = null;
  /** What has been swept since then. */
  #sweptBytes = 0;

  /** Opens a store without writing, so a node with a full disk can still read. Throws `StorageError`. */
  constructor(database: Database, machine: StateMachine, memory: StoreMemory, options = defaultStoreOptions) {
    const tables = {
      sql: withFixedPlans(database.sql),
      transactionSync: database.transactionSync.bind(database),
    };
    this.#counter = new RowCounter(database);
    const blobs = new Blobs(tables.sql, memory);
    this.#large = new LargeEntries(blobs, memory);
    this.#log = new WriteAheadLog(tables, memory, options, this.#counter, this.#large);
    this.#map = new OrderedMap(tables, memory, options, this.#counter, { blobs, log: this.#log });
    this.#machine = machine;
    this.#memory = memory;
    this.#options = options;
    const { complete, begun } = this.#map.indexes;
    if (complete < this.#log.compacted.index || begun > this.#log.lastIndex)
      throw damage("the checkpoint does not fit the log");
    this.#commitIndex = begun;
    this.#appliedIndex = complete;
    this.#wantedIndex = begun;
    // Suppose that a transfer changes two pages, and a crash comes between their writes. A read would show
    // half of it. A checkpoint only takes committed entries, so we can apply all of its entries now.
    for (const entry of this.#log.entries(toIndex(complete + 1), begun)) this.#apply(entry);
  }

  /** Creates the tables of an empty store. `state` is the first `LogWrite.state`. */
  static create(database: Database, state: Uint8Array): void {
    database.transactionSync(() => {
      WriteAheadLog.create(database.sql, state);
      Blobs.create(database.sql);
      OrderedMap.create(database.sql);
    });
  }

  get log(): Omit<WriteAheadLog, "write" | "compact" | "restartAt" | "requestVacuum"> {
    return this.#log;
  }

  /** The state as of `appliedIndex`. */
  get map(): MapView {
    return this.#map;
  }

  /** After a restart, this goes back to the last checkpoint. */
  get appliedIndex(): Index {
    return this.#appliedIndex;
  }

  /** Whether the changes wait for a checkpoint to make room. Until then, new entries must wait. */
  get lacksMemory(): boolean {
    return this.#map.recentBytes > 0 && !this.#memory.hasRoom(this.#id);
  }

  get isVacuuming(): boolean {
    return this.#log.vacuumEnd !== null || this.#deletions.isVacuumRequested;
  }

  /** Whether the pages are free of all that must be vacuumed, so that at most the log has it. */
  get arePagesVacuumed(): boolean {
    if (this.isVacuuming && this.#map.isSweeping) return false;
    return !this.#deletions.isVacuumRequested && this.#map.indexes.complete >= this.#lastVacuumIndex;
  }

  get #lastVacuumIndex(): number {
    return this.#log.vacuums.at(-1)?.index ?? 0;
  }

  /** See `RowCounter.total`. */
  get rowsWritten(): number {
    return this.#counter.total;
  }

  /**
   * Whether the log is kept for a member that has the entries up to `index`. Otherwise it needs a snapshot.
   */
  canCatchUp(index: Index): boolean {
    if (index < this.#log.compacted.index) return false;
    return !reaches(this.#log.sizeOf(index, this.#map.indexes.complete), this.#options.catchUpMax);
  }

  /** Those that no checkpoint and no vacuum has taken yet. */
  get deletions(): Readonly<Pick<Deletions, "hasRanges" | "bytes">> {
    return this.#deletions;
  }

  /** About how much is deleted, and still takes space. */
  get obsoleteBytes(): number {
    return this.#deletions.bytes + this.#freeingBytes;
  }

  /** The size of the entries that the log keeps, although the pages have their changes. */
  get trailingBytes(): number {
    return this.#log.sizeOf(this.#log.compacted.index, this.#map.indexes.complete).bytes;
  }

  /** The part of `trailingBytes` that is stored twice. The rest is in blobs. */
  get duplicateBytes(): number {
    return this.trailingBytes - this.#log.blobBytesOf(this.#log.compacted.index, this.#map.indexes.complete);
  }

  /** Whether so many committed entries wait for memory that the node must take no new ones. */
  get isBacklogged(): boolean {
    return reaches(this.#log.sizeOf(this.#appliedIndex, this.#commitIndex), this.#options.replayMax);
  }

  /**
   * The room on disk that the node must keep for checkpoints, in bytes. Suppose that the disk is full, and a
   * log is deleted. Its pages only go in a checkpoint, which must also write all puts before the deletion.
   * This is an estimate. It allows twice their size, because SQLite leaves some of its pages half empty.
   */
  get roomBytes(): number {
    const unapplied = this.#log.sizeOf(this.#appliedIndex, this.#log.lastIndex);
    return 2 * (this.#map.unwrittenBytes + unapplied.bytes + this.#options.pageBytes);
  }

  write(write: LogWrite): void {
    invariant((write.truncateFrom ?? Infinity) > this.#commitIndex, "a write replaces a committed entry");
    const { blobBytesMin } = this.#options;
    const payloads = new Map<Entry, Payload>();
    for (const entry of write.entries) {
      const payload = entry.data.length >= blobBytesMin ? this.#machine.payloadOf(entry) : null;
      if (payload !== null && payload.bytes.length >= blobBytesMin) payloads.set(entry, payload);
    }
    this.#log.write(write, payloads);
  }

  /**
   * Applies the whole transactions up to `index`, which must be committed. If memory runs out, later steps
   * apply the rest. So a read must wait for `appliedIndex`.
   */
  commit(index: Index): void {
    // A follower can learn of a commit index inside a transaction. No read or checkpoint may see that half.
    let end = index;
    while (end > this.#commitIndex && this.#continuesAt(end)) end = toIndex(end - 1);
    if (end > this.#commitIndex) this.#commitIndex = end;
    this.#applySome();
  }

  /** Makes the next steps write all changes so far. Deleted keys only free their space that way. */
  requestCheckpoint(): void {
    this.#wantedIndex = this.#commitIndex;
  }

  /** Requests a checkpoint only if the next wake would replay too much. So a lone append pays for none. */
  prepareSleep(): void {
    if (reaches(this.replaySize, this.#options.replayAsleepMax)) this.requestCheckpoint();
  }

  /**
   * Makes the next steps remove all that is deleted or overwritten so far from every row. This is also how a
   * full node frees all the space that it can. The request costs a row, and survives a restart.
   */
  requestVacuum(): void {
    this.#log.requestVacuum(this.#commitIndex);
    this.#takeDeletions();
  }

  /** Does a bounded part of the background work. Returns false if there was nothing that it could do. */
  step(pins: LogPins = {}): boolean {
    // A restart only applies the entry again until a checkpoint has passed it. So this must come first.
    if (this.#deletions.isVacuumRequested) this.requestVacuum();
    if (this.#applySome()) return true;
    if (this.#map.isCheckpointing) {
      this.#map.continueCheckpoint(this.lacksMemory);
      return true;
    }
    if (!this.isVacuuming && !this.#map.isSweeping) this.#freeingBytes = 0;
    // The log comes first. If checkpoints followed each other under load, it would never be compacted.
    // But a long log takes thousands of steps, and requests that wait for memory can't wait for those.
    const isLogsTurn = this.#logSteps < LOG_STEPS_MAX || !this.#isCheckpointDue;
    if (isLogsTurn && this.#log.compact(this.#unneededIndex(pins), this.#map)) {
      this.#logSteps += 1;
      return true;
    }
    if (this.#deletions.measureSome((range) => this.#map.bytesIn(range))) return true;
    if (this.#sweepSome()) return true;
    if (!this.#isCheckpointDue) return false;
    this.#takeDeletions();
    this.#logSteps = 0;
    this.#sweptBytes = 0;
    this.#map.beginCheckpoint(this.#appliedIndex);
    this.#memory.reserve(this.#id, 0);
    return true;
  }

  /** Verifies the next pages and rows of the log, past the cache. A large one counts as several. */
  scrub(pages: number, rows: number, seed: number): void {
    const countOf = (bytes: number): number => Math.max(1, bytes / this.#options.pageBytes);
    for (let left = pages; left > 0; ) left -= countOf(this.#map.scrub(seed));
    for (let left = rows; left > 0; ) left -= countOf(this.#log.scrub(seed));
  }

  /** Calls `run` while the map is at exactly `index`, if it ever is. A later call replaces this one. */
  watch(index: Index, run: () => void): void {
    this.#watcher = { index, run };
    if (index === this.#appliedIndex) run();
  }

  get pages(): OrderedMap["pages"] {
    return this.#map.pages;
  }

  /** Whoever changes these pages must not read the map, commit or step until `restartAt`. */
  get snapshotTarget(): SnapshotTarget {
    return this.#map.snapshotTarget;
  }

  /** Begins an empty log after `base`, for the copy that the pages now hold. It needs a transaction. */
  restartAt(base: CompactionPoint): void {
    this.#log.restartAt(base);
    this.#map.restartAt(base.index);
    this.#commitIndex = base.index;
    this.#appliedIndex = base.index;
    this.#memory.reserve(this.#id, 0);
    // The old log may have data that one of the skipped entries has erased.
    this.requestVacuum();
  }

  /** A sweep gives way to checkpoints. But it gets its share, or it would never end under load. */
  #sweepSome(): boolean {
    if (!this.#map.isSweeping) return false;
    if (this.#isCheckpointDue && this.#sweptBytes > SWEEP_RATIO * this.#map.recentBytes) return false;
    this.#sweptBytes += this.#map.sweep();
    return true;
  }

  #takeDeletions(): void {
    this.#freeingBytes += this.#deletions.bytes;
    this.#deletions = new Deletions();
  }

  #continuesAt(index: Index): boolean {
    const [entry] = this.#log.entries(index, index);
    return entry !== undefined && this.#machine.continues(entry);
  }

  /** Applies committed transactions while there is memory. Returns whether it applied any. */
  #applySome(): boolean {
    if (this.#appliedIndex === this.#commitIndex || this.lacksMemory) return false;
    for (const entry of this.#log.entries(toIndex(this.#appliedIndex + 1), this.#commitIndex)) {
      this.#apply(entry);
      if (this.lacksMemory && !this.#machine.continues(entry)) break;
    }
    return true;
  }

  #apply(entry: Entry): void {
    const stub = this.#large.stubOf(entry);
    const payload = stub && this.#machine.payloadOf(entry);
    if (stub !== null) this.#map.putReference(stub.key, stub);
    for (const change of payload?.otherChanges() ?? this.#machine.apply(entry)) {
      const before = this.#map.recentBytes;
      this.#map.apply(change);
      this.#deletions.note(change, before - this.#map.recentBytes);
    }
    this.#appliedIndex = entry.index;
    this.#memory.reserve(this.#id, this.#map.recentBytes);
    if (entry.index === this.#watcher?.index) this.#watcher.run();
  }

  /** What a restart would apply again, once a running checkpoint has ended. */
  get replaySize(): LogSize {
    return this.#log.sizeOf(this.#map.indexes.begun, this.#appliedIndex);
  }

  get #isCheckpointDue(): boolean {
    const { complete } = this.#map.indexes;
    if (complete === this.#appliedIndex) return false;
    const vacuumEnd = this.#log.vacuumEnd ?? 0;
    if (complete < vacuumEnd && vacuumEnd <= this.#appliedIndex) return true;
    // The running vacuum may wait for a day. The pages of the next one must not wait with it.
    if (complete < this.#lastVacuumIndex) return true;
    return (
      complete < this.#wantedIndex || this.lacksMemory || reaches(this.replaySize, this.#options.replayMax)
    );
  }

  /** The last entry that the pages have, and that nobody waits for. */
  #unneededIndex({ copy, members = [], vacuumWaitsFor = "members-up" }: LogPins): Index {
    const { complete } = this.#map.indexes;
    const vacuumEnd = this.#log.vacuumEnd ?? 0;
    const isAwaited = ({ index, isUp }: MemberPin): boolean =>
      index >= vacuumEnd || vacuumWaitsFor === "everybody" || (isUp && vacuumWaitsFor !== "nobody");
    const needed = members.filter((member) => this.canCatchUp(member.index) && isAwaited(member));
    const indexes = [Math.max(vacuumEnd, this.#trailingStart), ...needed.map(({ index }) => index)];
    return toIndex(Math.min(complete, copy ?? complete, ...indexes));
  }

  /**
   * Every node keeps a few entries that its pages have. Suppose that a follower kept none, and is elected
   * while the third member lacks one entry. Nothing could commit until that member had a whole snapshot.
   */
  get #trailingStart(): Index {
    const { rows, bytes } = this.#options.catchUpMax;
    const size = {
      rows: Math.min(TRAILING_MAX.rows, Math.floor(rows * TRAILING_SHARE)),
      bytes: Math.min(TRAILING_MAX.bytes, bytes * TRAILING_SHARE),
    };
    return this.#log.indexBefore(this.#map.indexes.complete, size);
  }
}
