/**
 * The storage engine: a Raft log, and the state that its committed entries lead to (paper §5.3 and §7,
 * decision 50). Start reading this folder here. The engine knows nothing of records: a pure function says
 * what each entry changes in an ordered map.
 *
 * An entry passes three stages:
 * 1. `write` makes it durable in the write-ahead log (`write-ahead-log.ts`).
 * 2. `commit` applies it to the map, in memory (`ordered-map.ts`). After a crash, that happens again.
 * 3. `step` writes its changes to pages in a checkpoint, and then drops it from the log.
 *
 * These indexes divide the log. Each is at most as large as the next:
 *
 * ```text
 * log.compacted    complete         begun       appliedIndex   commitIndex   log.lastIndex
 *       ├──────────────┼──────────────┼──────────────┼──────────────┼──────────────┤
 *         in the pages,  in the running applied, only  committed,     durable, not
 *         kept for pins  checkpoint     in memory      lacks memory   yet committed
 * ```
 *
 * If a write throws, as on a full disk, the rows are consistent but the memory is not. Open the engine again.
 */

import type { MapChange, Payload } from "../base/map-change.ts";
import { defaultStoreOptions, type LogSize, type StoreOptions } from "../base/store-options.ts";
import { type Entry, type Index, invariant, toIndex } from "../raft/types.ts";
import { Blobs } from "./blobs.ts";
import { damageError } from "./checksums.ts";
import { CompactionLimit, type LogPins, reachesSizeLimit } from "./compaction-limit.ts";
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
  /** The changes that an entry makes to the map. */
  apply(entry: Entry): Iterable<MapChange>;
  /** Whether the next entry belongs to the same transaction (decision 42). */
  continues(entry: Entry): boolean;
  /** The same changes as `apply`, with the one that can be large set apart. Null if there is none. */
  payloadOf(entry: Entry): Payload | null;
}

/** The most compaction steps that may delay a due checkpoint. They free more rows than a checkpoint adds. */
const LOG_STEPS_MAX = 64;

/** A sweep may delay a due checkpoint until it has freed this many times what the checkpoint will write. */
const SWEEP_RATIO = 2;

export class StorageEngine {
  readonly #log: WriteAheadLog;
  readonly #map: OrderedMap;
  readonly #limit: CompactionLimit;
  readonly #large: LargeEntries;
  readonly #machine: StateMachine;
  readonly #memory: StoreMemory;
  readonly #options: StoreOptions;
  readonly #counter: RowCounter;
  /** Identifies this engine in the memory that it shares with others. */
  readonly #id = Symbol();

  /** The end of the last committed transaction. */
  #commitIndex: Index;
  /** The end of the last applied transaction. It only lags behind `#commitIndex` if memory has run out. */
  #appliedIndex: Index;
  /** The index that a requested checkpoint must reach, however few changes there are. */
  #wantedIndex: Index;
  #deletions = new Deletions();
  /** The deleted bytes that the running checkpoint or vacuum will free. */
  #freeingBytes = 0;
  /** The steps that have compacted the log since the last checkpoint began. */
  #logSteps = 0;
  #watcher: { readonly index: Index; readonly run: () => void } | null = null;
  /** The bytes that sweeps have freed since the last checkpoint began. */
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
    this.#limit = new CompactionLimit(this.#log, this.#map, options);
    this.#machine = machine;
    this.#memory = memory;
    this.#options = options;

    const { complete, begun } = this.#map.indexes;
    if (complete < this.#log.compacted.index || begun > this.#log.lastIndex)
      throw damageError("the checkpoint does not fit the log");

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

  /** The log, without the methods that only the engine may call. */
  get log(): Omit<WriteAheadLog, "write" | "compact" | "restartAt" | "requestVacuum"> {
    return this.#log;
  }

  /** The state as of `appliedIndex`. */
  get map(): MapView {
    return this.#map;
  }

  /** The last entry whose changes the map has. After a restart, it is back at the last checkpoint. */
  get appliedIndex(): Index {
    return this.#appliedIndex;
  }

  /** Whether applied changes fill the memory. No more entries are applied until a checkpoint makes room. */
  get lacksMemory(): boolean {
    return this.#map.recentBytes > 0 && !this.#memory.hasRoom(this.#id);
  }

  /** Whether a vacuum was requested and has not ended: see `deletions.ts`. */
  get isVacuuming(): boolean {
    return this.#log.vacuumEnd !== null || this.#deletions.isVacuumRequested;
  }

  /** Whether all requested vacuums are done with the pages, so that only the log may have their bytes. */
  get arePagesVacuumed(): boolean {
    if (this.isVacuuming && this.#map.isSweeping) return false;
    if (this.#deletions.isVacuumRequested) return false;
    return this.#map.indexes.complete >= this.#lastVacuumIndex;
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
    return this.#limit.canCatchUp(index);
  }

  /** The ranges that were deleted since the last checkpoint began, or the last vacuum was requested. */
  get deletions(): Readonly<Pick<Deletions, "hasRanges" | "bytes">> {
    return this.#deletions;
  }

  /** The estimated size of the deleted keys that still take space. */
  get obsoleteBytes(): number {
    return this.#deletions.bytes + this.#freeingBytes;
  }

  /** The size of the entries that the log keeps, although the pages have their changes. */
  get trailingBytes(): number {
    return this.#log.sizeOf(this.#log.compacted.index, this.#map.indexes.complete).bytes;
  }

  /** The part of `trailingBytes` that is stored twice. The rest is in blobs. */
  get duplicateBytes(): number {
    const { complete } = this.#map.indexes;
    const blobBytes = this.#log.blobBytesOf(this.#log.compacted.index, complete);
    return this.trailingBytes - blobBytes;
  }

  /** Whether so many committed entries wait for memory that the node must take no new ones. */
  get isBacklogged(): boolean {
    const backlog = this.#log.sizeOf(this.#appliedIndex, this.#commitIndex);
    return reachesSizeLimit(backlog, this.#options.replayMax);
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

  /** Stores a write in the log, all of it or none of it. Large payloads go into blobs. */
  write(write: LogWrite): void {
    const firstReplaced = write.truncateFrom ?? Infinity;
    invariant(firstReplaced > this.#commitIndex, "a write replaces a committed entry");

    const { blobBytesMin } = this.#options;
    const payloads = new Map<Entry, Payload>();
    for (const entry of write.entries) {
      if (entry.data.length < blobBytesMin) continue;
      const payload = this.#machine.payloadOf(entry);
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
    if (reachesSizeLimit(this.replaySize, this.#options.replayAsleepMax)) this.requestCheckpoint();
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
    // An entry's request for a vacuum is stored first. Suppose that a checkpoint passed that entry, and the
    // node restarted. The entry would not be applied again, and the request would be lost.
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
    if (isLogsTurn && this.#log.compact(this.#limit.lastUnneeded(pins), this.#map)) {
      this.#logSteps += 1;
      return true;
    }

    if (this.#deletions.measureSome((range) => this.#map.bytesIn(range))) return true;
    if (this.#sweepSome()) return true;

    if (!this.#isCheckpointDue) return false;
    this.#beginCheckpoint();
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

  /**
   * The pages, for installing a snapshot. After changing them, don't read, commit or step until `restartAt`.
   */
  get snapshotTarget(): SnapshotTarget {
    return this.#map.snapshotTarget;
  }

  /** Begins an empty log after `base`, for the snapshot that the pages now hold. Needs a transaction. */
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

  #beginCheckpoint(): void {
    this.#takeDeletions();
    this.#logSteps = 0;
    this.#sweptBytes = 0;

    this.#map.beginCheckpoint(this.#appliedIndex);
    this.#memory.reserve(this.#id, 0);
  }

  /** Hands the deletions so far to the checkpoint or vacuum that is about to begin. */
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
    // If the entry's payload is in a blob, the map gets a reference to that blob instead of the value.
    const stub = this.#large.stubOf(entry);
    const payload = stub && this.#machine.payloadOf(entry);
    if (stub !== null) this.#map.putReference(stub.key, stub);

    const changes = payload?.otherChanges() ?? this.#machine.apply(entry);
    for (const change of changes) {
      const bytesBefore = this.#map.recentBytes;
      this.#map.apply(change);
      const freedBytes = bytesBefore - this.#map.recentBytes;
      this.#deletions.note(change, freedBytes);
    }

    this.#appliedIndex = entry.index;
    this.#memory.reserve(this.#id, this.#map.recentPeakBytes);
    if (entry.index === this.#watcher?.index) this.#watcher.run();
  }

  /** The size of the entries that a restart would apply again, once a running checkpoint has ended. */
  get replaySize(): LogSize {
    return this.#log.sizeOf(this.#map.indexes.begun, this.#appliedIndex);
  }

  get #isCheckpointDue(): boolean {
    const { complete } = this.#map.indexes;
    if (complete === this.#appliedIndex) return false;

    // A vacuum can only drop entries whose changes are in the pages.
    const vacuumEnd = this.#log.vacuumEnd ?? 0;
    if (complete < vacuumEnd && vacuumEnd <= this.#appliedIndex) return true;
    // The running vacuum may wait for a day. The pages of the next one must not wait with it.
    if (complete < this.#lastVacuumIndex) return true;

    const isRequested = complete < this.#wantedIndex;
    return isRequested || this.lacksMemory || reachesSizeLimit(this.replaySize, this.#options.replayMax);
  }
}
