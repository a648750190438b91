import { describe, expect, test } from "vitest";
import { BURST_BYTES } from "../../../src/raft/burst.ts";
import type { Options } from "../../../src/raft/types.ts";
import { Cluster } from "../../support/raft/cluster.ts";

/** Node 2 has missed these commands, and has just answered a probe. */
function returned(count: number, options: Partial<Options> = {}, command = "x") {
  const limits = { appendBytesMax: 1, inflightMax: 8, uncommittedBytesMax: 1e9, ...options };
  const cluster = new Cluster({ size: 3, options: limits });
  const leader = cluster.elect(1);
  leader.unreachable(2);
  leader.propose(...Array.from({ length: count }, () => command));
  cluster.run();
  cluster.clock.now += cluster.options.heartbeatMs;
  leader.wake();
  const take = () => cluster.take("AppendEntries", { to: 2 });
  const answer = () =>
    cluster.deliver(...cluster.take("AppendEntriesRejected"), ...cluster.take("AppendEntriesAccepted"));
  /** Returns how many entries arrived. */
  const roundTrip = (messages = take()): number => {
    cluster.deliver(...messages);
    answer();
    return messages.flatMap(({ entries }) => entries).length;
  };
  roundTrip();
  const roundTrips = (length: number) => Array.from({ length }, () => roundTrip());
  return { cluster, leader, take, roundTrip, roundTrips };
}

describe("the bursts to a member that catches up from the log", () => {
  test("double up to the limit on messages, until it has all", () => {
    const { leader, roundTrips } = returned(26);
    expect(roundTrips(6)).toEqual([1, 2, 4, 8, 8, 3]);
    expect(leader.progressOf(2).backlog).toBeNull();
  });

  test("are limited in bytes", () => {
    expect(returned(7, {}, "x".repeat(BURST_BYTES / 2)).roundTrips(4)).toEqual([1, 2, 2, 2]);
  });

  test("have room for many small entries", () => {
    expect(returned(12_288, { appendBytesMax: 524_288 }).roundTrips(2)).toEqual([4_096, 8_192]);
  });

  test("go one at a time, however many cycles there are", () => {
    const { leader, roundTrip } = returned(26);
    for (const command of "abc") leader.propose(command);
    expect(roundTrip()).toBe(1);
  });

  test("are not sent again if a heartbeat overtakes one", () => {
    const { leader, take, roundTrip } = returned(26);
    const burst = take();
    leader.read();
    roundTrip();
    expect(take()).toEqual([]);
    expect([roundTrip(burst), roundTrip()]).toEqual([1, 2]);
  });

  test.each(["lost", "reversed"])("begin small again after one is %s", (fate) => {
    const { cluster, leader, take, roundTrip, roundTrips } = returned(26);
    roundTrips(2);
    const burst = take();
    if (fate === "reversed") roundTrip(burst.toReversed());
    cluster.clock.now += cluster.options.heartbeatMs;
    leader.wake();
    // A heartbeat and a probe come first.
    expect(roundTrips(4)).toEqual([0, 1, 1, 2]);
    cluster.run();
    expect(cluster.node(2).log).toEqual(leader.log);
  });
});
