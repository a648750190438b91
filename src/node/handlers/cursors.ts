/**
 * The cursors of one handler, at the leader (decision 43). Changes happen in memory, and `settle` stores them
 * all at once. It puts each cursor in the cheapest place: nowhere if the watermark implies it, in the
 * handler's progress if it will soon change again, and under its own key otherwise.
 *
 * Invariant: the next leader finds each log that has work. Either the log has a row after the watermark, or
 * the progress lists its cursor, or that cursor is in the index by due time, or a pass has yet to scan it.
 */

import { queues } from "../../core/handlers/due.ts";
import { blockingRetry, waitOf } from "../../core/handlers/plan.ts";
import {
  awaitsReplay,
  currentCursor,
  type HandlerSource,
  impliedCursor,
} from "../../core/handlers/position.ts";
import {
  blankCursor,
  type Cursor,
  type HandlerProgress,
  type KeyCounts,
  keys,
  noCounts,
  type StoredCursor,
} from "../../core/handlers/state.ts";
import type { LogChange } from "../storage/contract.ts";
import { DueQueue } from "./due-queue.ts";
import { carriedBytes, countsOf, isLarge, LoadedCursor } from "./loaded-cursor.ts";
import type { HandlerMetadata } from "./metadata.ts";
import { WorkQueue } from "./work-queue.ts";

export interface CursorHints {
  readonly scannedTo: number;
  readonly due: string | null;
}

/** Once this many bytes of large cursors have changed, they must be stored before more are loaded. */
const UNSAVED_BYTES_MAX = 1_048_576;

/** A leader reads each listed log after an eviction. So a sleeping shard lists only a few idle ones. */
const LISTED_ASLEEP_MAX = 4;

/** The most cursors that leave memory in one transaction. */
const LEAVING_MAX = 500;

export class Cursors {
  readonly handler: string;
  readonly store: HandlerMetadata;
  readonly queue = new WorkQueue();
  readonly due: DueQueue;
  readonly loaded = new Map<string, LoadedCursor>();
  /** The queued logs whose cursors are not loaded, oldest first. The watermark stays before their rows. */
  readonly unread = new Map<string, { readonly first: LogChange; last: LogChange }>();
  /** The index up to which discovery has read the rows. */
  scannedTo: number;
  /** When the oldest change that is not stored happened, on Raft's clock. */
  changedAt: number | null = null;
  #progress: HandlerProgress;
  /** The cursors that are listed, or whose place may have to change. */
  readonly #unsettled = new Set<LoadedCursor>();
  /** The bytes of the large cursors in memory, and of those that the next transaction will write. */
  #loadedBytes = 0;
  #unsavedBytes = 0;

  constructor(store: HandlerMetadata, handler: string, hints: CursorHints | undefined) {
    this.store = store;
    this.handler = handler;
    this.due = new DueQueue(store.deps, queues.cursors(handler), hints?.due);
    this.#progress = store.read<HandlerProgress>(keys.progress(handler))?.value ?? firstProgress(store);
    const { pattern = "", index = 0 } = this.#progress.watermarks.at(-1) ?? {};
    this.scannedTo = hints?.scannedTo ?? index;
    this.queue.pattern = pattern;
    for (const [log, fields] of this.#progress.cursors) {
      const item = new LoadedCursor(log, { ...blankCursor, ...fields }, null);
      item.isListed = true;
      this.loaded.set(log, item);
      this.wake(item);
    }
  }

  get progress(): HandlerProgress {
    return this.#progress;
  }

  update(change: Partial<HandlerProgress>): void {
    this.#progress = { ...this.#progress, ...change };
    this.changedAt ??= this.store.deps.now();
  }

  /** Adds to the counts. The keys that they count must change in the same transaction. */
  count(changes: Partial<KeyCounts>, sign = 1): void {
    const counts = { ...this.#progress.counts };
    for (const [name, change] of Object.entries(changes)) counts[name as keyof KeyCounts] += sign * change;
    this.update({ counts });
  }

  /** Records that a committed row has changed a log. */
  notice(log: string, row: LogChange): void {
    const item = this.loaded.get(log);
    if (item === undefined) {
      this.unread.set(log, { first: this.unread.get(log)?.first ?? row, last: row });
      this.queue.add(log, "fresh");
      return;
    }
    item.lastIndex = row.index;
    if (item.readAt !== null && row.index <= item.readAt) return;
    item.tail = row.start + row.count;
    if (this.queue.stateOf(log) === null) this.queue.add(log, "fresh");
    this.wake(item);
  }

  /** The cursor that a log has in memory or under its own key, if any. */
  explicit(log: string): Cursor | null {
    return (this.loaded.get(log) ?? this.#read(log)?.value)?.cursor ?? null;
  }

  /** A log's cursor, without loading it. */
  peek(source: HandlerSource): Cursor {
    return currentCursor(this.explicit(source.incarnation.name), source, this.#progress);
  }

  #read(log: string) {
    return this.store.read<StoredCursor>(keys.cursor(this.handler, log));
  }

  /** Loads a log's cursor, and brings it up to date. Unless the log has its turn now, call `wake` too. */
  load(log: string, source = this.store.source(this.handler, log)): LoadedCursor {
    let item = this.loaded.get(log);
    if (item === undefined) {
      const { value: stored = null, version = 0 } = this.#read(log) ?? {};
      const cursor = stored?.cursor ?? (source ? impliedCursor(source, this.#progress) : blankCursor);
      item = new LoadedCursor(log, cursor, stored);
      item.savedAt = version;
      item.lastIndex = this.unread.get(log)?.last.index ?? 0;
      this.unread.delete(log);
      this.loaded.set(log, item);
      this.#weigh(item);
    }
    item.isLeaving = false;
    this.#unsettled.add(item);
    // A split has moved a log without a source. Its new shard has the cursor, and repeats any later work.
    const current = source ? currentCursor(item.cursor, source, this.#progress) : blankCursor;
    if (current !== item.cursor) this.move(item, current);
    return item;
  }

  /** Gives a log another turn. Until then, it counts as having work. */
  wake(item: LoadedCursor): void {
    item.readAt = null;
    item.isLeaving = false;
    this.#unsettled.add(item);
    this.queue.add(item.log, item.lane);
  }

  set(item: LoadedCursor, cursor: Cursor): void {
    if (!item.isOnlyAttempt(cursor)) {
      item.isChanged = true;
      this.changedAt ??= this.store.deps.now();
      this.#unsettled.add(item);
    }
    item.cursor = cursor;
    this.#weigh(item);
    this.store.onChange(item.log);
  }

  /** Like `set`, for a change from outside of the log's turn. It drops the result of a job in flight. */
  move(item: LoadedCursor, cursor: Cursor): void {
    Object.assign(item, { cursor, isChanged: true, generation: item.generation + 1 });
    this.#weigh(item);
    this.store.onChange(item.log);
    this.changedAt ??= this.store.deps.now();
    this.wake(item);
  }

  /** Removes a cursor that is not active from memory: now, or once it is stored. */
  unload(item: LoadedCursor): void {
    item.isLeaving = true;
    this.queue.remove(item.log);
    const isSettled = item.stored ? this.#toStored(item) === item.stored : !this.#unsettled.has(item);
    if (isSettled) this.#forget(item);
    else {
      this.#unsettled.add(item);
      this.#unsavedBytes += item.weight;
      this.changedAt ??= this.store.deps.now();
    }
  }

  /** Call this when a log's turn has ended, and it needs no other. */
  release(item: LoadedCursor): void {
    if (!this.#unsettled.has(item)) this.#forget(item);
    // Suppose that a split moves thousands of logs away. Their cursors give no reason for a transaction, so
    // they would stay in memory, and leave no room to load those that are due.
    else if (this.isCrowded) this.unload(item);
    else if (item.stored?.due) this.changedAt ??= this.store.deps.now();
  }

  /** Half of the memory stays free for the logs that can go on. */
  get isCrowded(): boolean {
    return this.loaded.size > this.store.deps.options.discovery.loadedMax / 2;
  }

  /** Whether a pass or the index by due time may load another cursor, which could be a large one. */
  get hasRoom(): boolean {
    return this.#loadedBytes < this.store.deps.options.discovery.loadedBytesMax / 2 && !this.fillsTransaction;
  }

  /** Whether so much has changed that it must be stored at once. */
  get fillsTransaction(): boolean {
    return this.#unsavedBytes >= UNSAVED_BYTES_MAX;
  }

  /** Whether a cursor may stay in memory. A small one always may, so large ones hold up no fresh record. */
  fits({ weight }: LoadedCursor): boolean {
    return weight === 0 || this.#loadedBytes - weight < this.store.deps.options.discovery.loadedBytesMax;
  }

  #weigh(item: LoadedCursor): void {
    const weight = isLarge(item.cursor) ? carriedBytes(item.cursor) : 0;
    this.#loadedBytes += weight - item.weight;
    // A cursor that has shrunk keeps its old value in memory until it is stored.
    if (item.isChanged) this.#unsavedBytes += Math.max(weight, item.weight);
    item.weight = weight;
  }

  #forget(item: LoadedCursor): void {
    this.#loadedBytes -= item.weight;
    item.weight = 0;
    this.loaded.delete(item.log);
    this.#unsettled.delete(item);
    this.queue.remove(item.log);
    if (item.stored?.due) this.due.add(item.stored.due);
  }

  #toStored(item: LoadedCursor): StoredCursor {
    return item.toStored(this.handler, this.store.controlOf(this.handler), this.store.deps.host.now());
  }

  /** How far the watermark can move. */
  get frontier(): number {
    const [oldest] = this.unread.values();
    return oldest === undefined ? this.scannedTo : oldest.first.index - 1;
  }

  /** Moves the watermark and writes the cursors. Only `HandlerMetadata.transaction` calls this. */
  settle(): HandlerProgress {
    const { progressBytesMax, loadedMax } = this.store.deps.options.discovery;
    const { watermarks } = this.#progress;
    const last = watermarks.at(-1);
    if (last) this.update({ watermarks: watermarks.with(-1, { ...last, index: this.frontier }) });
    const cursors: HandlerProgress["cursors"][number][] = [];
    let room = progressBytesMax;
    // The newest cursors come first. They are the most likely ones to be gone soon.
    for (const item of [...this.#unsettled].reverse()) {
      const isNeeded = !this.#isImplied(item);
      item.isListed = isNeeded && this.#mayList(item) && item.listing.bytes <= room;
      item.isLeaving ||= !item.isListed && (this.loaded.size > loadedMax || !this.fits(item));
      this.#write(item, isNeeded && !item.isListed ? this.#toStored(item) : null);
      if (item.isListed) {
        cursors.push([item.log, item.listing.fields]);
        room -= item.listing.bytes;
        continue;
      }
      this.#unsettled.delete(item);
      const isDone = !isNeeded || item.isIdle || item.isLeaving;
      if (isDone && this.queue.stateOf(item.log) !== "active") this.#forget(item);
    }
    this.#progress = { ...this.#progress, cursors };
    this.changedAt = null;
    this.#unsavedBytes = 0;
    return this.#progress;
  }

  /** Whether a cursor says nothing that the watermark does not, and leads to no work. */
  #isImplied(item: LoadedCursor): boolean {
    const { log, cursor } = item;
    if (cursor.outbox !== null || cursor.redrives.length > 0 || cursor.replay !== null) return false;
    if (cursor.log !== 0 && (!item.isIdle || item.lastIndex > this.frontier)) return false;
    const source = this.store.source(this.handler, log);
    if (source === null) return true;
    // Without its stamp, the cursor would be moved back a second time.
    if (cursor.log !== 0 && awaitsReplay(this.#progress, log)) return false;
    const implied = impliedCursor(source, this.#progress);
    return implied.log === cursor.log && implied.position === cursor.position;
  }

  #mayList(item: LoadedCursor): boolean {
    // Most failures end with the first retry, which is not worth a key.
    if (item.isLeaving || (blockingRetry(item.cursor)?.failures ?? 0) > 1) return false;
    const isStored = item.stored !== null && this.#toStored(item) === item.stored;
    return !isStored && !isLarge(item.cursor);
  }

  #write(item: LoadedCursor, stored: StoredCursor | null): void {
    if (item.isChanged) item.savedAt = this.store.deps.raft.state.lastIndex + 1;
    item.isChanged = false;
    item.unsavedRecords = 0;
    if (stored === item.stored) return;
    this.store.write(keys.cursor(this.handler, item.log), stored, stored?.due);
    this.count(countsOf(item.stored), -1);
    this.count(countsOf(stored));
    if (item.stored?.due) this.due.forgetHead();
    item.stored = stored;
  }

  /** How many cursors have attempts that were only counted in memory. A sleep has to write each of them. */
  get unsavedAttempts(): number {
    return [...this.loaded.values()].filter(({ cursor, stored }) => stored && stored.cursor !== cursor)
      .length;
  }

  /** Whether the progress must be stored before the object may be evicted. */
  get mustSave(): boolean {
    const isHidden = ({ isIdle, isListed, stored }: LoadedCursor) => !isIdle && !isListed && !stored?.due;
    return this.changedAt !== null || [...this.#unsettled].some(isHidden);
  }

  /** Unloads what a sleeping shard does not need. */
  prepareSleep(): void {
    const control = this.store.controlOf(this.handler);
    const listsMany = this.#progress.cursors.length > LISTED_ASLEEP_MAX;
    let leaving = 0;
    for (const item of this.loaded.values()) {
      const state = this.queue.stateOf(item.log);
      const isWaiting = state === "waiting" && waitOf(item.cursor, control) !== null;
      if (isWaiting || (state === null && item.isListed && listsMany)) this.unload(item);
      leaving += Number(item.isLeaving && this.loaded.has(item.log));
      if (leaving === LEAVING_MAX) return;
    }
  }

  get hints(): CursorHints {
    // The queue has passed the cursors that are in memory, but the next instance must read them again.
    const dues = [this.due.head, ...Array.from(this.loaded.values(), ({ stored }) => stored?.due)];
    const [due = null] = dues.filter((key) => typeof key === "string").sort();
    const stored = () =>
      this.store.read<HandlerProgress>(keys.progress(this.handler))?.value.watermarks.at(-1);
    return { scannedTo: this.mustSave ? (stored()?.index ?? 0) : this.frontier, due };
  }
}

function firstProgress({ deps, slots }: HandlerMetadata): HandlerProgress {
  const nonce = deps.host.handlers.secret().replace(/\W/g, "").slice(-12);
  return {
    nonce,
    watermarks: [],
    replay: null,
    cursors: [],
    counts: noCounts,
    slots: slots.until - slots.from,
  };
}
