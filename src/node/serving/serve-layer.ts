// Passes requests on to the layer. It decides them as of the leader's last entry. So each answer waits until
// that entry is committed, and a majority has confirmed that this node still leads.

import type { FailureReason } from "../../protocol/transport/failures.ts";
import type { LayerAnswer, LayerRequest } from "../../protocol/transport/layer.ts";
import type { Answer, RequestHeader } from "../../protocol/transport/requests.ts";
import type { LayerTerm } from "../layer/layer.ts";
import type { PendingRequest } from "../requests/waiting.ts";
import { confirmLeadership, failureAnswer } from "./context.ts";
import { type CommandDeps, serveCoalesced } from "./serve-command.ts";

type Request = RequestHeader & LayerRequest;

export function serveLayer(deps: CommandDeps, request: Request, pending: PendingRequest): void {
  const { lastIndex } = deps.raft.state;
  if (deps.splits.hasMoved(request, lastIndex))
    confirmLeadership(deps, lastIndex, pending, () => pending.answer(failureAnswer(deps, "moved")));
  else if (request.mode === "read") serveRead(deps, request, pending);
  else if (request.mode === "watch") serveWatch(deps, request, pending);
  else serveChange(deps, request, pending, (layer) => layer.serve(request));
}

function serveRead(deps: CommandDeps, request: Request, pending: PendingRequest): void {
  const { raft, layer } = deps;
  const answer = layer.term?.serve(request) ?? "not-leader";
  if (typeof answer === "string") pending.answer(failureAnswer(deps, answer));
  else confirmLeadership(deps, raft.state.lastIndex, pending, () => pending.answer(answer));
}

/** The wait starts like a linearizable read, so it covers every record that was acknowledged before it. */
function serveWatch(
  deps: CommandDeps,
  request: Request & { readonly mode: "watch" },
  pending: PendingRequest,
): void {
  const { raft, host, layer } = deps;
  const done = (answer: LayerAnswer | FailureReason): void =>
    pending.answer(typeof answer === "string" ? failureAnswer(deps, answer) : answer);

  confirmLeadership(deps, raft.state.lastIndex, pending, () => {
    const { term } = layer;
    if (term === null) return done("not-leader");

    pending.ifLate = () => ({ kind: "layer", body: null });
    pending.atEnd(host.after(request.waitMs, () => pending.answer(pending.ifLate())));
    pending.atEnd(term.watch(request, done));
  });
}

/**
 * Serves a write of the layer, or a step of an erasure. It may need several entries, of which a new leader
 * might keep only the first few. So once anything is proposed, losing the lead is `outcome-unknown`.
 */
export function serveChange(
  deps: CommandDeps,
  request: RequestHeader,
  pending: PendingRequest,
  change: (layer: LayerTerm) => Answer | FailureReason | null,
): void {
  serveCoalesced(deps);
  const { raft, layer } = deps;
  const before = raft.state.lastIndex;
  // An operator who deploys a fix and then asks for a retry expects the fix to run.
  const answer = layer.term && layer.recordVersion(request) ? change(layer.term) : null;

  const { lastIndex } = raft.state;
  pending.ifLate = () => failureAnswer(deps, lastIndex > before ? "outcome-unknown" : "not-leader");
  const fail = (): void => pending.answer(pending.ifLate());
  if (answer === null) fail();
  else if (typeof answer === "string") pending.answer(failureAnswer(deps, answer));
  else confirmLeadership(deps, lastIndex, { answer: fail }, () => pending.answer(answer));
}
