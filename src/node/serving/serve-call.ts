// Serves calls (decision 44). A call is an append whose answer is held back until the layer has committed a
// result for its record, so the caller needs only one round trip.

import { costMs } from "../../isolate/rate-limiter.ts";
import type { Sender } from "../../isolate/sender.ts";
import type { CallOutcome, CallTerms } from "../../protocol/transport/layer.ts";
import type { Answer } from "../../protocol/transport/requests.ts";
import { PendingRequest } from "../requests/waiting.ts";
import { failureAnswer, type ServeContext } from "./context.ts";
import type { CommandDeps } from "./serve-command.ts";

interface Call extends CallTerms {
  readonly log: string;
  readonly sender: Sender;
}

/** `append` must decide the call's command at once, and answer the request that it gets. */
export function serveCall(
  deps: CommandDeps,
  call: Call,
  { pending, awaitsResult }: ServeContext,
  append: (appending: PendingRequest) => void,
): void {
  if (!deps.layer.term?.acceptsCall(call, call.log)) {
    // If a leader answered `not-leader`, the Worker would hold back its requests for all other logs too.
    pending.answer(failureAnswer(deps, deps.layer.term ? "upgrade-in-progress" : "not-leader"));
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
  deps: CommandDeps,
  { waitMs, sender, ...call }: Call & { readonly incarnation: number },
  answer: Answer,
  pending: PendingRequest,
): void {
  if (answer.kind !== "outcome" || answer.outcome.kind !== "appended") {
    pending.answer(answer);
    return;
  }
  const report = (outcome: CallOutcome | null): void => {
    // The record is stored, so no other failure would be true. The retry finds it at the next leader.
    if (outcome === null) pending.answer(failureAnswer(deps, "outcome-unknown"));
    else if (outcome.status === "pending") pending.ifLate = () => ({ ...answer, call: outcome });
    else pending.answer({ ...answer, call: outcome });
    if (outcome?.status === "returned")
      deps.limiter.charge(sender, (outcome.json?.length ?? 0) * costMs.byteSent);
  };
  const { term } = deps.layer;
  report(term && { status: "pending", obstacle: null });
  if (term === null) return;
  pending.atEnd(term.awaitResult({ ...call, seq: answer.outcome.start, report }));
  pending.atEnd(deps.host.after(waitMs, () => pending.answer(pending.ifLate())));
}
