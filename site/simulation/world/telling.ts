import type { RaftEvent, VoteRefusal } from "../../../src/raft/trace.ts";
import type { Entry, NodeId } from "../../../src/raft/types.ts";
import type { Action } from "./action.ts";
import { CLIENT } from "./mail.ts";
import { textOf } from "./records.ts";

const refusals: Readonly<Record<VoteRefusal, string>> = {
  "older-term": "that term is over",
  "live-leader": "there is a leader",
  "voted-for-another": "it has voted for another in this term",
  "has-leader": "this term has a leader",
  "older-log": "its own log is newer",
  "no-member": "that is no member",
};

/** An event in the core as a sentence; null if other sentences say it already. `log` is the node's, before the event. */
export function tellEvent(id: NodeId, event: RaftEvent, log: readonly Entry[]): string | null {
  switch (event.kind) {
    case "vote": {
      const { candidate, term, isPreVote, refusedFor } = event;
      if (refusedFor !== null) return `Node ${id} refuses node ${candidate}: ${refusals[refusedFor]}.`;
      return isPreVote ? null : `Node ${id} votes for node ${candidate} in term ${term}.`;
    }
    case "role":
      return tellRole(id, event);
    case "term":
      return event.why === "candidacy" ? null : `Node ${id} hears of term ${event.to}, and enters it.`;
    case "truncation": {
      const dropped = log.slice(event.from - 1).map((entry) => textOf(entry) ?? "an entry without a record");
      return `Node ${id} drops ${dropped.join(" and ")}: it was never committed, and the leader has another entry there.`;
    }
  }
}

function tellRole(id: NodeId, { from, to, term, why }: Extract<RaftEvent, { kind: "role" }>): string | null {
  if (to === "pre-candidate") return `Node ${id} hears no leader. It asks if the others would vote for it.`;
  if (to === "candidate") return `A majority would. Node ${id} begins term ${term} and votes for itself.`;
  if (to === "leader") return `Node ${id} has the votes of a majority, and leads term ${term}.`;
  if (from !== "leader") return null;
  return why === "no-majority-heard"
    ? `Node ${id} hears from no majority, and stops leading.`
    : `Node ${id} stops leading, because there is a newer term.`;
}

function places(ids: readonly NodeId[]): string {
  if (ids[0] === CLIENT) return "the client";
  const last = ids.at(-1);
  return ids.length === 1 ? `node ${last}` : `nodes ${ids.slice(0, -1).join(", ")} and ${last}`;
}

/** A change from outside as a sentence; null if the client tells it itself. */
export function tellAction(action: Action): string | null {
  switch (action.kind) {
    case "append":
      return null;
    case "crash":
      return `Node ${action.node} crashes. Its disk keeps what was written.`;
    case "start":
      return `Node ${action.node} starts again, with what is on its disk.`;
    case "cut":
      return `Between ${places(action.between)} and ${places(action.and)}, all messages are lost from now on.`;
    case "heal":
      return `Between ${places(action.between)} and ${places(action.and)}, messages arrive again.`;
    case "skew":
      return `The clock of node ${action.node} runs ${action.rate === 1 ? "right again" : `${action.rate} times as fast as it should`}.`;
  }
}
