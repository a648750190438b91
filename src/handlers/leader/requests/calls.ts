/**
 * The callers that wait at a leader for their results (decision 44).
 *
 * An outcome follows from the leader's whole Raft log, and is reported once that much is committed. Waiting
 * costs no reads: a log is only looked at again when a cursor has moved, or the log itself has changed.
 */

import { slotsHoldLog } from "../../../log/slot.ts";
import type { WaitingCall } from "../../../node/layer/layer.ts";
import type { CallOutcome } from "../../../protocol/transport/layer.ts";
import { blockingRetry } from "../../rules/plan.ts";
import { firstUnseenSeq } from "../../rules/position.ts";
import type { HandlerOperation } from "../../wire/requests.ts";
import { readResult } from "../metadata/app-state.ts";
import type { HandlerStore } from "../metadata/store.ts";

/** The waiting calls of one term. */
export class Calls {
  readonly #store: HandlerStore;
  readonly #open = new Map<string, Set<WaitingCall>>();
  /** The logs in `#open` that have to be looked at. */
  readonly #changed = new Set<string>();
  /** The outcomes that wait for the commit of `index`, in its order. */
  readonly #decided = new Map<
    WaitingCall,
    { readonly index: number; readonly outcome: CallOutcome | null }
  >();
  #slotsUntil = 0;

  constructor(store: HandlerStore) {
    this.#store = store;
    store.hasCallers = (log) => this.#open.has(log);
    store.onChange = (log) => {
      if (this.#open.has(log)) this.#changed.add(log);
    };
  }

  /** Returns a function that ends the wait. The caller must use it, even after the final outcome. */
  add(call: WaitingCall): () => void {
    this.#open.set(call.log, (this.#open.get(call.log) ?? new Set()).add(call));
    this.#changed.add(call.log);
    if (this.#store.livingControl(call.handler)) this.#store.cursorsOf(call.handler).promote(call.log);
    return () => this.#remove(call);
  }

  #remove(call: WaitingCall): void {
    const calls = this.#open.get(call.log);
    calls?.delete(call);
    if (calls?.size === 0) this.#open.delete(call.log);
    this.#decided.delete(call);
  }

  /** Answers the calls whose outcomes are committed. Called after each cycle. */
  settle(): void {
    if (this.#open.size + this.#decided.size === 0) return;
    const { slots, deps } = this.#store;
    for (const log of slots.until === this.#slotsUntil ? this.#changed : this.#open.keys())
      for (const [handler, calls] of Map.groupBy(this.#open.get(log) ?? [], (call) => call.handler))
        this.#review(handler, log, calls);
    this.#changed.clear();
    this.#slotsUntil = slots.until;
    for (const [call, { index, outcome }] of this.#decided) {
      if (index > deps.indexes.committed) return;
      call.report(outcome);
    }
  }

  /** Sends all callers on to the next leader. */
  abandon(): void {
    for (const calls of [...this.#open.values(), this.#decided.keys()])
      for (const call of calls) call.report(null);
  }

  #review(handler: string, log: string, calls: readonly WaitingCall[]): void {
    const index = this.#store.deps.indexes.last;
    const outcomeOf = outcomesIn(this.#store, handler, log);
    for (const call of calls) {
      const outcome = outcomeOf(call);
      if (outcome?.status === "pending") call.report(outcome);
      else {
        this.#remove(call);
        this.#decided.set(call, { index, outcome });
      }
    }
  }
}

/** A list of outcomes ends once it has this size. */
const OUTCOME_BYTES_MAX = 262_144;

/** Looks up calls by their positions, which only an operator may do. */
export function listOutcomes(
  store: HandlerStore,
  handler: string,
  { log, incarnation, seqs }: HandlerOperation & { readonly kind: "calls" },
): readonly CallOutcome[] {
  const outcomeOf = outcomesIn(store, handler, log);
  const outcomes: CallOutcome[] = [];
  let bytes = 0;
  for (const seq of seqs) {
    const outcome = bytes < OUTCOME_BYTES_MAX ? outcomeOf({ seq, incarnation }) : null;
    if (outcome === null) break;
    outcomes.push(outcome);
    bytes += JSON.stringify(outcome).length;
  }
  return outcomes;
}

/** Returns a function that gives the outcomes of a log's calls. */
function outcomesIn(
  store: HandlerStore,
  handler: string,
  log: string,
): (call: Pick<WaitingCall, "seq" | "incarnation">) => CallOutcome | null {
  const incarnation = store.deps.logs.incarnation(log);
  if (incarnation === null || !slotsHoldLog(store.slots, incarnation)) return () => null;
  // During a deployment, the Worker may know the handler before the leader does.
  const source = store.livingControl(handler) && store.source(handler, log);
  if (source === null) return () => ({ status: "pending", obstacle: null });
  const cursors = store.cursorsOf(handler);
  const cursor = cursors.peek(source);
  const obstacle = source.control.isPaused
    ? "The handler is paused."
    : (store.whyBlocked(handler) ?? blockingRetry(cursor)?.error ?? null);
  return ({ seq, incarnation: id }) => {
    if (incarnation.deleted || incarnation.id !== id) return { status: "gone" };
    if (seq >= firstUnseenSeq(cursor)) return { status: "pending", obstacle };
    const result = readResult(cursors, log, seq);
    if (result === null) return { status: "gone" };
    if ("error" in result) return { status: "failed", error: result.error };
    return { status: "returned", json: result.json, index: store.deps.indexes.last };
  };
}
