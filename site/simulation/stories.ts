import { agree, holds, isAnswered, isCommitted, leads, type Story } from "./film.ts";
import { CLIENT } from "./network.ts";

const order = [1, 2, 3];
const append = { kind: "append" } as const;
const crash = { kind: "crash", node: 1 } as const;
const start = { kind: "start", node: 1 } as const;

/** What a cluster does every day. */
const basics: readonly Story[] = [
  {
    id: "append",
    title: "The way of a record",
    order,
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
    id: "election",
    title: "An election",
    order,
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

/** The seven moments at which a leader can die while a client's record is on its way. */
export const deaths: readonly Story[] = [
  {
    id: "before-the-request",
    title: "before the record reaches it",
    order,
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
    id: "on-itself-alone",
    title: "with the record on itself alone",
    order,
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
    id: "on-all-followers",
    title: "before its followers can answer",
    order,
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
    id: "on-a-majority",
    title: "with the record on a majority",
    order: [1, 3, 2],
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
    id: "before-the-followers-know",
    title: "before the followers know of the commit",
    order,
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
    id: "before-the-client-knows",
    title: "before the client hears the answer",
    order,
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
    id: "cut-off",
    title: "only for the others: it is cut off",
    order,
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

/** What a bad network and bad clocks can do, and what they can't. */
const faults: readonly Story[] = [
  {
    id: "two-leaders",
    title: "Two leaders at once",
    order: [1, 3, 4, 5, 2],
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
    id: "terms",
    title: "Terms are the clock",
    order,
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
    id: "return",
    title: "A node comes back, and disturbs no leader",
    order: [1, 3, 2],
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
    id: "fast-clock",
    title: "A clock that runs too fast",
    order,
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

/** Stories that belong together. */
interface Chapter {
  readonly title: string;
  /** What the titles of its stories begin with where they stand alone. */
  readonly prefix: string;
  readonly stories: readonly Story[];
}

const free: Story = {
  id: "free",
  title: "Five nodes, no story",
  order: [1, 2, 3, 4, 5],
  intro: "Nothing is planned here. Crash nodes, cut links, append records, and see what the client hears.",
  opening: [],
  beats: [],
};

export const chapters: readonly [Chapter, ...Chapter[]] = [
  { title: "How it works", prefix: "", stories: basics },
  { title: "The leader dies …", prefix: "The leader dies ", stories: deaths },
  { title: "Bad networks, bad clocks", prefix: "", stories: faults },
  { title: "Try it yourself", prefix: "", stories: [free] },
];

/** All stories, in their order, with titles that can stand alone. */
export const stories = chapters.flatMap(({ prefix, stories }) =>
  stories.map((story) => ({ story, title: `${prefix}${story.title}` })),
);
