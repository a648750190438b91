// What a non-member sends changes nothing. That holds for the whole node, not only for Raft: the failure
// detector and others read messages too. So a node that gets them must act like a twin that does not.

import fc from "fast-check";
import { expect, test } from "vitest";
import { createEntry, type Message } from "../../../src/raft/messages.ts";
import { type NodeId, type Term, toIndex } from "../../../src/raft/types.ts";
import { SoloNode } from "../../simulation/scripted/solo-node.ts";
import { between } from "../../support/raft/messages.ts";

const self: NodeId = 2;
const nonMember: NodeId = 9;

const messagesOf = (from: NodeId, term: Term) => {
  const craft = between(from, self).in(term);
  return {
    heartbeat: craft.append({}),
    entry: craft.append({ entries: [createEntry(toIndex(1), term, "noop", new Uint8Array(0))] }),
    "heartbeat of a longer log": craft.append({ prevIndex: 7, prevTerm: term, commitIndex: 7 }),
    "pre-vote": craft.preVote({}),
    "granted pre-vote": craft.preVoteResponse(true),
    "refused pre-vote": craft.preVoteResponse(false),
    "request for a vote": craft.requestVote({}),
    vote: craft.requestVoteResponse(true),
    answer: craft.accepted(1),
  } satisfies Record<string, Message>;
};

const fromNonMember = fc.constantFrom(
  ...[1, 2].flatMap((term) => Object.values(messagesOf(nonMember, term))),
);

const fromMember = fc.constantFrom<Message>(
  messagesOf(1, 1).heartbeat,
  messagesOf(1, 1).entry,
  messagesOf(3, 2)["granted pre-vote"],
  messagesOf(3, 2).vote,
);

type Step = { readonly message: Message } | { readonly passMs: number } | "suspect the leader";

const step = fc.oneof<fc.Arbitrary<Step>[]>(
  fromNonMember.map((message) => ({ message })),
  fromMember.map((message) => ({ message })),
  fc.constantFrom(10, 400, 5_000).map((passMs) => ({ passMs })),
  fc.constant("suspect the leader"),
);

const election: Step[] = [
  "suspect the leader",
  { message: messagesOf(3, 2)["granted pre-vote"] },
  { message: messagesOf(3, 2).vote },
];

/** Each part of the election leaves the node in another role. */
const script = fc
  .tuple(fc.nat(election.length), fc.array(step))
  .map(([length, steps]) => [...election.slice(0, length), ...steps]);

/** Returns what others can see of the node after each step. It begins as a follower of node 1. */
function run(steps: readonly Step[], isDelivered: (message: Message) => boolean) {
  const solo = new SoloNode({ id: self, voters: 3 });
  solo.hear(messagesOf(1, 1).heartbeat);
  return steps.map((step) => {
    if (step === "suspect the leader") solo.send({ kind: "leader", suspects: [1] });
    else if ("passMs" in step) solo.fireAlarm(step.passMs);
    // The twin gets an empty RPC, because any RPC begins a cycle.
    else solo.node.receive([step.message].filter(isDelivered), () => {});
    solo.flush();
    return { status: solo.node.status(), sent: solo.sent.splice(0), forwarded: solo.forwarded.splice(0) };
  });
}

/** The entry ends a campaign. The answer of another voter would start it again. */
const interruptedCampaign: Step[] = [
  "suspect the leader",
  { message: messagesOf(1, 1).entry },
  { message: messagesOf(nonMember, 2)["granted pre-vote"] },
];

test("a node that gets the messages of a non-member acts like one that does not", () => {
  fc.assert(
    fc.property(script, (steps) => {
      expect(run(steps, () => true)).toEqual(run(steps, ({ from }) => from !== nonMember));
    }),
    { examples: [[interruptedCampaign]] },
  );
});
