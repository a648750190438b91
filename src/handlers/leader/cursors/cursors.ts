/**
 * The cursors of one handler, at the leader (decision 43). Changes happen in memory, and `settle` stores them
 * all at once.
 *
 * Invariant: the next leader finds each log that has work. Either it is listed as unprocessed
 * (`unprocessed.ts`), or it is `PendingWork` in the index by due time, or a pass has yet to scan it.
 */

import type { MapChange } from "../../../base/map-change.ts";
import type { Batch } from "../../../log/types.ts";
import { mapKeys } from "../../map/map-keys.ts";
import { isCallTo } from "../../rules/app-state.ts";
import { dueQueues } from "../../rules/due.ts";
import { handlerKeys } from "../../rules/keys.ts";
import { cursorDelay, handlesLog, hasWork } from "../../rules/plan.ts";
import { currentCursor, type HandlerSource, isReadable, joinCursor } from "../../rules/position.ts";
import {
  blankCursor,
  type Cursor,
  type HandlerProgress,
  type KeyCounts,
  noCounts,
  type PendingWork,
  type UnprocessedRecords,
} from "../../rules/state.ts";
import { DueQueue } from "../metadata/due-queue.ts";
import type { HandlerMetadata } from "../metadata/metadata.ts";
import { WorkQueue } from "../turns/work-queue.ts";
import { cursorOutputBytes, isLargeCursor, LoadedCursor, pendingKeyCounts } from "./loaded-cursor.ts";

/** The entry at `index` gives a log more records. */
interface Arrival {
  readonly log: string;
  readonly index: number;
  readonly added: UnprocessedRecords;
  readonly batch: Batch | null;
}

/** Once this many bytes of large cursors have changed, they must be stored before more are loaded. */
const UNSAVED_BYTES_MAX = 1_048_576;

/** The most cursors that leave memory in one transaction. */
const LEAVING_MAX = 500;

export class Cursors {
  readonly handler: string;
  readonly store: HandlerMetadata;
  readonly queue = new WorkQueue((log) => this.store.hasCallers(log));
  readonly due: DueQueue;
  readonly loaded = new Map<string, LoadedCursor>();
  /** The queued logs whose cursors are not loaded, oldest first. */
  readonly unprocessed = new Map<string, UnprocessedRecords>();
  /** Whether the stored list of unprocessed logs may have some that are not in memory. */
  hasMissed = true;
  /** The entries that this leader has proposed, until they are applied. */
  readonly arrivals: Arrival[] = [];
  /** When the oldest change that is not stored happened, on Raft's clock. */
  changedAt: number | null = null;
  #progress: HandlerProgress;
  /** The cursors whose keys may have to change. */
  readonly #unsettled = new Set<LoadedCursor>();
  /** The failing logs that have left memory without having hung, oldest first. */
  readonly #notHung = new Set<string>();
  /** The bytes of the large cursors in memory, and of those that the next transaction will write. */
  #loadedBytes = 0;
  #unsavedBytes = 0;

  /** `firstDue` is a hint from before a sleep. */
  constructor(store: HandlerMetadata, handler: string, firstDue?: string | null) {
    this.store = store;
    this.handler = handler;
    this.due = new DueQueue(store.deps, dueQueues.cursors(handler), firstDue);
    this.#progress = store.get(handlerKeys.progress(handler)) ?? firstProgress(store);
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

  /** Whether a log matches the pattern that is in force. */
  reads(log: string): boolean {
    const scan = this.#progress.scans.at(-1);
    return scan !== undefined && handlesLog(scan, log);
  }

  proposed(arrival: Arrival): void {
    // If the handler is not running here, nothing else empties the list.
    this.noticeApplied();
    this.arrivals.push(arrival);
  }

  /** Whether a log has a call that is not applied yet. */
  expectsCall(name: string): boolean {
    return this.arrivals.some(
      ({ log, batch }) => log === name && batch && isCallTo(this.handler, batch.records),
    );
  }

  /** Queues the logs whose new records can be read now. */
  noticeApplied(): void {
    const { indexes, options } = this.store.deps;
    const first = this.arrivals.findIndex(({ index }) => index > indexes.applied);
    for (const { log, index, added } of this.arrivals.splice(0, first < 0 ? Infinity : first)) {
      const item = this.loaded.get(log);
      if (item === undefined) {
        if (this.unprocessed.has(log) || this.unprocessed.size < options.discovery.queuedMax)
          this.enqueue(log, added);
        else this.hasMissed = true;
      } else if (item.readAt === null || index > item.readAt) {
        item.tail = added.end;
        if (this.queue.stateOf(log) === null) this.queue.add(log, "fresh");
        this.wake(item);
      }
    }
  }

  /** Queues a log whose cursor is not loaded. */
  enqueue(log: string, unprocessed: UnprocessedRecords): void {
    this.unprocessed.set(log, mergeUnprocessed(this.unprocessed.get(log) ?? null, unprocessed));
    this.queue.add(log, "fresh");
  }

  /** A caller waits for this log. It gets a place even if other work has filled the queue. */
  promote(log: string): void {
    const { logs, options } = this.store.deps;
    const isKnown = this.loaded.has(log) || this.unprocessed.has(log);
    const mayAdd = !isKnown && this.unprocessed.size < 2 * options.discovery.queuedMax;
    const listed = mayAdd ? mapKeys.unprocessed(this.handler).at(log).get(logs.map) : null;
    if (listed !== null) this.enqueue(log, listed);
    this.queue.promote(log);
  }

  /** What a name has in memory or in its keys, without loading it or bringing it up to date. */
  find(log: string, source?: HandlerSource | null): LoadedCursor {
    const item = this.loaded.get(log);
    if (item !== undefined) return item;
    const { logs } = this.store.deps;
    const id = (source?.incarnation ?? logs.incarnation(log))?.id;
    const stored = id === undefined ? null : mapKeys.cursors(id).at(this.handler).get(logs.map);
    const found =
      this.#progress.counts.waiting > 0 ? handlerKeys.pending(this.handler).at(log).get(logs) : null;
    const pending = found?.value ?? null;
    const read = new LoadedCursor(log, joinCursor(id ?? 0, stored, pending), pending);
    read.savedAt = found?.version ?? 0;
    return read;
  }

  /** A log's cursor, without loading it. */
  peek(source: HandlerSource): Cursor {
    return currentCursor(this.find(source.incarnation.name, source).cursor, source, this.#progress);
  }

  /** Loads a log's cursor, and brings it up to date. Unless the log has its turn now, call `wake` too. */
  load(log: string, source = this.store.source(this.handler, log)): LoadedCursor {
    const item = this.find(log, source);
    if (!this.loaded.has(log)) {
      this.unprocessed.delete(log);
      this.loaded.set(log, item);
      if (this.#notHung.delete(log)) item.hasHung = false;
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
    this.queue.add(item.log, item.workClass);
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
    if (this.#isStored(item)) this.#forget(item);
    else {
      this.#unsettled.add(item);
      this.#unsavedBytes += item.weight;
      this.changedAt ??= this.store.deps.now();
    }
  }

  /** Call this when a log's turn has ended, and it needs no other. */
  release(item: LoadedCursor): void {
    if (!this.#unsettled.has(item) || this.#isStored(item)) this.#forget(item);
    else this.changedAt ??= this.store.deps.now();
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
    const weight = isLargeCursor(item.cursor) ? cursorOutputBytes(item.cursor) : 0;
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
    if (item.pending !== null) this.due.add(item.pending.due);

    // The shard sleeps while other jobs hang. This log's retry must not then wait for their timeouts.
    if (item.cursor.retry === null || item.hasHung) return;
    const [oldest = ""] = this.#notHung.add(item.log);
    if (this.#notHung.size > this.store.deps.options.discovery.queuedMax) this.#notHung.delete(oldest);
  }

  /**
   * Writes the pending names, and returns the changes to the other keys. Only `HandlerMetadata.transaction`
   * calls this.
   */
  settle(): readonly MapChange[] {
    const { indexes, options } = this.store.deps;
    const all: MapChange[] = [];
    for (const item of this.#unsettled) {
      item.isLeaving ||= this.loaded.size > options.discovery.loadedMax || !this.fits(item);
      const { pending, changes } = this.#toStore(item);
      all.push(...changes);
      if (item.mustSave) item.saved = item.cursor;
      if (item.isChanged) item.savedAt = indexes.last + 1;
      item.isChanged = false;
      item.unsavedRecords = 0;
      if (pending !== item.pending) this.#writePending(item, pending);
      if ((item.isIdle || item.isLeaving) && this.queue.stateOf(item.log) !== "active") this.#forget(item);
    }
    this.#unsettled.clear();
    this.changedAt = null;
    this.#unsavedBytes = 0;
    return all;
  }

  #isStored(item: LoadedCursor): boolean {
    if (item.mustSave) return false;
    const { pending, changes } = this.#toStore(item);
    return pending === item.pending && changes.length === 0;
  }

  #toStore(item: LoadedCursor): {
    readonly pending: PendingWork | null;
    readonly changes: readonly MapChange[];
  } {
    const { store, handler } = this;
    const { logs, host } = store.deps;
    const { log, cursor } = item;
    const control = store.controlOf(handler);
    const source = store.source(handler, log);
    const living =
      source === null || source.incarnation.deleted || control.isDeleted ? null : source.incarnation;
    const changes: MapChange[] = [];
    const isCurrent = cursor.log === living?.id;
    if (isCurrent && item.mustSave) changes.push(mapKeys.cursors(living.id).at(handler).put(cursor));

    // Suppose that the handler has all committed records, and one more is on its way. That one's entry comes
    // before this transaction, and can't list the log again. So uncommitted records count.
    const tail = living !== null && isReadable(living) && this.reads(log) ? logs.tail(living.id) : null;
    const isBehind = hasWork(isCurrent ? cursor : { ...cursor, position: 0 }, tail?.seq ?? 0);
    const pending = isBehind ? item.toPending(handler, control, host.now()) : null;
    const key = mapKeys.unprocessed(handler).at(log);
    const listed = key.get(logs.map);
    if (tail !== null && isBehind && (pending === null || !isCurrent)) {
      const { timestamp } = item.isIdle ? tail : (listed ?? tail);
      if (listed === null || item.mustSave)
        changes.push(key.put({ start: cursor.position, end: tail.seq, timestamp }));
    } else if (listed !== null) changes.push(key.delete());
    return { pending, changes };
  }

  #writePending(item: LoadedCursor, pending: PendingWork | null): void {
    const key = handlerKeys.pending(this.handler).at(item.log);
    if (pending === null) this.store.delete(key);
    else this.store.put(key, pending, pending.due);
    this.count(pendingKeyCounts(item.pending), -1);
    this.count(pendingKeyCounts(pending));
    if (item.pending !== null) this.due.forgetHead();
    item.pending = pending;
  }

  /** Unloads the cursors that wait, so that the index by due time knows when they are due. */
  prepareSleep(): void {
    const control = this.store.controlOf(this.handler);
    let leaving = 0;
    for (const item of this.loaded.values()) {
      if (this.queue.stateOf(item.log) === "waiting" && cursorDelay(item.cursor, control) !== null)
        this.unload(item);
      leaving += Number(item.isLeaving && this.loaded.has(item.log));
      if (leaving === LEAVING_MAX) return;
    }
  }

  /** The queue has passed the cursors that are in memory, but the next instance must read them again. */
  get firstDue(): string | null {
    const dues = [this.due.head, ...Array.from(this.loaded.values(), ({ pending }) => pending?.due)];
    return dues.filter((key) => typeof key === "string").sort()[0] ?? null;
  }

  /** How many cursors have attempts that were only counted in memory. A sleep has to write each of them. */
  get unsavedAttempts(): number {
    return [...this.loaded.values()].filter(({ cursor, saved, pending }) => pending && saved !== cursor)
      .length;
  }
}

export function mergeUnprocessed(
  known: UnprocessedRecords | null,
  added: UnprocessedRecords,
): UnprocessedRecords {
  return known === null || added.start < known.start ? added : { ...known, end: added.end };
}

function firstProgress({ deps, slots }: HandlerMetadata): HandlerProgress {
  const nonce = deps.app.secret().replace(/\W/g, "").slice(-12);
  return {
    nonce,
    scans: [],
    replay: null,
    counts: noCounts,
    stateVersion: 0,
    slots: slots.until - slots.from,
  };
}
