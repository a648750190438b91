import { toIndex } from "../../../src/raft/types.ts";
import { compactedTo, type Image, imageOf } from "../../support/raft/disk.ts";
import { withHalfMap } from "./snapshots.ts";
import { withTransaction } from "./transactions.ts";

/** Each node's disk at the start, by `id - 1`. */
export type Start = readonly Image[];

const sleep = { term: 1, leader: 1, index: toIndex(2), round: 1 };

/** The disk of a node of term 1 that sleeps. Node 1 leads. */
const asleep: Image = {
  ...imageOf([1, 1], 1, 1),
  sleepState: sleep,
};

const leaderWithoutThird: Image = { ...asleep, sleepState: { ...sleep, absent: [3] } };

/** The disks after a longer history, so that its continuations are within reach. */
export const starts: Readonly<Record<string, Start>> = {
  /**
   * Figure 8 (b) of the paper, with three nodes. Node 1 led term 2 and kept its entry to itself, and node 3
   * did so in term 3. Node 2 voted for both, and all know of term 3.
   */
  "figure-8": [imageOf([1, 2], 3, null), imageOf([1], 3, 3), imageOf([1, 3], 3, 3)],
  /** As in figure 7: a log that is complete, one too short, one with an entry that no other node has. */
  "figure-7": [imageOf([1, 1], 2, 3), imageOf([1], 1, 1), imageOf([1, 2], 2, 3)],
  /** Figure 8 (b) with a transaction in place of each lone entry. The next leader replaces one of them. */
  "rival-transactions": [
    withTransaction(imageOf([1], 3, null), 2),
    imageOf([1], 3, 3),
    withTransaction(imageOf([1], 3, 3), 3),
  ],
  asleep: [asleep, asleep, asleep],
  /** Node 3 still sleeps from an earlier time, and lacks the last entry. */
  "asleep-without-one": [
    leaderWithoutThird,
    asleep,
    { ...imageOf([1], 1, 1), sleepState: { ...sleep, index: toIndex(1), round: 0 } },
  ],
  /** Node 3 became a candidate just before the others lost it. */
  "absent-in-higher-term": [leaderWithoutThird, asleep, imageOf([1], 2, 3)],
  /** Node 3 lacks entry 2, which its leader has compacted. Node 2 could still send it. */
  "needs-snapshot": [compactedTo(leaderWithoutThird, 2), asleep, imageOf([1], 1, 1)],
  /**
   * All have restarted during a snapshot from node 1 to node 3. Node 2 does not know that the base is
   * committed.
   */
  "half-installed": [
    compactedTo(imageOf([1, 1, 1], 1, 1), 3),
    imageOf([1, 1, 1], 1, 1),
    withHalfMap(imageOf([1], 1, 1), { baseIndex: 2, asOf: 3 }),
  ],
};

/** The disks by name. `empty` is the very beginning, and fits any number of nodes. */
export function startOf(name: string, nodes: number): Start {
  const start = starts[name] ?? Array.from({ length: nodes }, () => imageOf());
  if (start.length !== nodes)
    throw new Error(`${name} is a start for ${start.length} nodes, not for ${nodes}`);
  return start;
}
