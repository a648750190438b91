// Serves the calls of handlers, and reads of their state (decision 44). A call is an append whose answer is
// held back until the handler's result is committed, so the caller needs only one round trip.

import { readState } from "../../handlers/leader/requests/states.ts";
import type { CallOutcome, CallTerms, StateRequest } from "../../handlers/wire/requests.ts";
import { costMs } from "../../isolate/rate-limiter.ts";
import type { Answer, RequestHeader } from "../../protocol/transport/requests.ts";
import { PendingRequest } from "../requests/waiting.ts";
import type { MemberDeps } from "../wiring.ts";
import { confirmLeadership, failure, type ServeContext } from "./context.ts";
import type { CommandDeps } from "./serve-command.ts";

type Deps = CommandDeps & Pick<MemberDeps, "limiter">;

interface Call extends CallTerms {
  readonly log: string;
  readonly tenant: string;
}

/** `append` must decide the call's command at once, and answer the request that it gets. */
export function serveCall(
  deps: Deps,
  call: Call,
  { pending, awaitsResult }: ServeContext,
  append: (appending: PendingRequest) => void,
): void {
  if (deps.handlers.store?.mayBeRenamed(call.handler, call.log)) {
    pending.answer(failure(deps, "not-leader"));
    return;
  }
  let incarnation = 0;
  const appending = new PendingRequest((answer) => {
    awaitsResult();
    awaitResult(deps, { ...call, incarnation }, answer, pending);
  }, pending.ifLate);
  pending.ifLate = () => appending.ifLate();
  pending.atEnd((answer) => appending.answer(answer));
  append(appending);
  incarnation = deps.logs.incarnation(call.log)?.id ?? 0;
}

function awaitResult(
  deps: Deps,
  { waitMs, tenant, ...call }: Call & { readonly incarnation: number },
  answer: Answer,
  pending: PendingRequest,
): void {
  if (answer.kind !== "outcome" || answer.outcome.kind !== "appended") {
    pending.answer(answer);
    return;
  }
  const report = (outcome: CallOutcome | null): void => {
    // The record is stored, so no other failure would be true. The retry finds it at the next leader.
    if (outcome === null) pending.answer(failure(deps, "outcome-unknown"));
    else if (outcome.status === "pending") pending.ifLate = () => ({ ...answer, call: outcome });
    else pending.answer({ ...answer, call: outcome });
    if (outcome?.status === "returned") charge(deps, tenant, outcome.json);
  };
  const { calls } = deps.handlers;
  report(calls && { status: "pending", obstacle: null });
  if (calls === null) return;
  pending.atEnd(calls.add({ ...call, seq: answer.outcome.start, report }));
  pending.atEnd(deps.host.after(waitMs, () => pending.answer(pending.ifLate())));
}

/** Only the leader has the positions, so unlike a query this can't be served by a follower. */
export function serveState(deps: Deps, request: RequestHeader & StateRequest, pending: PendingRequest): void {
  const { raft, splits, handlers } = deps;
  const answer = splits.hasMoved(request, raft.state.lastIndex)
    ? failure(deps, "moved")
    : handlers.store && readState(handlers.store, request);
  if (answer?.kind === "state") charge(deps, request.tenant ?? "", answer.state?.json ?? null);
  if (answer === null) pending.answer(failure(deps, "not-leader"));
  else confirmLeadership(deps, raft.state.lastIndex, pending, () => pending.answer(answer));
}

function charge({ limiter }: Deps, tenant: string, json: string | null): void {
  limiter.charge(tenant, (json?.length ?? 0) * costMs.byteSent);
}
