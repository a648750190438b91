import { median } from "../statistics.ts";
import type { DistantCluster } from "./cluster.ts";
import { roundTripMs } from "./round-trips.ts";

/** How often each request is sent. The shortest counts: it shows the way of the messages, and no load on this machine. */
const REQUESTS = 15;
/** How often the leader crashes, and the cluster falls asleep. The median counts, because the time to a new leader varies. */
const EVENTS = 5;

/** How long a request took, and how long the way of its messages is at least. */
export interface Trip {
  readonly what: string;
  readonly client: string;
  readonly leader: string;
  readonly tookMs: number;
  readonly leastMs: number;
}

/** Appends and reads from each region, with the leader in each region. */
export async function measureTrips(
  cluster: DistantCluster,
  regions: readonly string[],
): Promise<readonly Trip[]> {
  const trips: Trip[] = [];
  for (const leader of regions) {
    await cluster.lead(leader);
    const majorityMs = nearestMajorityMs(leader, regions);
    for (const client of regions) {
      const leaderMs = roundTripMs(client, leader);
      const measure = async (
        what: string,
        leastMs: number,
        request: () => Promise<number>,
      ): Promise<void> => {
        const tookMs = Math.min(...(await times(REQUESTS, request)));
        trips.push({ what, client, leader, leastMs, tookMs });
      };
      await measure("append", leaderMs + majorityMs, () => cluster.append(client));
      const confirmMs = leaderMs + nearestReadQuorumMs(leader, client, regions);
      await measure("linearizable read", confirmMs, () => cluster.read(client, "linearizable"));
      await measure("local read", 0, () => cluster.read(client, "local"));
    }
  }
  return trips;
}

/** Appends while the leader, which is elsewhere, crashes or hands over to the client's region, and to a cluster that sleeps. */
export async function measureEvents(
  cluster: DistantCluster,
  regions: readonly string[],
): Promise<readonly Trip[]> {
  const [leader = "", client = ""] = regions;
  const leastMs = roundTripMs(client, leader) + nearestMajorityMs(leader, regions);
  const first = async (prepare: () => Promise<void>): Promise<number> => {
    await cluster.lead(leader);
    await prepare();
    return cluster.append(client);
  };
  const crashedMs = median(await times(EVENTS, () => first(cluster.crashLeader)));
  const movedMs = median(
    await times(EVENTS, async () => {
      await cluster.lead(leader);
      const [, tookMs] = await Promise.all([cluster.lead(client), cluster.append(client)]);
      return tookMs;
    }),
  );
  const asleepMs = median(await times(EVENTS, () => first(cluster.untilAsleep)));
  return [
    { what: "append after a crash", client, leader, tookMs: crashedMs, leastMs },
    { what: "append at a hand-over", client, leader, tookMs: movedMs, leastMs },
    { what: "append that wakes", client, leader, tookMs: asleepMs, leastMs },
  ];
}

const majorityOf = (regions: readonly string[]): number => Math.floor(regions.length / 2) + 1;

/** How long a leader waits until a majority has an entry. */
function nearestMajorityMs(leader: string, regions: readonly string[]): number {
  return answeredMs(leader, leader, regions, majorityOf(regions));
}

/** How long a leader waits to confirm a read of `asker`. A read quorum shares two nodes with every majority (decision 21). */
function nearestReadQuorumMs(leader: string, asker: string, regions: readonly string[]): number {
  const quorum = Math.min(regions.length, regions.length - majorityOf(regions) + 2);
  return answeredMs(leader, asker, regions, quorum);
}

/** When the leader has the answers of `count` members. It needs no round trip to itself, or to the member that asks. */
function answeredMs(leader: string, asker: string, regions: readonly string[], count: number): number {
  const answersMs = regions.map((region) => (region === asker ? 0 : roundTripMs(leader, region)));
  return answersMs.sort((a, b) => a - b)[count - 1] ?? 0;
}

async function times(count: number, request: () => Promise<number>): Promise<readonly number[]> {
  const tookMs: number[] = [];
  for (let at = 0; at < count; at += 1) tookMs.push(await request());
  return tookMs;
}
