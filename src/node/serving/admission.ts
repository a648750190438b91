// Admission control, the first stop of every request at a member. A request is either refused immediately, or
// gets a deadline and is queued for a cycle of the drive loop, which passes it to `serve.ts`. Either way, its
// caller gets exactly one answer.

import { costMs } from "../../isolate/rate-limiter.ts";
import type { FailureReason } from "../../protocol/transport/failures.ts";
import type { Answer, Request } from "../../protocol/transport/requests.ts";
import type { AlarmScheduler } from "../alarm-scheduler.ts";
import { type Load, requestCostMs } from "../requests/load.ts";
import { isSheddable, mustShed, type RequestQueue } from "../requests/overload.ts";
import type { RoundTrips } from "../requests/round-trips.ts";
import { PendingRequest } from "../requests/waiting.ts";
import type { WriteThrottle } from "../requests/write-throttle.ts";
import { awaitTurn, failureAnswer, type MemberRequest } from "./context.ts";
import { type ServeDeps, serve } from "./serve.ts";
import { upgradeReadIfBehind } from "./serve-query.ts";

export interface AdmissionDeps extends ServeDeps {
  readonly load: Load;
  readonly alarm: AlarmScheduler;
  readonly roundTrips: RoundTrips;
  readonly writeThrottle: WriteThrottle;
  readonly queue: RequestQueue;
  /** Like `enter`, for a client's request. It runs after all other inputs, perhaps in a later cycle. */
  readonly enqueue: (serve: () => void) => void;
}

/** Admits or refuses a request. Returns a function that cancels it when the caller disconnects. */
export function admit(
  deps: AdmissionDeps,
  asked: MemberRequest,
  timeoutMs: number,
  mayForward: boolean,
  give: (answer: Answer) => void,
): () => void {
  const { raft, host, splits, load, waiting, coalescing } = deps;
  const answer = (given: Answer): void => give(withRoutingNews(deps, given));
  deps.alarm.needed();
  // Slots never move back, so any member can answer `moved` without asking the leader or waking the shard.
  if (splits.hasMoved(asked, splits.committedTo)) {
    deps.alarm.arm();
    answer({ kind: "failure", reason: "moved", leader: null });
    return () => {};
  }
  const request = upgradeReadIfBehind(asked, raft.state);
  const reply = replyTo(deps, request, answer);
  const measured = deps.counters.arrived(request, (given) => {
    if (!measured.isForwarded) host.history.answered(request, given, host.now());
    reply(given);
  });
  if (isSheddable(request)) deps.roundTrips.arrived();
  const refusal = refusalOf(deps, request);
  if (refusal !== null) {
    // A refusal runs no cycle. If every request is refused, nothing else would notice a lost alarm.
    deps.alarm.arm();
    measured.answer(failureAnswer(deps, refusal));
    return () => {};
  }
  const admitted = load.admit(request);
  const finish = (given: Answer): void => {
    admitted.answered();
    measured.answer(given);
  };
  const pending = new PendingRequest(finish, () => failureAnswer(deps, holdUpOf(deps, request) ?? "timeout"));
  const cancel = (): void => pending.answer(pending.ifLate());
  pending.atEnd(host.after(timeoutMs, cancel));
  enterInTurn(deps, request, pending, timeoutMs, (waitedMs) => {
    const { role } = raft.state;
    if (request.asker) waiting.forFollower({ follower: request.asker.id, pending, give: reply });
    // A follower answers a query from its own map, even if it asks the leader for a read index first.
    measured.isForwarded = request.kind !== "query" && role.name !== "leader";
    admitted.served();
    const { length } = coalescing;
    const { awaitsResult } = admitted;
    const leftMs = Math.max(0, timeoutMs - waitedMs);
    if (!pending.isAnswered) serve(deps, request, { pending, timeoutMs: leftMs, mayForward, awaitsResult });
    // Skip the write if the request is waiting to be coalesced. If it woke the shard, the end of the sleep is
    // then written together with its entry, and the two cost one row.
    if (coalescing.length <= length) deps.write();
  });
  return cancel;
}

/** Adds what the Worker needs to route its next requests. The leader's own news, if forwarded, is newer. */
function withRoutingNews({ splits, sickness, divergence }: AdmissionDeps, given: Answer): Answer {
  const sick = sickness.sickNodes.concat(divergence.divergedNodes);
  const answer = sick.length === 0 ? given : { sick, ...given };
  return splits.all.length === 0 ? answer : { splitPoints: splits.splitPoints, ...answer };
}

function refusalOf(deps: AdmissionDeps, request: Request): FailureReason | null {
  // A removed node learns of no more commits, so it can't serve reads.
  if (deps.replica.isRemoved) return "not-leader";
  const refusal = deps.load.refusal(request, deps.waiting.unconfirmed);
  if (refusal === "busy" || refusal === "too-many-requests") return holdUpOf(deps, request) ?? refusal;
  return refusal ?? (mustShed(deps, request) ? "overloaded" : null);
}

/** What keeps a leader's writes waiting, if anything. They then pile up through no fault of their tenant. */
function holdUpOf({ raft, storage, writeThrottle }: AdmissionDeps, { kind }: Request): FailureReason | null {
  if (raft.state.role.name !== "leader" || (kind !== "command" && kind !== "commands")) return null;
  if (writeThrottle.isSlowing) return "waits-for-copy";
  return storage.store.lacksMemory ? "waits-for-checkpoint" : null;
}

/**
 * Queues a request for a cycle once the rate limiter gives its tenant a turn. A query that needs no
 * forwarding skips this wait, and is limited later, when it reads.
 */
function enterInTurn(
  deps: AdmissionDeps,
  request: Request,
  pending: PendingRequest,
  timeoutMs: number,
  input: (waitedMs: number) => void,
): void {
  const { limiter } = deps;
  const leads = deps.raft.state.role.name === "leader";
  const enter = (waitedMs: number): void => {
    if (!pending.isAnswered) limiter.charge(request, leads ? requestCostMs(request) : costMs.request);
    const enqueue = (slowedMs: number): void => deps.enqueue(() => input(waitedMs + slowedMs));
    if (!pending.isAnswered && deps.writeThrottle.admit(request, timeoutMs - waitedMs, enqueue)) return;
    pending.answer(failureAnswer(deps, "waits-for-copy"));
    // Even a request that has its answer only returns its permits in a cycle.
    enqueue(0);
  };
  const isOwnQuery = request.kind === "query" && (leads || request.consistency === "local");
  // A `leader` request is a liveness probe. If it had to wait, a healthy node would appear to hang.
  if (request.kind === "leader") deps.enter(() => input(0));
  else if (isOwnQuery) deps.enqueue(() => input(0));
  else if (!limiter.mustWait(request)) enter(0);
  else {
    const since = deps.now();
    awaitTurn(deps, request, pending, () => enter(deps.now() - since));
  }
}

/**
 * Wraps `give` with two rules. A follower that has received a provisional answer does not get the final one
 * as well. And the answer to a command with an id includes the leader's commit index, which the Worker
 * needs for its next append.
 */
function replyTo(
  { raft }: AdmissionDeps,
  request: Request,
  give: (answer: Answer) => void,
): (answer: Answer) => void {
  const hasId = request.kind === "command" && request.id !== undefined;
  if (!hasId && request.asker === undefined) return give;
  const withCommit = (answer: Answer): Answer =>
    answer.kind === "provisional"
      ? { ...answer, answer: withCommit(answer.answer) }
      : { ...answer, commit: { leader: raft.state.id, index: raft.state.commitIndex } };
  let hasReplied = false;
  return (answer) => {
    if (hasReplied) return;
    hasReplied = true;
    give(hasId && raft.state.role.name === "leader" ? withCommit(answer) : answer);
  };
}
