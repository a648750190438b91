/**
 * A shard's handlers at its leader, for one term (decision 36). Each call from the node arrives here, and
 * `node/layer/layer.ts` says what it means. `term.ts` holds the parts:
 *
 * - `cursors/` knows where a handler is in each log, and which logs have work.
 * - `turns/` gives their records to runners, and commits what comes back.
 * - `outputs/` appends what was emitted: here, in another shard, or later.
 * - `requests/` answers callers and operators.
 * - `metadata/` reads and writes the keys for all of them.
 */

import { costMs } from "../../isolate/rate-limiter.ts";
import { isLeaseValid } from "../../log/metadata.ts";
import type { Refusal } from "../../log/outcome.ts";
import type { Command, ShardIndex } from "../../log/types.ts";
import type { Incarnation } from "../../log/view.ts";
import type { LayerTerm, LeaderTerm, NewEntry, ProposeResult, WaitingCall } from "../../node/layer/layer.ts";
import type { EraseRequest, RemovedCopies } from "../../protocol/transport/erasure.ts";
import type { FailureReason } from "../../protocol/transport/failures.ts";
import type { CallTerms, LayerAnswer, LayerRequest } from "../../protocol/transport/layer.ts";
import type { RequestHeader } from "../../protocol/transport/requests.ts";
import { calleeOf } from "../rules/app-state.ts";
import { isFenced } from "../rules/fences.ts";
import { handlerKeys } from "../rules/keys.ts";
import { type AnswerBody, isRequestBody, type RequestBody, wrapAnswer } from "../wire/envelope.ts";
import type { IdleRequest, ShardHandlerStatus } from "../wire/requests.ts";
import { proposeWithHandlers } from "./cursors/lifecycle.ts";
import { proposeWithUnprocessed, withMapChanges } from "./cursors/unprocessed.ts";
import type { HandlerDeps, HandlerHost } from "./host.ts";
import { acceptedChanges, whyRolledBack } from "./metadata/accepted.ts";
import { raiseFences, removeCopies } from "./requests/erasure.ts";
import { serveHandlerOperation } from "./requests/operations.ts";
import { restoreHandler } from "./requests/restore.ts";
import { readState, setState } from "./requests/states.ts";
import type { HandlerHints } from "./sleep-hints.ts";
import { HandlerTerm } from "./term.ts";

type IdleWait = (answer: LayerAnswer | FailureReason) => void;

export class Handlers implements LayerTerm {
  readonly #deps: HandlerDeps;
  readonly #term: HandlerTerm;
  readonly #idleWaits = new Set<IdleWait>();

  constructor(leader: LeaderTerm, app: HandlerHost, hints: HandlerHints) {
    const propose = (given: NewEntry): ProposeResult => {
      const { store } = this.#current;
      const proposal = withMapChanges(given, acceptedChanges(store, given));
      return store.handlers.length > 0
        ? proposeWithUnprocessed(store, proposal, leader.propose)
        : leader.propose(proposal);
    };
    this.#deps = { ...leader, app, propose };
    this.#term = new HandlerTerm(this.#deps, hints.handlers);
    this.#term.store.retention.hints = hints.heldBack ?? [];
  }

  get #declared() {
    return this.#deps.app.declarations;
  }

  /** The parts, with the code that is loaded now. */
  get #current(): HandlerTerm {
    this.#term.followReload();
    return this.#term;
  }

  run(): boolean {
    return this.#current.run(this.#idleWaits.size > 0);
  }

  /**
   * Releases the retries that are due. They start from an alarm, which begins a new chain of RPCs, so they
   * don't run into the platform's limit on its depth (see `turns/object-rpcs.ts`).
   */
  tick(): void {
    this.#current.tick();
  }

  renewSubrequests(): void {
    this.#term.subrequestsLeft = this.#deps.options.pool.subrequestsMax;
  }

  afterCycle(): void {
    const term = this.#current;
    term.calls.settle();
    if (this.#idleWaits.size === 0 || term.isWorking) return;

    const answer = term.reporter.idleness(term.schedulers());
    if (answer.state !== "busy") for (const done of this.#idleWaits) done(wrapAnswer(answer));
  }

  get dueAt(): number {
    return this.#current.dueAt;
  }

  get isBusy(): boolean {
    return this.#current.isBusy;
  }

  get hasNewCode(): boolean {
    return this.#current.hasNewCode;
  }

  get hasOpenRpcs(): boolean {
    return this.#current.hasOpenRpcs;
  }

  prepareSleep(): void {
    this.#current.prepareSleep();
    this.#storeDue(this.#term);
  }

  /** Replicates the due time just before the shard sleeps, so that the followers can set their alarms. */
  #storeDue({ store, dueAt: until }: HandlerTerm): void {
    const now = this.#deps.host.now();
    const stored = store.get(handlerKeys.due());
    const isUpToDate = stored ? stored.until === until && isLeaseValid(stored, now) : until === Infinity;
    if (isUpToDate) return;
    if (until === Infinity) store.delete(handlerKeys.due());
    else store.put(handlerKeys.due(), { until, ms: until - now });
  }

  sleep(): HandlerHints {
    const term = this.#current;
    const heldBack = term.store.retention.hints;
    return this.#declared.length === 0 ? { heldBack } : { heldBack, handlers: term.sleep() };
  }

  end(): void {
    this.#term.end();
    for (const done of this.#idleWaits) done("not-leader");
  }

  refusalOf(command: Command): Refusal | null {
    const { store } = this.#current;
    if (command.kind === "trim") return store.retention.refusalOfTrim(command);
    if (command.kind !== "append") return null;
    if (command.sender && isFenced(command.sender, store.deps.logs)) return { reason: "overtaken" };
    const callee = calleeOf(command.records);
    // If the old name came back, it would apply a stored call, and the caller could never get its result.
    const why = callee && (store.whyBlocked(callee) ?? whyRolledBack(store, callee, command));
    if (why) return { reason: "handler-blocked", why };
    return store.retention.refusalOfAppend(command.name, command.sender?.backlog);
  }

  permittedTrim(log: Incarnation, before: number): number {
    return this.#current.store.retention.permitted(log, before);
  }

  recordVersion(version: number, views?: readonly number[]): boolean {
    return this.#current.store.versions.record(version, views);
  }

  propose(proposal: NewEntry): ProposeResult {
    if (!("state" in proposal.entry)) return this.#deps.propose(proposal);
    const { store } = this.#current;
    store.onChange(proposal.name);
    return proposeWithHandlers(store, proposal);
  }

  serve(request: RequestHeader & LayerRequest): LayerAnswer | FailureReason | null {
    const { body, version, views } = request;
    if (!isRequestBody(body) || body.kind === "idle") return "upgrade-in-progress";
    const { storageLimit, limiter } = this.#deps;
    if (body.kind === "set-state" && storageLimit.isFull) return storageLimit.lack;
    // Suppose that only timers change a state after a deployment. No write would bring the Worker's views, so
    // nodes would send nothing but signals. The reads that follow those signals bring the views.
    if (body.kind === "state" && version && views && !storageLimit.isFull) this.recordVersion(version, views);

    const answer = this.#answerTo(body);
    const hasReadState = body.kind === "state" && answer?.kind === "state";
    if (hasReadState && this.#term.store.mayBeRenamed(body.handler, body.name)) return "upgrade-in-progress";
    if (answer?.kind === "state") limiter.charge(request, (answer.state?.json.length ?? 0) * costMs.byteSent);
    return answer ? wrapAnswer(answer) : null;
  }

  #answerTo(request: Exclude<RequestBody, IdleRequest>): AnswerBody | null {
    const { store, cleanup } = this.#current;
    switch (request.kind) {
      case "handler":
        return serveHandlerOperation(store, cleanup, request);
      case "state":
        return readState(store, request);
      case "set-state":
        return setState(store, request);
    }
  }

  /** Calls `done` after each cycle that leaves the handlers idle or failed. */
  watch({ body }: LayerRequest, done: IdleWait): () => void {
    if (isRequestBody(body) && body.kind === "idle") this.#idleWaits.add(done);
    else done("upgrade-in-progress");
    return () => this.#idleWaits.delete(done);
  }

  acceptsCall({ handler }: CallTerms, log: string): boolean {
    return !this.#current.store.mayBeRenamed(handler, log);
  }

  awaitResult(call: WaitingCall): () => void {
    return this.#current.calls.add(call);
  }

  removeCopies(request: EraseRequest): RemovedCopies | null {
    return removeCopies(this.#current, request);
  }

  raiseFences(fences: readonly ShardIndex[]): boolean {
    return raiseFences(this.#current.store, fences);
  }

  restore(log: string, step: Uint8Array): Refusal | "busy" | null {
    return restoreHandler(this.#current.store, log, step);
  }

  status(): readonly ShardHandlerStatus[] {
    const term = this.#current;
    return term.reporter.report(term.schedulers());
  }
}
