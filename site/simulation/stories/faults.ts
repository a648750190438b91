import { agree, isAnswered, leads, type Story } from "./story.ts";

const order = [1, 2, 3];
const append = { kind: "append" } as const;

/** What a bad network and bad clocks can do, and what they can't. */
export const faults: readonly Story[] = [
  {
    ...{ id: "two-leaders", title: "Two leaders at once", order: [1, 3, 4, 5, 2] },
    intro:
      "Node 1 leads five nodes. Its clock nearly stands still, and the network breaks in two: nodes 1 and 2 here, nodes 3, 4 and 5 there. The client sends the record B to node 1.",
    opening: [
      { kind: "skew", node: 1, rate: 0.125 },
      { kind: "cut", between: [1, 2], and: [3, 4, 5] },
      append,
    ],
    beats: [
      {
        until: ({ leaders }) => leaders.length === 2,
        text: "Now two nodes believe that they lead: node 1 in term 1, and node 3 in term 2. With its slow clock, node 1 has not noticed that it is alone.",
      },
      {
        until: isAnswered("B"),
        next: [{ kind: "heal", between: [1, 2], and: [3, 4, 5] }],
        text: "Only node 3 can commit, because only it reaches three of five nodes. The client found it, and B is record 1. Now the network works again.",
      },
      {
        until: ({ leaders }) => leaders.length === 1,
        text: "Node 1 has heard of term 2. The higher term is right, so node 1 stops leading at once.",
      },
      {
        until: agree,
        text: "All five nodes have the same log again. What node 1 wrote alone is gone, and B is there once.",
      },
    ],
  },
  {
    ...{ id: "terms", title: "Terms are the clock", order },
    intro:
      "Nodes never compare the time. They count terms: each election begins a new one. Node 1 leads term 1, and crashes.",
    opening: [{ kind: "crash", node: 1 }],
    beats: [
      {
        until: leads(2),
        next: [{ kind: "start", node: 1 }],
        text: "Node 2 leads term 2. Node 1 starts again. On its disk it is still term 1.",
      },
      {
        until: agree,
        next: [{ kind: "crash", node: 2 }],
        text: "Every message names its term. One heartbeat was enough: node 1 knew that its term is over, and follows node 2. Now node 2 crashes too.",
      },
      {
        until: leads(1),
        next: [{ kind: "start", node: 2 }],
        text: "Node 1 leads again, in term 3. In the logs, each entry keeps the term in which it was written.",
      },
      {
        until: agree,
        text: "Node 2 is back, and has learned of term 3 in the same way. A higher term always wins, whatever the clocks say.",
      },
    ],
  },
  {
    ...{ id: "return", title: "A node comes back, and disturbs no leader", order: [1, 3, 2] },
    intro: "Node 1 leads. Node 3 is cut off from the others.",
    opening: [{ kind: "cut", between: [3], and: [1, 2] }],
    beats: [
      {
        until: (world) => world.server(3).state?.role.name === "pre-candidate",
        next: [{ kind: "heal", between: [3], and: [1, 2] }],
        text: "Node 3 hears no leader, and asks if the others would vote for it. Until a majority says yes, it stays in term 1, however often it asks. Now its links work again.",
      },
      {
        until: (world) => world.server(3).state?.leader === 1,
        text: "Node 3 hears node 1 and follows it. If it had begun new terms while it was alone, it would come back with a higher one, and depose a good leader.",
      },
    ],
  },
  {
    ...{ id: "fast-clock", title: "A clock that runs too fast", order },
    intro: "Node 1 leads. The clock of node 3 begins to run eight times as fast as it should.",
    opening: [{ kind: "skew", node: 3, rate: 8 }],
    beats: [
      {
        until: (world) => world.server(3).state?.role.name === "pre-candidate",
        text: "Node 3 believes that it has heard no leader for a long time. It asks if the others would vote for it.",
      },
      {
        until: (world) => world.server(3).state?.role.name === "follower",
        next: [append],
        text: "They refuse, because they still hear node 1. No new term begins. The client sends the record B.",
      },
      {
        until: isAnswered("B"),
        text: "B is in the log, as if nothing had happened. Clocks decide when a node asks for votes, and never who is right.",
      },
    ],
  },
];
