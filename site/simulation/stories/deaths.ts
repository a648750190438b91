import { CLIENT } from "../world/mail.ts";
import { agree, holds, isAnswered, isCommitted, leads, type Story } from "./story.ts";

const order = [1, 2, 3];
const append = { kind: "append" } as const;
const crash = { kind: "crash", node: 1 } as const;
const start = { kind: "start", node: 1 } as const;

/** The seven moments at which a leader can die while a client's record is on its way. */
export const deaths: readonly Story[] = [
  {
    ...{ id: "before-the-request", title: "before the record reaches it", order },
    intro: "Node 1 leads. The client sends it the record B, and in the same moment node 1 dies.",
    opening: [append, crash],
    beats: [
      {
        until: ({ network }) => network.flights.size === 0,
        text: "B has arrived at a dead node, so it is on no disk. The client cannot know that. It only hears nothing.",
      },
      { until: leads(2), text: "The other two have elected node 2. The client still waits for its answer." },
      {
        until: isAnswered("B"),
        text: "The client has sent B again, to the new leader. Now B is record 1, and it is there once.",
      },
    ],
  },
  {
    ...{ id: "on-itself-alone", title: "with the record on itself alone", order },
    intro: "Node 1 leads. The client sends it the record B.",
    opening: [append],
    beats: [
      {
        until: holds(1, "B"),
        next: [crash],
        text: "Node 1 has written B, and dies before it can send it on. B is on one disk of three, and the client hears nothing.",
      },
      {
        until: leads(2),
        text: "Node 2 leads now, and has never heard of B. That breaks no promise: nobody told the client that B is in the log.",
      },
      {
        until: isAnswered("B"),
        next: [start],
        text: "The client has sent B again, and it is record 1. Now node 1 comes back, with the old B on its disk.",
      },
      {
        until: agree,
        text: "Node 1 has dropped its old B and copied the leader's log. B is there once.",
      },
    ],
  },
  {
    ...{ id: "on-all-followers", title: "before its followers can answer", order },
    intro: "Node 1 leads. The client sends it the record B.",
    opening: [append],
    beats: [
      {
        until: (world) => holds(2, "B")(world) && holds(3, "B")(world),
        next: [crash],
        text: "B is on all three disks, but node 1 dies before it hears that. It has told the client nothing.",
      },
      {
        until: leads(2),
        text: "Node 2 leads now. It has B in its log, so it commits B, although no client is waiting at node 2.",
      },
      {
        until: isAnswered("B"),
        text: "The client has sent B again, with the same number as before. So node 2 sees that B is in the log already, and answers: it is record 1. B is there once.",
      },
    ],
  },
  {
    ...{ id: "on-a-majority", title: "with the record on a majority", order: [1, 3, 2] },
    intro: "Node 1 leads, but its link to node 3 is cut. The client sends it the record B.",
    opening: [{ kind: "cut", between: [1], and: [3] }, append],
    beats: [
      {
        until: holds(2, "B"),
        next: [crash],
        text: "B is on nodes 1 and 2, and node 1 dies. Now the log must go on with B, which only node 2 has.",
      },
      {
        until: (world) => world.server(2).state?.role.name === "pre-candidate",
        text: "Node 3 asked for votes first. Node 2 refused, because its own log is newer. So a node without B cannot win, and now node 2 asks.",
      },
      { until: leads(2), text: "Node 3 votes for node 2, and gets B from it. B is committed." },
      {
        until: isAnswered("B"),
        text: "The client has sent B again, and hears that it is record 1 already. B is there once.",
      },
    ],
  },
  {
    ...{
      id: "before-the-followers-know",
      title: "before the followers know of the commit",
      order,
    },
    intro: "Node 1 leads. The client sends it the record B.",
    opening: [append],
    beats: [
      {
        until: isCommitted("B"),
        next: [crash],
        text: "Node 1 learns that B is on a majority, answers the client, and dies. It could not tell the others that B is committed.",
      },
      {
        until: isAnswered("B"),
        text: "The client hears that B is record 1. From now on B must never be lost, and the only node that knew this is dead.",
      },
      {
        until: leads(2),
        next: [start],
        text: "Node 2 leads now. It has B, because a majority has it and no node can win without that majority. So it commits B again.",
      },
      {
        until: agree,
        text: "Node 1 is back, and all three have the same log. The promise to the client holds.",
      },
    ],
  },
  {
    ...{ id: "before-the-client-knows", title: "before the client hears the answer", order },
    intro: "Node 1 leads. The client sends it the record B.",
    opening: [append],
    beats: [
      {
        until: holds(1, "B"),
        next: [{ kind: "cut", between: [CLIENT], and: [1] }],
        text: "Node 1 has B. Now the client loses its connection, so that no answer can reach it.",
      },
      {
        until: agree,
        next: [crash],
        text: "B is committed, and all three nodes know it. Only the client does not. Then node 1 dies.",
      },
      { until: leads(2), text: "Node 2 leads now, with B in its log. The client still knows nothing." },
      {
        until: isAnswered("B"),
        text: "The client has sent B again, with the same number as before. Node 2 does not write it twice, and answers: it is record 1 already.",
      },
    ],
  },
  {
    ...{ id: "cut-off", title: "only for the others: it is cut off", order },
    intro:
      "Node 1 leads, but now it is cut off from the other nodes. The client still reaches it, and sends it the record B.",
    opening: [{ kind: "cut", between: [1], and: [2, 3] }, append],
    beats: [
      {
        until: holds(1, "B"),
        text: "Node 1 believes that it leads, and writes B. It can't bring B to a majority, so it never tells the client that B is in the log.",
      },
      {
        until: ({ leaders }) => leaders.length === 0,
        text: "Node 1 has heard from no majority for too long, and stops leading by itself.",
      },
      { until: leads(2), text: "The other two are a majority, and have elected node 2 for term 2." },
      {
        until: isAnswered("B"),
        next: [{ kind: "heal", between: [1], and: [2, 3] }],
        text: "The client has sent B to node 2, and it is record 1. Now node 1 can reach the others again, with its old B.",
      },
      {
        until: agree,
        text: "Node 1 has dropped its old B and copied the leader's log. B is there once.",
      },
    ],
  },
];
