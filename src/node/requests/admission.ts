import { costMs } from "../../protocol/transport/rate-limiter.ts";
import type { Answer, Request } from "../../protocol/transport/requests.ts";
import type { MemberDeps } from "../wiring.ts";
import { awaitTurn, failure, type MemberRequest } from "./context.ts";
import { requestCostMs } from "./load.ts";
import { type ServeDeps, serve } from "./serve.ts";
import { withConsistency } from "./serve-query.ts";
import { PendingRequest } from "./waiting.ts";

type Deps = ServeDeps & Pick<MemberDeps, "load" | "alarm">;

/**
 * Admission control: refuses a request at once, or starts its time limit and queues it for a cycle of
 * `../member.ts`. That cycle calls `serve` in `serve.ts`. Returns a function that cancels the request, for
 * when its caller is gone.
 */
export function admit(
  deps: Deps,
  asked: MemberRequest,
  timeoutMs: number,
  mayForward: boolean,
  give: (answer: Answer) => void,
): () => void {
  const { raft, host, splits, load, waiting, coalescing } = deps;
  const answer = (given: Answer): void =>
    give(splits.all.length === 0 ? given : { splitPoints: splits.splitPoints, ...given });
  // Any member refuses the slots of other shards, even in its sleep.
  if (splits.hasMoved(asked, splits.committedTo)) {
    deps.alarm.arm();
    answer({ kind: "failure", reason: "moved", leader: null });
    return () => {};
  }
  const request = withConsistency(asked, raft.state);
  const reply = replyTo(deps, request, answer);
  const measured = deps.counters.arrived(request, reply);
  // A removed node learns of no more commits, so it can't serve reads.
  const refusal = deps.replica.isRemoved ? "not-leader" : load.refusal(request, waiting.unconfirmed);
  if (refusal !== null) {
    // If nothing else arrives, only this call can notice that the alarm was lost.
    deps.alarm.arm();
    measured.answer(failure(deps, refusal));
    return () => {};
  }
  const admitted = load.admit(request);
  const finish = (given: Answer): void => {
    admitted.answered();
    measured.answer(given);
  };
  const pending = new PendingRequest(finish, () => failure(deps, "timeout"));
  const cancel = (): void => pending.answer(pending.ifLate());
  pending.atEnd(host.after(timeoutMs, cancel));
  enterInTurn(deps, request, pending, (waitedMs) => {
    const { role, lastIndex: seenIndex } = raft.state;
    if (request.asker) waiting.forFollower({ follower: request.asker.id, pending, give: reply });
    measured.isForwarded = request.kind !== "query" && role.name !== "leader";
    admitted.served();
    const { length } = coalescing;
    if (!pending.isAnswered)
      serve(deps, request, { pending, timeoutMs: Math.max(0, timeoutMs - waitedMs), mayForward, seenIndex });
    // If the append waits for others, nothing is written yet. So the append and the end of a sleep cost one
    // row together.
    if (coalescing.length <= length) deps.write();
  });
  return cancel;
}

/**
 * A request waits for its tenant's turn. A query that this node does not forward waits later, when it reads.
 */
function enterInTurn(
  deps: Pick<MemberDeps, "raft" | "limiter" | "enter" | "now">,
  request: Request,
  pending: PendingRequest,
  input: (waitedMs: number) => void,
): void {
  const { limiter } = deps;
  const { tenant = "" } = request;
  const leads = deps.raft.state.role.name === "leader";
  const enter = (waitedMs: number): void => {
    if (!pending.isAnswered) limiter.charge(tenant, leads ? requestCostMs(request) : costMs.request);
    deps.enter(() => input(waitedMs));
  };
  const isOwnQuery = request.kind === "query" && (leads || request.consistency === "local");
  // A node that lets a question for the leader wait would seem to hang.
  if (isOwnQuery || request.kind === "leader") deps.enter(() => input(0));
  else if (!limiter.mustWait(tenant)) enter(0);
  else {
    const since = deps.now();
    awaitTurn(deps, tenant, pending, () => enter(deps.now() - since));
  }
}

/**
 * Makes the function that replies to a request. A follower that got a provisional answer gets no other one.
 * The caller of a command with an id learns the leader's window.
 */
function replyTo(
  { raft, recent }: Pick<MemberDeps, "raft" | "recent">,
  request: Request,
  give: (answer: Answer) => void,
): (answer: Answer) => void {
  const hasId = request.kind === "command" && request.id !== undefined;
  if (!hasId && request.asker === undefined) return give;
  const withWindow = (answer: Answer): Answer =>
    answer.kind === "provisional"
      ? { ...answer, answer: withWindow(answer.answer) }
      : { ...answer, window: { leader: raft.state.id, id: recent.window } };
  let hasReplied = false;
  return (answer) => {
    if (hasReplied) return;
    hasReplied = true;
    give(hasId && raft.state.role.name === "leader" ? withWindow(answer) : answer);
  };
}
