import { agree, holds, isAnswered, isCommitted, leads, type Story } from "./story.ts";

const order = [1, 2, 3];

export const basics: readonly Story[] = [
  {
    ...{ id: "append", title: "The way of a record", order },
    intro: "Three nodes keep the same log. Node 1 leads, and the client sends it a new record: B.",
    opening: [{ kind: "append" }],
    beats: [
      {
        until: holds(1, "B"),
        text: "Node 1 has B on its disk. That is not enough, because a single disk can be lost. So now it sends B to the others.",
      },
      {
        until: isCommitted("B"),
        text: "B is on two of three disks. That is a majority, so B is committed. Node 1 does not wait for the slowest node.",
      },
      {
        until: isAnswered("B"),
        text: "The client hears that B is record 1 of the log. No crash of a single node can undo this any more.",
      },
      {
        until: agree,
        text: "The followers hear that B is committed. Now each of the three nodes can give it to readers.",
      },
    ],
  },
  {
    ...{ id: "election", title: "An election", order },
    intro: "Node 1 leads. Its heartbeats tell the others that it is there. Now it crashes, and they stop.",
    opening: [{ kind: "crash", node: 1 }],
    beats: [
      {
        until: (world) => world.server(2).state?.role.name === "pre-candidate",
        text: "Node 2 has waited long enough. It does not take over yet: first it asks if the others would vote for it.",
      },
      {
        until: (world) => world.server(2).state?.role.name === "candidate",
        text: "Node 3 would. So node 2 begins term 2 and asks for real votes. Each node has one vote in a term.",
      },
      {
        until: (world) => world.server(2).state?.role.name === "leader",
        text: "Node 2 has two of three votes, and leads term 2. No other node can win this term: two majorities always share a node, and that has voted.",
      },
      {
        until: leads(2),
        text: "The new leader first commits an entry of its own, without a record. With it, all entries before it are committed too.",
      },
    ],
  },
];
