import type { Declaration } from "../../core/handlers/invocation.ts";
import type { HandlerSource } from "../../core/handlers/plan.ts";
import type { ResultContext } from "../../core/handlers/results.ts";
import { type Cursor, keys } from "../../core/handlers/state.ts";
import type { HandlerDeps, HandlerStore } from "./store.ts";
import type { WorkItem } from "./work-queue.ts";

/**
 * Work that spans cycles. A node has no promises, so this is a generator, which is resumed once in each
 * cycle. Like an `await`, a `yield` lets anything happen, except that the term stays the same: a node that
 * stops leading drops its coroutines.
 */
export type Coroutine<T> = Generator<void, T, void>;

/** What the turns of all handlers share in one term. */
export interface TermContext {
  readonly deps: HandlerDeps;
  readonly store: HandlerStore;
  /** How many calls the node may still make in this invocation. */
  callsLeft: number;
  /** The last entry of the last sleep. Only a later commit shows that this node still leads. */
  sleptAt: number;
  /** The end of the log after the last turn that had work. All results and outputs so far lie before it. */
  progressIndex: number;
  /** Wakes the shard, and runs a cycle. */
  readonly resume: () => void;
}

/** A call that is shorter than this keeps its shard awake, ms. */
const SHORT_CALL_MS = 2_000;

/** What the steps of one turn have in common: its log, and the ways in which it waits. */
export class TurnContext {
  readonly deps: HandlerDeps;
  readonly store: HandlerStore;
  readonly handler: Declaration;
  readonly item: WorkItem;
  readonly #leadership: TermContext;
  /** The calls in flight. `beganAt` is on the clock of consensus, `endsAt` in ms since the epoch. */
  #calls: { readonly beganAt: number; readonly endsAt: number } | null = null;

  constructor(leadership: TermContext, handler: Declaration, item: WorkItem) {
    this.deps = leadership.deps;
    this.store = leadership.store;
    this.handler = handler;
    this.item = item;
    this.#leadership = leadership;
  }

  /** Until when the shard may sleep, ms since the epoch. 0: it must stay awake. */
  get dueAt(): number {
    const calls = this.#calls;
    return calls !== null && this.deps.now() - calls.beganAt >= SHORT_CALL_MS ? calls.endsAt : 0;
  }

  get cursor() {
    return this.store.cursor(this.handler.name, this.item.log);
  }

  /** The log as far as it is committed. Null: there is none in this shard. */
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
   * Changes the cursor as it is at the moment of the write, because operators write to it too. False: the
   * log has moved. Its new shard has the cursor as of the split, and repeats whatever came after that.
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
   * Suppose that a leader is cut off in its sleep, and its successor handles an hour of records. Then its
   * alarm fires for a retry. That old record must not reach the handler again, so a commit must come first.
   */
  *confirmed(): Coroutine<void> {
    const { raft, write } = this.deps;
    while (raft.state.commitIndex <= this.#leadership.sleptAt) {
      if (raft.state.lastIndex === this.#leadership.sleptAt) raft.appendNoop();
      write();
      yield;
    }
  }

  /** Makes calls side by side. Each one must call back once, within `timeoutMs`. */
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
        if (left === 0 && isWaiting) leadership.resume();
      });
    isWaiting = true;
    while (left > 0) yield;
    this.#calls = null;
    return results;
  }
}
