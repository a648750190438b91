import { describe, expect, test } from "vitest";
import { initialConfiguration } from "../../../src/raft/configuration.ts";
import type { AppendEntries, Message } from "../../../src/raft/messages.ts";
import { interruptsSleep } from "../../../src/raft/sleep.ts";
import { type SleepState, toIndex } from "../../../src/raft/types.ts";
import { Cluster, type ClusterSetup, defaults } from "../../support/raft/cluster.ts";
import { Disk, imageOf } from "../../support/raft/disk.ts";
import { entriesOf, times } from "../../support/raft/entries.ts";
import { between } from "../../support/raft/messages.ts";
import type { TestNode } from "../../support/raft/node.ts";

const sleepAfterMs = 2_000;

/** Node 1 leads term 1, and has committed a no-op and one command. */
function atWork(setup: Partial<ClusterSetup> = {}): Cluster {
  const cluster = new Cluster({ size: 3, ...setup, options: { sleepAfterMs, ...setup.options } });
  cluster.elect(1).propose("work");
  cluster.run();
  return cluster;
}

/** Like `atWork`, followed by a period without requests. */
function asleep(setup: Partial<ClusterSetup> = {}): Cluster {
  const cluster = atWork(setup);
  cluster.pass(2 * sleepAfterMs);
  for (const node of cluster.nodes) expect(isAsleep(node)).toBe(true);
  return cluster;
}

/** The leader has been idle for long enough. Its heartbeats that put the others to sleep are in flight. */
function layingToRest(cluster = atWork()): Cluster {
  cluster.pass(cluster.node(1).leadership.workedAt + sleepAfterMs - 1 - cluster.clock.now);
  cluster.clock.now += 1;
  cluster.node(1).wake();
  expect(cluster.inFlight("AppendEntries").every(({ sleep }) => sleep)).toBe(true);
  return cluster;
}

const isAsleep = (node: TestNode): boolean => node.state.sleepState !== null;
const whoSleeps = (cluster: Cluster) => cluster.nodes.filter(isAsleep).map(({ id }) => id);
const sleepOf = (node: TestNode): SleepState | null => node.durable.sleepState;
const writesOf = (cluster: Cluster) => cluster.nodes.map(({ writes }) => writes.length);

/** Asks the leader for an entry. */
function work(leader: TestNode): void {
  leader.raft.wake(leader.now);
  leader.propose("more work");
}

describe("a cluster without work falls asleep", () => {
  test("and then nothing is due, sent or written: RPC counts are zero when asleep", () => {
    const cluster = asleep();
    const [sent, written] = [cluster.sent.length, writesOf(cluster)];
    expect(cluster.nodes.map(({ raft }) => raft.wakeAt())).toEqual([null, null, null]);
    cluster.pass(1_000_000);
    for (const node of cluster.nodes) node.wake();
    expect(cluster.sent).toHaveLength(sent);
    expect(writesOf(cluster)).toEqual(written);
    expect(cluster.leader.state.currentTerm).toBe(1);
  });

  test("not before its time, and never if that is 0", () => {
    const cluster = atWork();
    cluster.pass(sleepAfterMs - 1);
    expect(whoSleeps(cluster)).toEqual([]);
    const sleepless = atWork({ options: { sleepAfterMs: 0 } });
    sleepless.pass(100_000);
    expect(whoSleeps(sleepless)).toEqual([]);
  });

  test("every follower holds all entries, and knows them as committed", () => {
    const cluster = asleep({ size: 5 });
    for (const { state } of cluster.nodes) {
      expect(state).toMatchObject({
        lastIndex: 2,
        commitIndex: 2,
        sleepState: { term: 1, leader: 1, index: 2 },
      });
    }
  });

  test("also a single node, which has no heartbeats", () => {
    const cluster = new Cluster({ size: 1, options: { sleepAfterMs } });
    const node = cluster.elect(1);
    expect(node.raft.wakeAt()).toBe(cluster.clock.now + sleepAfterMs);
    cluster.pass(sleepAfterMs);
    expect(isAsleep(node)).toBe(true);
    work(node);
    expect(node.state).toMatchObject({ sleepState: null, commitIndex: 2 });
  });

  test("the leader last, once all have answered that they sleep", () => {
    const cluster = layingToRest();
    cluster.deliver(...cluster.take("AppendEntries", { to: 2 }), ...cluster.take("AppendEntries", { to: 3 }));
    expect(whoSleeps(cluster)).toEqual([2, 3]);
    cluster.deliver(...cluster.take("AppendEntriesAccepted", { from: 2 }));
    expect(whoSleeps(cluster)).toEqual([2, 3]);
    cluster.deliver(...cluster.take("AppendEntriesAccepted", { from: 3 }));
    expect(whoSleeps(cluster)).toEqual([1, 2, 3]);
  });

  test("a follower answers so once its sleep state is durable", () => {
    const cluster = layingToRest();
    const follower = cluster.node(2);
    follower.holdWrites = true;
    cluster.deliver(...cluster.take("AppendEntries", { to: 2 }));
    expect(cluster.inFlight("AppendEntriesAccepted", { from: 2 })).toEqual([]);
    follower.sync();
    expect(cluster.inFlight("AppendEntriesAccepted", { from: 2 })).toMatchObject([{ asleep: true }]);
  });

  test("an answer from an earlier attempt does not count for this one", () => {
    const cluster = layingToRest();
    cluster.deliver(...cluster.take("AppendEntries"));
    const late = cluster.take("AppendEntriesAccepted");
    expect(late).toMatchObject([{ asleep: true }, { asleep: true }]);
    cluster.node(1).need();
    cluster.run();
    layingToRest(cluster);
    cluster.deliver(...late);
    expect(whoSleeps(cluster)).toEqual([]);
    cluster.run();
    expect(whoSleeps(cluster)).toEqual([1, 2, 3]);
  });
});

test("a leader that wakes removes a member only once a majority of the others has really answered", () => {
  const cluster = asleep();
  const leader = cluster.node(1);
  cluster.partition([1, 2]);
  cluster.pass(2 * defaults.electionTimeoutMs);
  leader.need();
  expect(leader.change({ remove: [2] })).toBe("not-ready");
  expect(leader.change({ remove: [3] })).toBe("not-ready");
  cluster.pass(defaults.electionTimeoutMs + 1);
  expect(leader.change({ remove: [2] })).toBe("no-quorum");
  expect(leader.change({ remove: [3] })).toMatchObject({ term: 1 });
});

describe("a cluster sleeps without a member", () => {
  const { electionTimeoutMs } = defaults;

  /** Node 3 is cut off, and the others have slept for a while. */
  function withoutThird(cluster: Cluster): Cluster {
    cluster.partition([1, 2]);
    cluster.node(1).need();
    cluster.pass(10 * electionTimeoutMs);
    expect(sleepOf(cluster.node(1))).toMatchObject({ index: 3, absent: [3] });
    expect(sleepOf(cluster.node(2))).toMatchObject({ index: 3 });
    return cluster;
  }

  test("and then writes nothing, and sends one probe in 30 election timeouts", () => {
    const cluster = withoutThird(asleep());
    const [sent, written] = [cluster.sent.length, writesOf(cluster)];
    cluster.pass(90 * electionTimeoutMs);
    expect(cluster.sent.slice(sent)).toMatchObject(Array(3).fill({ to: 3, entries: [], sleep: false }));
    expect(writesOf(cluster)).toEqual(written);
  });

  test("and sleeps again at once after lone work, also if it lost its memory", () => {
    const cluster = withoutThird(asleep());
    for (const node of cluster.nodes) node.restart();
    work(cluster.node(1));
    cluster.run();
    expect(sleepOf(cluster.node(1))).toMatchObject({ index: 4, absent: [3] });
  });

  test.each([
    ["asks", atWork, 2],
    ["still sleeps", asleep, 30],
  ])("a member that comes back and %s catches up, and all sleep again", (_, begin, timeouts) => {
    const cluster = withoutThird(begin());
    cluster.node(1).restart();
    cluster.heal();
    cluster.pass(timeouts * electionTimeoutMs);
    for (const node of cluster.nodes) expect(sleepOf(node)).toMatchObject({ term: 1, index: 3 });
    expect(cluster.nodes.map(({ raft }) => raft.wakeAt())).toEqual([null, null, null]);
  });

  test("a member that comes back gets no vote of a sleeper, although it missed no command", () => {
    const cluster = withoutThird(atWork());
    cluster.campaign(3);
    cluster.deliver(...cluster.take("PreVote", { to: 2 }));
    expect(cluster.inFlight("PreVoteResponse")).toMatchObject([{ granted: false }]);
  });

  test("its pre-votes wake nobody, and only get it a probe", () => {
    const cluster = withoutThird(atWork());
    const written = writesOf(cluster);
    cluster.campaign(3);
    cluster.deliver(...cluster.take("PreVote"));
    expect(cluster.inFlight("AppendEntries")).toMatchObject([{ to: 3, entries: [] }]);
    expect(writesOf(cluster)).toEqual(written);
  });

  test("a member that comes back with a higher term wakes the others, and they go on in a later one", () => {
    const cluster = withoutThird(atWork());
    cluster.node(3).step(between(2, 3).in(5).preVoteResponse(false));
    cluster.campaign(3);
    cluster.deliver(...cluster.take("PreVote"));
    expect(whoSleeps(cluster)).toEqual([]);
    cluster.heal();
    cluster.pass(10 * electionTimeoutMs);
    for (const node of cluster.nodes) expect(sleepOf(node)).toMatchObject({ term: 6, index: 4 });
  });

  test("a leader that was removed in its sleep stops probing", () => {
    const cluster = withoutThird(asleep());
    cluster.partition([2, 3]);
    cluster.node(2).need();
    cluster.elect(2).change({ remove: [1] });
    cluster.pass(5 * electionTimeoutMs);
    cluster.heal();
    cluster.pass(30 * electionTimeoutMs);
    expect(cluster.node(1).state.isRemoved).toBe(true);
    expect(cluster.node(1).raft.wakeAt()).toBeNull();
  });

  test("a commit still needs a majority", () => {
    const cluster = withoutThird(asleep());
    cluster.node(2).crash();
    work(cluster.node(1));
    cluster.pass(20 * electionTimeoutMs);
    expect(cluster.node(1).state).toMatchObject({ commitIndex: 3, sleepState: null });
  });

  test("a leader that dies asleep is replaced at the next request", () => {
    const cluster = withoutThird(asleep());
    cluster.node(1).crash();
    cluster.heal();
    cluster.node(2).need();
    cluster.pass(10 * electionTimeoutMs);
    expect(sleepOf(cluster.node(2))).toMatchObject({ term: 2, leader: 2, absent: [1] });
    expect(cluster.node(3).terms).toEqual(cluster.node(2).terms);
  });
});

describe("a cluster stays awake", () => {
  test("while a peer has been silent for less than five election timeouts", () => {
    const cluster = atWork();
    cluster.node(3).crash();
    cluster.pass(5 * cluster.options.electionTimeoutMs - 1);
    expect(whoSleeps(cluster)).toEqual([]);
  });

  test("while no majority answers, even without CheckQuorum", () => {
    const cluster = atWork({ options: { checkQuorum: false } });
    cluster.partition();
    cluster.pass(20 * cluster.options.electionTimeoutMs);
    expect(cluster.node(1).state).toMatchObject({ sleepState: null, lastIndex: 2 });
  });

  test("while its members change, even if a learner takes longer than the time to sleep", () => {
    const cluster = new Cluster({ size: 4, voters: 3, options: { sleepAfterMs: 100 } });
    const leader = cluster.elect(1);
    cluster.heartbeat();
    leader.need();
    leader.change({ add: [4] });
    const slow = cluster.take("AppendEntries", { to: 4 });
    cluster.run();
    for (const ms of [500, 501]) {
      cluster.clock.now += ms;
      leader.wake();
      cluster.take("AppendEntries", { to: 4 });
      cluster.run();
    }
    cluster.deliver(...slow);
    cluster.run();
    expect(leader.state).toMatchObject({ commitIndex: 2, configuration: { learners: [4] } });
    cluster.clock.now += cluster.options.heartbeatMs;
    leader.wake();
    expect(cluster.inFlight("AppendEntries").map(({ sleep }) => sleep)).toEqual([false, false, false]);
    cluster.run();
    cluster.pass(1_000);
    expect(leader.state.configuration).toMatchObject({ voters: [1, 2, 3, 4], outgoing: [], learners: [] });
    expect(whoSleeps(cluster)).toEqual([1, 2, 3, 4]);
  });

  test("at its leader, if a peer falls silent while it falls asleep, until that peer is absent", () => {
    const cluster = layingToRest();
    cluster.node(3).crash();
    cluster.run();
    expect(whoSleeps(cluster)).toEqual([2]);
    cluster.pass(4 * cluster.options.electionTimeoutMs);
    expect(whoSleeps(cluster)).toEqual([2]);
    cluster.pass(2 * cluster.options.electionTimeoutMs);
    expect(sleepOf(cluster.node(1))).toMatchObject({ term: 1, index: 3, absent: [3] });
    expect(sleepOf(cluster.node(2))).toMatchObject({ index: 3 });
  });

  test("if a peer turns out to be faulty while it falls asleep: the sleeping nodes are woken", () => {
    const cluster = layingToRest();
    cluster.node(3).crash();
    cluster.run();
    cluster.deliver({ type: "Faulty", from: 3, to: 1, term: 1, fault: "damaged" });
    cluster.run();
    expect(whoSleeps(cluster)).toEqual([]);
  });

  test.each([
    ["a proposal", (leader: TestNode) => leader.propose("work")],
    ["a read", (leader: TestNode) => leader.read()],
    ["a transfer", (leader: TestNode) => leader.transfer(3)],
  ])("for %s that comes while it falls asleep", (_, ask) => {
    const cluster = layingToRest();
    cluster.deliver(...cluster.take("AppendEntries"));
    expect(whoSleeps(cluster)).toEqual([2, 3]);
    cluster.node(1).need();
    ask(cluster.node(1));
    cluster.run();
    expect(whoSleeps(cluster)).toEqual([]);
  });
});

describe("a sleeping cluster wakes", () => {
  test("on work at its leader, which continues in its term", () => {
    const cluster = asleep();
    cluster.pass(100_000);
    work(cluster.leader);
    expect(whoSleeps(cluster)).toEqual([2, 3]);
    cluster.run();
    expect(cluster.leader.state).toMatchObject({ id: 1, currentTerm: 1 });
    expect(cluster.nodes.map(({ state }) => state.commitIndex)).toEqual([3, 3, 3]);
  });

  test("for lone work with two messages to each follower: the one that tells of the commit puts it to sleep", () => {
    const cluster = asleep();
    cluster.pass(100_000);
    const sent = cluster.sent.length;
    work(cluster.leader);
    cluster.run();
    expect(whoSleeps(cluster)).toEqual([1, 2, 3]);
    const sentSince = cluster.sent.slice(sent).filter(({ type }) => type === "AppendEntries");
    expect(sentSince).toMatchObject([
      { to: 2, entries: [{ index: 3 }], sleep: false },
      { to: 3, entries: [{ index: 3 }], sleep: false },
      { to: 2, entries: [], commitIndex: 3, sleep: true },
      { to: 3, entries: [], commitIndex: 3, sleep: true },
    ]);
  });

  test("and waits for more work if that came soon after the work before", () => {
    const cluster = asleep();
    cluster.pass(100_000);
    work(cluster.leader);
    cluster.run();
    cluster.pass(sleepAfterMs / 2);
    work(cluster.leader);
    cluster.run();
    expect(whoSleeps(cluster)).toEqual([]);
    cluster.pass(sleepAfterMs / 2);
    expect(whoSleeps(cluster)).toEqual([]);
    cluster.pass(sleepAfterMs);
    expect(whoSleeps(cluster)).toEqual([1, 2, 3]);
  });

  test("on a read, and old answers do not confirm it", () => {
    const cluster = asleep();
    const leader = cluster.node(1);
    leader.need();
    leader.read();
    expect(leader.reads).toEqual([]);
    cluster.run();
    expect(leader.reads).toMatchObject([{ index: 2 }]);
  });

  test("if a follower needs its leader, which is alive: no election follows", () => {
    const cluster = asleep();
    cluster.pass(100_000);
    cluster.node(2).need();
    expect(whoSleeps(cluster)).toEqual([1, 3]);
    expect(cluster.node(2).raft.wakeAt()).toBeGreaterThan(cluster.clock.now);
    cluster.node(1).need();
    cluster.pass(2 * cluster.options.electionTimeoutMs);
    expect(whoSleeps(cluster)).toEqual([1, 2, 3]);
    expect(cluster.leader.state).toMatchObject({ id: 1, currentTerm: 1 });
  });

  test("if its leader is dead: a follower that needs one starts an election", () => {
    const cluster = asleep();
    cluster.node(1).crash();
    cluster.pass(100_000);
    expect(whoSleeps(cluster)).toEqual([1, 2, 3]);
    cluster.node(3).need();
    cluster.pass(2 * cluster.options.electionTimeoutMs);
    expect(cluster.leader.state).toMatchObject({ id: 3, currentTerm: 2 });
    expect(isAsleep(cluster.node(2))).toBe(false);
  });

  test("if a follower gets no answer: its pre-vote wakes the leader, and is refused", () => {
    const cluster = asleep();
    cluster.pass(100_000);
    const sent = cluster.sent.length;
    cluster.node(2).need();
    cluster.pass(2 * cluster.options.electionTimeoutMs);
    expect(cluster.sent.slice(sent).filter(({ type }) => type === "PreVote")).toHaveLength(2);
    expect(cluster.leader.state).toMatchObject({ id: 1, currentTerm: 1 });
    expect(whoSleeps(cluster)).toEqual([1, 2, 3]);
  });

  test("a leader gives its peers a whole election timeout after it wakes", () => {
    const cluster = asleep();
    cluster.pass(100_000);
    const leader = cluster.node(1);
    leader.need();
    cluster.loseAll();
    cluster.clock.now += cluster.options.electionTimeoutMs - 1;
    leader.wake();
    expect(leader.role).toBe("leader");
    cluster.clock.now += 1;
    leader.wake();
    expect(leader.role).toBe("follower");
  });

  test("a sleeping leader follows a newer term", () => {
    const cluster = asleep();
    cluster.node(1).step(between(2, 1).in(5).append({}));
    expect(cluster.node(1).state).toMatchObject({ currentTerm: 5, sleepState: null, leader: 2 });
    expect(sleepOf(cluster.node(1))).toBeNull();
  });
});

test("a sleeping node must be woken before a request, which it would otherwise never send", () => {
  const { raft } = asleep().node(1);
  expect(() => raft.propose(new Uint8Array(1))).toThrow("`wake` was not called");
  expect(() => raft.read(toIndex(0))).toThrow("`wake` was not called");
  expect(() => raft.transfer(2, 0)).toThrow("`wake` was not called");
  const change = { add: [], remove: [3], expectedIndex: null };
  expect(() => raft.changeMembers(change, 0)).toThrow("`wake` was not called");
});

describe("late and repeated messages", () => {
  /** The heartbeat that put node 2 to sleep, in a cluster that has continued since. */
  function lateHeartbeat(then: (cluster: Cluster) => void): { cluster: Cluster; late: AppendEntries } {
    const cluster = layingToRest();
    const [late] = cluster.inFlight("AppendEntries", { to: 2 });
    cluster.run();
    cluster.node(1).need();
    then(cluster);
    cluster.run();
    expect(whoSleeps(cluster)).toEqual([]);
    if (late === undefined) throw new Error("there was no heartbeat");
    return { cluster, late };
  }

  test("a node that a late heartbeat put to sleep wakes for a snapshot that it needs, and for no other", () => {
    const sleep = { term: 3, leader: 3, index: toIndex(35), round: 15 };
    const chunk = (lastIndex: number): Message =>
      between(3, 1)
        .in(3)
        .chunk(entriesOf(times(lastIndex, 3)));
    expect([35, 36].map((lastIndex) => interruptsSleep(sleep, chunk(lastIndex)))).toEqual([false, true]);
  });

  test("an old heartbeat puts no node to sleep that holds more by now", () => {
    const { cluster, late } = lateHeartbeat((it) => it.node(1).propose("more"));
    cluster.deliver(late);
    expect(whoSleeps(cluster)).toEqual([]);
  });

  test("a node that holds no more than that sleeps until the leader's next heartbeat", () => {
    const { cluster, late } = lateHeartbeat(() => {});
    cluster.deliver(late);
    expect(whoSleeps(cluster)).toEqual([2]);
    cluster.heartbeat();
    expect(whoSleeps(cluster)).toEqual([]);
  });

  test("an old heartbeat of an older term puts no node to sleep either", () => {
    const { cluster, late } = lateHeartbeat(() => {});
    cluster.elect(3);
    cluster.deliver({ ...late, prevIndex: toIndex(3), prevTerm: 2, commitIndex: toIndex(3) });
    expect(whoSleeps(cluster)).toEqual([]);
  });

  test("a heartbeat from before the sleep wakes no node; the same one twice is answered twice", () => {
    const cluster = atWork();
    cluster.clock.now += cluster.options.heartbeatMs;
    cluster.node(1).wake();
    const [old] = cluster.inFlight("AppendEntries", { to: 2 });
    cluster.run();
    layingToRest(cluster);
    const [last] = cluster.inFlight("AppendEntries", { to: 2 });
    cluster.run();
    if (old === undefined || last === undefined) throw new Error("there was no heartbeat");
    const written = writesOf(cluster);
    cluster.deliver(old, last);
    expect(cluster.take("AppendEntriesAccepted", { from: 2 })).toMatchObject([
      { asleep: true },
      { asleep: true },
    ]);
    expect(whoSleeps(cluster)).toEqual([1, 2, 3]);
    expect(writesOf(cluster)).toEqual(written);
  });

  test("answers, and requests of older terms, wake no node", () => {
    const cluster = asleep({ currentTerms: { 1: 6, 2: 6, 3: 6 } });
    const { currentTerm } = cluster.node(1).state;
    cluster.node(1).step(between(2, 1).in(currentTerm).accepted(2, 0));
    cluster.node(1).step(between(2, 1).in(currentTerm).rejected(2, 1, 1));
    cluster.node(1).step(
      between(2, 1)
        .in(currentTerm + 1)
        .preVoteResponse(true),
    );
    cluster.node(1).step(between(2, 1).in(3).preVote({}));
    cluster.node(2).step(between(3, 2).in(3).requestVote({}));
    expect(whoSleeps(cluster)).toEqual([1, 2, 3]);
  });
});

describe("a restart of a sleeping node", () => {
  test("changes nothing: the leader goes on in its term, and commits", () => {
    const cluster = asleep();
    for (const node of cluster.nodes) node.restart();
    const leader = cluster.node(1);
    expect(leader.state).toMatchObject({ commitIndex: 2, currentTerm: 1, leader: 1 });
    expect(cluster.nodes.map(({ raft }) => raft.wakeAt())).toEqual([null, null, null]);
    work(leader);
    cluster.run();
    expect(leader.state).toMatchObject({ commitIndex: 3, currentTerm: 1 });
    expect(cluster.sent.filter(({ type }) => type === "PreVote").length).toBe(2);
  });

  test("leaves a follower that knows what is committed, and the leader", () => {
    const cluster = asleep();
    cluster.node(2).restart();
    expect(cluster.node(2).state).toMatchObject({ commitIndex: 2, leader: 1, role: { name: "follower" } });
    expect(isAsleep(cluster.node(2))).toBe(true);
    expect(cluster.node(2).writes.at(-1)).toMatchObject({ sleep: { index: 2 } });
  });

  test("earlier answers never confirm a later read, because rounds continue above the stored round", () => {
    const cluster = atWork();
    const leader = cluster.node(1);
    for (let reads = 0; reads < 3; reads++) {
      leader.read();
      cluster.run();
    }
    layingToRest(cluster);
    cluster.deliver(...cluster.take("AppendEntries"));
    const old = cluster.take("AppendEntriesAccepted");
    cluster.deliver(...old);
    leader.restart();
    leader.need();
    leader.read();
    cluster.deliver(...old);
    expect(leader.reads).toHaveLength(3);
    cluster.run();
    expect(leader.reads).toHaveLength(4);
  });

  test("does not prevent the election of another leader, although all memory was lost", () => {
    const cluster = asleep();
    cluster.node(1).crash();
    cluster.node(2).restart();
    cluster.node(3).restart();
    cluster.node(2).need();
    cluster.pass(2 * cluster.options.electionTimeoutMs);
    expect(cluster.leader.state).toMatchObject({ id: 2, currentTerm: 2 });
    cluster.node(1).restart();
    expect(isAsleep(cluster.node(1))).toBe(true);
    cluster.pass(cluster.options.electionTimeoutMs);
    expect(cluster.node(1).state).toMatchObject({ leader: 2, currentTerm: 2, sleepState: null });
  });
});

describe("leadership is not resumed once anything was sent", () => {
  test("the sleep state is cleared, durably, before the first message leaves", () => {
    const cluster = asleep();
    const leader = cluster.node(1);
    const sent = cluster.sent.length;
    leader.holdWrites = true;
    work(leader);
    expect(cluster.sent).toHaveLength(sent);
    leader.letOut();
    expect(sleepOf(leader)).toBeNull();
    expect(cluster.sent.length).toBeGreaterThan(sent);
    leader.restart();
    expect(leader.role).toBe("follower");
    expect(leader.raft.wakeAt()).not.toBeNull();
  });

  test("a wake that was lost with its entry, before any message left, did not happen", () => {
    const cluster = asleep();
    const leader = cluster.node(1);
    leader.holdWrites = true;
    work(leader);
    leader.restart();
    leader.holdWrites = false;
    expect(leader.state).toMatchObject({ role: { name: "leader" }, lastIndex: 2, commitIndex: 2 });
    work(leader);
    cluster.run();
    expect(cluster.nodes.map(({ terms }) => terms)).toEqual([
      [1, 1, 1],
      [1, 1, 1],
      [1, 1, 1],
    ]);
  });

  test.each<readonly [string, Partial<SleepState>]>([
    ["another term", { term: 3 }],
    ["a shorter log", { index: toIndex(2) }],
    ["a longer log", { index: toIndex(4) }],
  ])("a sleep state of %s is ignored", (_, wrong) => {
    const sleepState = { term: 4, leader: 1, index: toIndex(3), round: 9, ...wrong };
    const disk = new Disk({ ...imageOf([1, 4, 4], 4, 1), sleepState });
    const options = { ...defaults, sleepAfterMs };
    const configuration = initialConfiguration(["weur", "weur", "weur"]);
    const raft = disk.boot({ id: 1, options, configuration, random: () => 0 }, 0);
    expect(raft.state).toMatchObject({ role: { name: "follower" }, sleepState: null, commitIndex: 0 });
    expect(raft.wakeAt()).not.toBeNull();
  });
});
