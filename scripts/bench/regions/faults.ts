import { pause } from "../../../src/client/pause.ts";
import type { RegionFault } from "../../../src/tools/distance/protocol.ts";
import { type DistantCluster, LEADER } from "./cluster.ts";

export interface Fault {
  readonly title: string;
  /** The longest that a request may take. */
  readonly limitMs: number;
  /** The region that it hits. */
  readonly region: string;
  readonly isAsleep?: true;
  /** Whether it is measured only if it is asked for by name. */
  readonly isExtra?: true;
  strike(cluster: DistantCluster): Promise<unknown>;
}

/** The leader's nearest follower, whose loss costs the most. */
const FOLLOWER = "enam";

const at = (region: string, fault: RegionFault, limitMs: number, title: string): Fault => ({
  title,
  limitMs,
  region,
  strike: ({ distance }) => distance.fault(region, fault),
});

export const split: Fault = {
  title: "a split",
  limitMs: 1_500,
  region: LEADER,
  strike: (cluster) => cluster.split(),
};

/** The split is last, because it can't be undone. */
export const faults: Readonly<Record<string, Fault>> = {
  restart: {
    title: "the leader restarts",
    limitMs: 700,
    region: LEADER,
    strike: ({ distance }) => distance.restart(LEADER),
  },
  "leader-fails": at(LEADER, "fail", 1_000, "calls to the leader fail"),
  "leader-hangs": at(LEADER, "hang", 2_000, "the leader hangs"),
  "leader-hangs-asleep": { ...at(LEADER, "hang", 2_000, "the leader hangs, asleep"), isAsleep: true },
  "leader-hangs-in": { ...at(LEADER, "hang-in", 2_000, "nothing reaches the leader"), isExtra: true },
  "leader-hangs-out": { ...at(LEADER, "hang-out", 2_000, "nothing leaves the leader"), isExtra: true },
  "follower-fails": at(FOLLOWER, "fail", 1_000, "a follower fails"),
  "follower-hangs": at(FOLLOWER, "hang", 1_000, "a follower hangs"),
  "follower-hangs-in": { ...at(FOLLOWER, "hang-in", 1_000, "nothing reaches a follower"), isExtra: true },
  "follower-hangs-out": { ...at(FOLLOWER, "hang-out", 1_000, "nothing leaves a follower"), isExtra: true },
  split,
};

const TIMEOUT_MS = 60_000;

/** Waits for a condition. Throws if that takes too long. */
export async function until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  const deadline = performance.now() + TIMEOUT_MS;
  while (!(await holds())) {
    if (performance.now() > deadline) throw new Error(`Waited in vain for ${what}.`);
    await pause(100);
  }
}
