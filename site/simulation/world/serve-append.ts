import { encodeLogEntry } from "../../../src/log/entry-codec.ts";
import type { Outcome } from "../../../src/log/outcome.ts";
import type { Raft } from "../../../src/raft/raft.ts";
import type { Entry } from "../../../src/raft/types.ts";
import type { AppendRequest, Reply } from "./mail.ts";
import { decideRecord } from "./records.ts";
import type { Waiting } from "./waiting.ts";

interface AppendContext {
  readonly raft: Raft;
  readonly log: readonly Entry[];
  readonly waiting: Waiting;
  /** ms */
  readonly now: number;
}

/** Serves a client's append. Like `src/node/serve-command.ts`, it answers only once that is true. */
export function serveAppend(
  { raft, log, waiting, now }: AppendContext,
  { text, producer }: AppendRequest,
  answer: (reply: Reply) => void,
): void {
  const refuse = (): void => answer({ kind: "not-leader", leader: raft.state.leader });
  if (raft.state.role.name !== "leader") {
    refuse();
    return;
  }
  const decision = decideRecord(text, producer, log, now);
  if (decision.kind === "answer") {
    // The record is there already. That is true only if this node still leads.
    const context = raft.read(raft.state.lastIndex);
    if (context === "not-leader") refuse();
    else waiting.forRead(context, (isTrue) => (isTrue ? answer(replyOf(decision.outcome)) : refuse()));
    return;
  }
  const proposal = raft.propose(encodeLogEntry(decision.entry));
  if (typeof proposal === "string") {
    refuse();
    return;
  }
  const { index, term } = proposal;
  const reply = replyOf(decision.outcome(index, term));
  waiting.forEntry(index, () => answer(raft.isOfTerm(index, term) ? reply : { kind: "superseded" }));
}

function replyOf(outcome: Outcome): Reply {
  if (outcome.kind !== "appended") throw new Error(`the append was ${outcome.kind}`);
  return { kind: "appended", seq: outcome.start, duplicate: outcome.duplicate };
}
