import type { Declaration } from "../../core/handlers/invocation.ts";
import { handles } from "../../core/handlers/plan.ts";
import { type Checkpoint, keys } from "../../core/handlers/state.ts";
import type { LogId } from "../../core/log/types.ts";
import { toIndex } from "../../core/raft/types.ts";
import type { HandlerDeps, HandlerStore } from "./store.ts";
import type { WorkQueue } from "./work-queue.ts";

/** With more rows than this after a checkpoint, it is probably faster to look at every log once. */
const REPLAYED_ROWS_MAX = 200_000;

/** Evicted logs are searched for again at most once in this many election timeouts. */
const REVISIT_TIMEOUTS = 10;

/** The most names of logs that are remembered. If there are more, all are forgotten. */
const NAMES_MAX = 2_000;

/**
 * Finds the logs that may have work for a handler, by reading the headers of committed rows. It reads at two
 * places: new commits, and the older rows since the last checkpoint. So a new record never waits for those.
 *
 * Invariant: each log with work is in the queue, or has a row that is still to be read, or read again.
 * Garbage collection keeps that true, because it removes a row only for a later row of the same name.
 */
export class Discovery {
  readonly scope: string;
  readonly #deps: HandlerDeps;
  readonly #store: HandlerStore;
  readonly #handler: Declaration;
  readonly #queue: WorkQueue;
  readonly #isInDoubt: boolean;
  /** The commit index at the start. The rows up to here are the older ones. */
  readonly #start: number;
  readonly #rescanUntil: number;
  /** The last older row and the last new row that were read. */
  #older: number;
  #newer: number;
  #hasReadOlder = false;
  /** The first row of the logs that were evicted from the queue, and when the first of them is due. */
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
    for (const log of isUsable ? checkpoint.pending : []) queue.add(log, 0, "backlog", isInDoubt);
  }

  /** Whether the queue has all logs with work. */
  get isComplete(): boolean {
    return !this.hasEvicted && this.#older >= this.#start && this.#newer >= this.#deps.raft.state.commitIndex;
  }

  get hasEvicted(): boolean {
    return this.#evicted.index !== Infinity;
  }

  /** When a new search should find the evicted logs again, ms since the epoch. This one must end first. */
  get revisitAt(): number {
    return this.#older < this.#start ? Infinity : this.#evicted.dueAt;
  }

  /**
   * Suppose that one tenant has a bad record in each of 20,000 logs. They would fill the queue, and no other
   * log would be found. So logs that only wait make room.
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
    if (this.#older >= this.#start || this.#queue.size >= queuedMax / 2) return false;
    // The checkpoint of a paused handler falls behind, and each wake would read all rows since the pause.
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

  /** Returns the index up to which the rows are read. */
  #read(after: number, upTo: number, lane: "fresh" | "backlog"): number {
    const { rowsMax } = this.#deps.options.discovery;
    const rescan = upTo <= this.#rescanUntil ? { metadataOf: this.#store.log } : null;
    const range = { after: toIndex(after), upTo: toIndex(upTo), limit: rowsMax, rescan };
    // The host's storage has all committed rows, and reading it does not make new entries wait for the disk.
    const rows = this.#deps.host.storage.changes(range);
    for (const { index, log, key } of rows) {
      const name = key === null ? this.#sourceOf(log) : this.#cursorOf(log, key);
      if (name !== null) this.#queue.add(name, index, lane, lane === "backlog" && this.#isInDoubt);
    }
    return rows[rowsMax - 1]?.index ?? upTo;
  }

  /** The name of a log, if the handler gets its records. */
  #sourceOf(log: LogId): string | null {
    if (this.#names.size >= NAMES_MAX) this.#names.clear();
    if (!this.#names.has(log)) {
      const name = this.#deps.logs.incarnationOf(log)?.name;
      this.#names.set(log, name !== undefined && handles(this.#handler, name) ? name : null);
    }
    return this.#names.get(log) ?? null;
  }

  /** The log that a cursor is for. Its outbox must be delivered even if the pattern has changed since. */
  #cursorOf(log: LogId, key: string): string | null {
    const prefix = keys.cursor(this.#handler.name, "");
    return key.startsWith(prefix) && log === this.#store.log ? key.slice(prefix.length) : null;
  }

  /** It names the logs that have waited longest, so that one stopped log does not hold it back for ever. */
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
