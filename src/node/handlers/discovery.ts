/**
 * Finds the logs that may have work for a handler, by reading the headers of committed rows. A shard can have
 * far too many logs to check each one, so a new leader starts from a stored checkpoint.
 *
 * It reads in two places at once: the "older" rows between the checkpoint and its own start, and the "newer"
 * rows that are committed after that. So a new record does not wait for a long scan.
 *
 * Invariant: each log with work is in the queue, or has a row that this search or the next one will read.
 * Garbage collection preserves this, because it only removes a row when a later row of the same name exists.
 */

import type { Declaration } from "../../core/handlers/invocation.ts";
import { handles } from "../../core/handlers/plan.ts";
import { type Checkpoint, keys } from "../../core/handlers/state.ts";
import type { LogId } from "../../core/log/types.ts";
import { toIndex } from "../../core/raft/types.ts";
import type { HandlerDeps, HandlerStore } from "./store.ts";
import type { WorkQueue } from "./work-queue.ts";

/** With more rows than this after a checkpoint, it is probably faster to look at every log once. */
const REPLAYED_ROWS_MAX = 200_000;

/** The minimum time before a search for evicted logs, in election timeouts. */
const REVISIT_TIMEOUTS = 10;

/** The most log names to cache. At this limit, the whole cache is cleared. */
const NAMES_MAX = 2_000;

export class Discovery {
  readonly scope: string;
  readonly #deps: HandlerDeps;
  readonly #store: HandlerStore;
  readonly #handler: Declaration;
  readonly #queue: WorkQueue;
  /** Whether the logs in the older rows may have lost a call: see `callRunner` in `turn.ts`. */
  readonly #isInDoubt: boolean;
  /** The commit index when this search started, which separates the older rows from the newer ones. */
  readonly #start: number;
  /**
   * Up to this index, any log may have work, because an earlier search or this one began without a usable
   * checkpoint. Every log has a row with its state, so this range is searched without reading the batches.
   */
  readonly #rescanUntil: number;
  /** The indexes up to which the older and the newer rows have been read. */
  #older: number;
  #newer: number;
  #hasReadOlder = false;
  /** The lowest row index of the logs that were evicted from the queue, and when to look for them again. */
  #evicted = { index: Infinity, dueAt: Infinity };
  readonly #names = new Map<LogId, string | null>();

  constructor(
    { deps, store, handler, queue }: DiscoveryDeps,
    scope: string,
    checkpoint: Checkpoint | null,
    isInDoubt: boolean,
  ) {
    this.scope = scope;
    this.#deps = deps;
    this.#store = store;
    this.#handler = handler;
    this.#queue = queue;
    this.#isInDoubt = isInDoubt;
    this.#start = deps.raft.state.commitIndex;
    this.#newer = this.#start;
    const isUsable =
      checkpoint?.scope === scope &&
      this.#start - Math.max(checkpoint.index, checkpoint.rescanUntil) <= REPLAYED_ROWS_MAX;
    this.#older = isUsable ? checkpoint.index : 0;
    this.#rescanUntil = isUsable ? checkpoint.rescanUntil : this.#start;
    // With index 0 these logs sort first, so the next checkpoint lists them again if they still have work.
    for (const log of isUsable ? checkpoint.pending : []) queue.add(log, 0, "backlog", isInDoubt);
  }

  /** Whether the queue has all logs with work. */
  get isComplete(): boolean {
    return !this.hasEvicted && this.#older >= this.#start && this.#newer >= this.#deps.raft.state.commitIndex;
  }

  get hasEvicted(): boolean {
    return this.#evicted.index !== Infinity;
  }

  /**
   * When to start a new search for the evicted logs. It is Infinity until this one has read its older rows.
   */
  get revisitAt(): number {
    return this.#older < this.#start ? Infinity : this.#evicted.dueAt;
  }

  /**
   * Evicts logs that are only waiting for a retry or an operator. Suppose that one tenant has a bad record in
   * each of 20,000 logs. They would otherwise fill the queue, and no other log would be found.
   */
  makeRoom(): void {
    const { host, options } = this.#deps;
    const { queuedMax, pendingMax } = options.discovery;
    if (this.#queue.waitingCount <= Math.max(pendingMax, queuedMax / 4)) return;
    const { index, dueAt } = this.#queue.evict(pendingMax);
    const earliest = host.now() + REVISIT_TIMEOUTS * options.electionTimeoutMs;
    this.#evicted = {
      index: Math.min(this.#evicted.index, index),
      dueAt: Math.min(this.#evicted.dueAt, Math.max(dueAt, earliest)),
    };
  }

  /** Whether `step` would read anything. */
  get hasNext(): boolean {
    return this.#hasOlder || this.#hasNewer;
  }

  get #hasOlder(): boolean {
    const { queuedMax } = this.#deps.options.discovery;
    // Older rows stop being read once the queue is half full, which leaves room for logs with new records.
    if (this.#older >= this.#start || this.#queue.size >= queuedMax / 2) return false;
    // Stop after one step for a paused handler. Its checkpoint falls behind, so otherwise the node would read
    // all rows since the pause each time it wakes up.
    return !this.#hasReadOlder || !this.#store.control(this.#handler.name)?.value.isPaused;
  }

  get #hasNewer(): boolean {
    const { queuedMax } = this.#deps.options.discovery;
    return this.#newer < this.#deps.raft.state.commitIndex && this.#queue.size < queuedMax;
  }

  step(): void {
    if (this.#hasOlder) {
      const upTo = this.#older < this.#rescanUntil ? this.#rescanUntil : this.#start;
      this.#older = this.#read(this.#older, upTo, "backlog");
      this.#hasReadOlder = true;
    }
    if (this.#hasNewer) this.#newer = this.#read(this.#newer, this.#deps.raft.state.commitIndex, "fresh");
  }

  /** Queues the logs of the next rows, and returns the index that it reached. */
  #read(after: number, upTo: number, lane: "fresh" | "backlog"): number {
    const { rowsMax } = this.#deps.options.discovery;
    const rescan = upTo <= this.#rescanUntil ? { metadataOf: this.#store.log } : null;
    const range = { after: toIndex(after), upTo: toIndex(upTo), limit: rowsMax, rescan };
    // Bypass `WriteBehind`. Reading through it would write the leader's new entries before they are sent, and
    // they would have to wait for the disk. The committed rows are all in the host's storage already.
    const rows = this.#deps.host.storage.changes(range);
    for (const { index, log, key } of rows) {
      const name = key === null ? this.#sourceOf(log) : this.#cursorOf(log, key);
      if (name !== null) this.#queue.add(name, index, lane, lane === "backlog" && this.#isInDoubt);
    }
    return rows[rowsMax - 1]?.index ?? upTo;
  }

  /** The name of a log, or null if it does not match the handler's pattern. */
  #sourceOf(log: LogId): string | null {
    if (this.#names.size >= NAMES_MAX) this.#names.clear();
    if (!this.#names.has(log)) {
      const name = this.#deps.logs.incarnationOf(log)?.name;
      this.#names.set(log, name !== undefined && handles(this.#handler, name) ? name : null);
    }
    return this.#names.get(log) ?? null;
  }

  /**
   * The name of the log whose cursor has this key, if it is a cursor of this handler. The pattern is not
   * checked, because an outbox must be delivered even if the pattern has changed since.
   */
  #cursorOf(log: LogId, key: string): string | null {
    const prefix = keys.cursor(this.#handler.name, "");
    return key.startsWith(prefix) && log === this.#store.log ? key.slice(prefix.length) : null;
  }

  /**
   * Where the next search must start. The oldest logs in the queue are listed by name, so that the index can
   * move past their rows. Otherwise a single stopped log would hold the checkpoint back forever.
   */
  checkpoint(): Checkpoint {
    const { pendingMax } = this.#deps.options.discovery;
    const items = this.#queue.oldestFirst();
    const readTo = this.#older < this.#start ? this.#older : this.#newer;
    return {
      scope: this.scope,
      index: Math.min(readTo, this.#evicted.index - 1, (items[pendingMax]?.index ?? Infinity) - 1),
      rescanUntil: this.#rescanUntil,
      pending: items.slice(0, pendingMax).map(({ log }) => log),
    };
  }
}

export interface DiscoveryDeps {
  readonly deps: HandlerDeps;
  readonly store: HandlerStore;
  readonly handler: Declaration;
  readonly queue: WorkQueue;
}
