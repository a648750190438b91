import { describe, expect, it } from "vitest";
import { encodeRecords } from "../../../src/log/records.ts";
import { createCommand } from "../../../src/log/state.ts";
import type { FailureReason } from "../../../src/protocol/transport/failures.ts";
import type { Answer, Request } from "../../../src/protocol/transport/requests.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { append, create, Leader, page } from "../../support/node/leader.ts";
import { doing, filled, isInitialized, options, split } from "../../support/node/splitting.ts";
import { between } from "../../support/raft/messages.ts";

const nothing = { requests: 0, readers: 0, queuedBytes: 0, uncommittedBytes: 0 };
const load = (leader: Leader) => leader.node.status()?.load;
const refused = (reason: FailureReason) => [{ kind: "failure", reason }];

/** Node 1 leads, and the log "a" is committed. */
function leading(): Leader {
  const leader = new Leader({ voters: 3 });
  leader.ask(create);
  leader.acknowledge();
  expect(load(leader)).toEqual(nothing);
  return leader;
}

/** A request of each kind that can wait: for a commit, for a majority, for an index, in the queue. */
function pending(leader: Leader, timeoutMs?: number): Answer[][] {
  const requests: Request[] = [
    append(),
    page({ at: "earliest" }),
    { ...page({ at: "tail" }, 60_000), consistency: "local" },
    { ...page({ at: "earliest" }), consistency: "local", minIndex: toIndex(1_000) },
    { kind: "read-index" },
    append(),
  ];
  return requests.map((request) => leader.send(request, timeoutMs));
}

/** Node 2 leads a later term. */
function depose(leader: Leader): void {
  leader.hear(between(2, 1).in(9).append({ round: 1 }));
}

describe("what is in flight in a node", () => {
  it("is counted", () => {
    const leader = leading();
    pending(leader);
    expect(load(leader)).toMatchObject({ requests: 6, readers: 3 });
    expect(load(leader)?.queuedBytes).toBeGreaterThan(0);
    leader.flush();
    expect(load(leader)).toMatchObject({ requests: 6, readers: 3 });
    expect(load(leader)?.uncommittedBytes).toBeGreaterThan(0);
  });

  it("has an alarm, though it was lost, and nothing more is let in", () => {
    const leader = leading();
    for (let i = 0; i < 4; i++) leader.send(page({ at: "earliest" }));
    leader.machine.alarm.clear();
    // A node only takes its alarm for lost once that is long overdue.
    leader.pass(4_000);
    expect(leader.machine.alarm.at).toBeNull();
    expect(leader.send(page({ at: "earliest" }))).toMatchObject(refused("too-many-readers"));
    expect(leader.machine.alarm.at).not.toBeNull();
  });

  it("counts the records that come with a new log, and metadata entries", () => {
    const leader = leading();
    const bytes = new Uint8Array(100_000);
    const batch = { count: 1, records: encodeRecords([{ format: "binary", headers: [], value: bytes }]) };
    const metadata = { kind: "metadata", name: "a", key: "k", value: bytes, expectedVersion: null } as const;
    leader.send({ kind: "command", command: createCommand("b", { batch }) });
    expect(load(leader)?.queuedBytes).toBeGreaterThan(100_000);
    expect(leader.send({ kind: "command", command: metadata })).toMatchObject(refused("busy"));
  });

  it("is nothing once its time is over, and the node serves again", () => {
    const leader = leading();
    const answers = pending(leader, 50);
    leader.flush();
    leader.pass(50);
    leader.fireAlarm(50);
    expect(answers.map(({ length }) => length)).toEqual([1, 1, 1, 1, 1, 1]);
    expect(load(leader)).toMatchObject({ requests: 0, queuedBytes: 0 });
    leader.acknowledge(2);
    expect(load(leader)).toEqual(nothing);
    leader.ask(append());
    leader.acknowledge(2);
    expect(load(leader)).toEqual(nothing);
  });

  it("is nothing once the leader has fallen and the time is over, and it serves again when it leads again", () => {
    const leader = leading();
    const answers = pending(leader);
    leader.flush();
    depose(leader);
    expect(load(leader)?.uncommittedBytes).toBe(0);
    leader.pass(5_000);
    expect(answers.map(({ length }) => length)).toEqual([1, 1, 1, 1, 1, 1]);
    expect(load(leader)).toEqual(nothing);
    leader.lead(10);
    leader.acknowledge();
    const again = leader.send(append());
    leader.flush();
    leader.acknowledge();
    expect(again).toMatchObject([{ kind: "outcome" }]);
    expect(load(leader)).toEqual(nothing);
  });
});

describe("a node refuses, with a reason of its own,", () => {
  it("readers beyond its bound, and takes appends, and confirms what followers read, all the same", () => {
    const leader = leading();
    for (let i = 0; i < 4; i += 1) leader.send(page({ at: "tail" }, 60_000));
    expect(leader.send(page({ at: "earliest" }))).toMatchObject(refused("too-many-readers"));
    const confirmed = leader.send({ kind: "read-index" });
    const answers = leader.send(append());
    leader.flush();
    for (const round of [1, 2]) leader.acknowledge(round);
    expect([...confirmed, ...answers]).toMatchObject([{ kind: "read-index" }, { kind: "outcome" }]);
  });

  it("readers while as many of old are not confirmed, though their time is over", () => {
    const leader = leading();
    for (let i = 0; i < 4; i += 1) leader.send(page({ at: "earliest" }), 10);
    leader.pass(10);
    expect(load(leader)).toMatchObject({ requests: 0, readers: 4 });
    expect(leader.send(page({ at: "earliest" }))).toMatchObject(refused("too-many-readers"));
    for (const round of [1, 2]) leader.acknowledge(round);
    expect(load(leader)).toEqual(nothing);
  });

  it("what it would forward beyond the bytes that may wait, till it has answers or the time is over", () => {
    const leader = leading();
    depose(leader);
    const answers: ((answer: Answer | null) => void)[] = [];
    leader.machine.forward = (_to, _request, _timeoutMs, answer) => answers.push(answer);
    for (let i = 0; i < 2; i += 1) {
      expect(leader.send(append(3_000))).toEqual([]);
      expect(leader.send(append(3_000))).toMatchObject(refused("busy"));
      if (i === 0) answers.pop()?.({ kind: "failure", reason: "superseded", leader: null });
      else leader.pass(5_000);
      expect(load(leader)).toEqual(nothing);
    }
  });

  it("no reads for the bytes that wait: a follower serves them while what it forwarded has no answer", () => {
    const leader = leading();
    depose(leader);
    leader.machine.forward = () => {};
    leader.send(append(3_700));
    expect(leader.send(append(1))).toMatchObject(refused("busy"));
    expect(leader.send(page({ at: "earliest" }))).toEqual([]);
    expect(leader.send({ kind: "read-index" })).toEqual([]);
    leader.pass(5_000);
    expect(load(leader)).toEqual(nothing);
  });

  it("what a tenant asks beyond its quota, and serves the others", () => {
    const leader = leading();
    const mine = { tenant: "a/" };
    const polls = [1, 2, 3, 4].map(() => leader.request({ ...page({ at: "tail" }, 60_000), ...mine }));
    expect(leader.send({ ...page({ at: "earliest" }), ...mine })).toMatchObject(refused("too-many-readers"));
    leader.send({ ...append(3_700), ...mine });
    expect(leader.send({ ...append(1), ...mine })).toMatchObject(refused("busy"));
    const served = [page({ at: "earliest" }), append(1)].map((request) =>
      leader.send({ ...request, tenant: "b/" }),
    );
    leader.flush();
    for (const round of [1, 2]) leader.acknowledge(round);
    expect(served).toMatchObject([[{ kind: "result" }], [{ kind: "outcome" }]]);
    // Their clients hang up.
    for (const cancel of polls) cancel();
    expect(load(leader)).toEqual(nothing);
  });

  it("requests of any kind beyond its bound", () => {
    const leader = leading();
    for (let i = 0; i < 8; i += 1) leader.send(append(), 1_000);
    expect(leader.send(append())).toMatchObject(refused("too-many-requests"));
    expect(leader.send(page({ at: "earliest" }))).toMatchObject(refused("too-many-requests"));
    leader.flush();
    leader.acknowledge();
    expect(load(leader)).toEqual(nothing);
  });
});

it("a leader that has no room for readers still gives a new shard its rows", () => {
  const cluster = filled({ ...options, readersMax: 2 });
  const waiting = { ...page({ at: "tail" }, 600_000), consistency: "local" } as const;
  cluster.ask("main/1", doing(createCommand("a")));
  const answers = [1, 2, 3].map(() => cluster.send("main/1", waiting, 600_000));
  expect(answers.at(-1)).toMatchObject(refused("too-many-readers"));
  split(cluster);
  expect(isInitialized(cluster, "main~8/1")).toBe(true);
});
