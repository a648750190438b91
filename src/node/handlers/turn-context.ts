/**
 * A turn is one round of a handler's work on one log. This file lets it wait for a write, a commit, or a call
 * to another object.
 *
 * A node runs in synchronous cycles, so a turn is a generator instead of an async function. As with `await`,
 * anything may change across a `yield`, except for the term: a deposed leader drops its turns.
 */

import type { Declaration } from "../../core/handlers/invocation.ts";
import type { HandlerSource } from "../../core/handlers/plan.ts";
import type { ResultContext } from "../../core/handlers/results.ts";
import { type Cursor, keys } from "../../core/handlers/state.ts";
import type { HandlerDeps, HandlerStore } from "./store.ts";
import type { WorkItem } from "./work-queue.ts";

/** Work that spans several cycles. The scheduler resumes it once in each cycle. */
export type Coroutine<T> = Generator<void, T, void>;

/** What the turns of all handlers share in one term. */
export interface TermContext {
  readonly deps: HandlerDeps;
  readonly store: HandlerStore;
  /** How many more subrequests handlers may use before the node's next request or alarm. */
  callsLeft: number;
  /** The index at which the shard last fell asleep. Only a later commit proves that this node still leads. */
  sleptAt: number;
  /**
   * Where the Raft log ended when a turn last finished some work. The handlers don't count as idle until this
   * index is committed, because their outputs may give another handler work.
   */
  progressIndex: number;
  /** Wakes the shard, and runs a cycle. */
  readonly resume: () => void;
}

/** A call keeps its shard awake for this long. If it takes longer, the shard may sleep while it waits. */
const SHORT_CALL_MS = 2_000;

/** What the steps of one turn share. */
export class TurnContext {
  readonly deps: HandlerDeps;
  readonly store: HandlerStore;
  readonly handler: Declaration;
  readonly item: WorkItem;
  readonly #leadership: TermContext;
  /** The calls in flight. `beganAt` is on Raft's clock, and `endsAt` is in ms since the epoch. */
  #calls: { readonly beganAt: number; readonly endsAt: number } | null = null;

  constructor(leadership: TermContext, handler: Declaration, item: WorkItem) {
    this.deps = leadership.deps;
    this.store = leadership.store;
    this.handler = handler;
    this.item = item;
    this.#leadership = leadership;
  }

  /** The time until which the shard may sleep, or 0 if it must stay awake. */
  get dueAt(): number {
    const calls = this.#calls;
    return calls !== null && this.deps.now() - calls.beganAt >= SHORT_CALL_MS ? calls.endsAt : 0;
  }

  get cursor() {
    return this.store.cursor(this.handler.name, this.item.log);
  }

  /** The committed part of the turn's log, or null if this shard does not have the log. */
  source(): HandlerSource | null {
    const { storage, raft } = this.deps;
    if (!this.store.owns(this.item.log)) return null;
    return this.store.source(this.handler, this.item.log, storage.view(raft.state.commitIndex));
  }

  resultContext(source: HandlerSource): ResultContext {
    const { host, raft } = this.deps;
    return {
      ...source,
      now: host.now(),
      random: () => host.random(),
      lastIndex: raft.state.lastIndex,
      openLetters: this.store.openLetters(this.handler.name),
    };
  }

  /**
   * Applies a change to the latest cursor, which an operator may have written since the turn began. Returns
   * false if a split has moved the log. Its new shard has the cursor as of the split, and repeats any later
   * work.
   */
  *update(change: (latest: Cursor) => Cursor): Coroutine<boolean> {
    const key = keys.cursor(this.handler.name, this.item.log);
    while (this.store.owns(this.item.log)) {
      if (this.store.write(key, change(this.cursor.value))) return true;
      yield;
    }
    return false;
  }

  *committed(index: number): Coroutine<void> {
    while (this.deps.raft.state.commitIndex < index) yield;
  }

  /**
   * Waits until this leader has committed an entry since it last slept. Suppose that it is partitioned while
   * asleep, and its successor handles an hour of records. Then its alarm fires for a retry. Without this
   * check, it would pass that old record to the handler again, long after the newer ones.
   */
  *confirmed(): Coroutine<void> {
    const { raft, write } = this.deps;
    while (raft.state.commitIndex <= this.#leadership.sleptAt) {
      // Any new entry will do, so add one only if there is none.
      if (raft.state.lastIndex === this.#leadership.sleptAt) raft.appendNoop();
      write();
      yield;
    }
  }

  /** Makes calls concurrently and waits for all of them. Each must call `done` once, within `timeoutMs`. */
  *call<T>(timeoutMs: number, starts: readonly ((done: (result: T) => void) => void)[]): Coroutine<T[]> {
    const leadership = this.#leadership;
    while (leadership.callsLeft <= 0) yield;
    leadership.callsLeft -= starts.length;
    this.#calls = { beganAt: this.deps.now(), endsAt: this.deps.host.now() + timeoutMs };
    const results: T[] = [];
    let left = starts.length;
    let isWaiting = false;
    for (const [at, start] of starts.entries())
      start((result) => {
        results[at] = result;
        left -= 1;
        // If the calls finish synchronously, this turn is still running and must not be resumed.
        if (left === 0 && isWaiting) leadership.resume();
      });
    isWaiting = true;
    while (left > 0) yield;
    this.#calls = null;
    return results;
  }
}
