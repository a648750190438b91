import { describe, expect, it } from "vitest";
import { createCommand, defaultSettings } from "../../../src/log/state.ts";
import type { Command } from "../../../src/log/types.ts";
import type { Answer, Request } from "../../../src/protocol/transport/requests.ts";
import { NEWEST_FORMAT } from "../../../src/raft/format.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import { append, create, Leader, page } from "../../support/node/leader.ts";
import { between } from "../../support/raft/messages.ts";

/** Of node 2, which leads with an empty log. */
const heartbeat = between(2, 1).in(2).append({ round: 1 });

describe("a long poll at the tail", () => {
  it("gets the next record, from where the tail was when it began", () => {
    const leader = new Leader();
    leader.ask(create);
    leader.ask(append());
    const answers = leader.send(page({ at: "tail" }, 4_000));
    expect(answers).toEqual([]);
    leader.ask(append());
    expect(answers).toMatchObject([{ result: { kind: "page", from: 1, next: 2, batches: [{ start: 1 }] } }]);
  });

  it("gets the next record of a log that was made anew when its time was over", () => {
    const leader = new Leader();
    const settings = { ...defaultSettings, ttlS: 10 };
    leader.ask({ kind: "command", command: createCommand("a", { settings }) });
    const answers: Answer[] = leader.send(page({ at: "tail" }, 90_000), 100_000);
    leader.pass(60_000);
    leader.ask(create);
    leader.ask(append());
    expect(answers).toMatchObject([{ result: { kind: "page", from: 0, next: 1 } }]);
  });

  it("gets an empty page when its wait is over", () => {
    const leader = new Leader();
    leader.ask(create);
    const answers = leader.send(page({ at: "tail" }, 400));
    leader.pass(400);
    expect(answers).toMatchObject([
      { result: { kind: "page", from: 0, next: 0, complete: true, batches: [] } },
    ]);
  });
});

describe("a disk that hangs", () => {
  it("does not keep a leader that hears no peer from stepping down, nor the alarm from being set", () => {
    const leader = new Leader({ voters: 3 });
    leader.send(create);
    expect(leader.machine.gate.pendingSyncs).toBe(1);
    leader.fireAlarm(1_499);
    expect(leader.node.status()?.role).toBe("leader");
    leader.fireAlarm(1);
    expect(leader.node.status()?.role).toBe("follower");
    expect(leader.machine.alarm.at).not.toBeNull();
  });

  it("makes the requests that wait for it be refused once they are too many, and serves the others later", () => {
    const leader = new Leader();
    leader.ask(create);
    const first = leader.send(append());
    const waiting = leader.send(append(2_000));
    expect(leader.send(append(3_000))).toMatchObject([{ kind: "failure", reason: "busy" }]);
    leader.flush();
    expect([...first, ...waiting]).toMatchObject([{ outcome: { start: 0 } }, { outcome: { start: 1 } }]);
    expect(leader.ask(append(2_000))).toMatchObject({ outcome: { start: 2 } });
  });
});

describe("a commit", () => {
  const commits = (leader: Leader): readonly number[] =>
    leader.sent.flatMap((message) =>
      message.type === "AppendEntries" && message.to === 2 ? [message.commitIndex] : [],
    );

  it.each([
    ["at once where readers wait", true, 2],
    ["with the next entries or heartbeat where none do", false, 1],
  ])("is told %s", (_, hasReaders, announced) => {
    const leader = new Leader({ voters: 3 });
    leader.acknowledge();
    leader.ask(create);
    leader.acknowledge(0, hasReaders);
    expect(commits(leader).at(-1)).toBe(announced);
  });
});

describe("a request that is answered already", () => {
  it("leaves nothing behind: a read that is confirmed after its time is over does not wait on", () => {
    const leader = new Leader({ voters: 3 });
    const answers = leader.send({ ...page({ at: "earliest" }), minIndex: toIndex(1_000) }, 10);
    leader.pass(10);
    expect(answers).toMatchObject([{ reason: "timeout" }]);
    const late = { from: 2, to: 1, term: 1, round: 1, matchIndex: toIndex(1) };
    leader.hear({
      type: "AppendEntriesAccepted",
      ...late,
      asleep: false,
      hasReaders: false,
      storageBytes: 0,
      format: NEWEST_FORMAT,
    });
    expect(answers).toHaveLength(1);
  });
});

describe("a command that enters at a follower", () => {
  it.each([
    ["is said to come from there", {}, { near: 1 }],
    ["comes from where it is said to", { near: 3 }, { near: 3 }],
  ])("%s", (_, near, expected) => {
    const follower = new Leader({ voters: 3 });
    follower.hear(heartbeat);
    expect(follower.node.status()?.leader).toBe(2);
    follower.send({ ...create, ...near } as Request);
    expect(follower.forwarded[0]).toEqual({
      ...create,
      ...expected,
      asker: { id: 1, term: heartbeat.term },
    });
  });
});

describe("the appends that a leader takes", () => {
  it("are counted by the member near which they entered, and move leadership in the end", () => {
    const leader = new Leader({ voters: 3 });
    leader.ask(create);
    leader.acknowledge();
    for (let window = 0; window < 6; window += 1) {
      for (let i = 0; i < 4; i += 1) leader.ask({ ...append(), near: 2 } as Request);
      for (let beat = 0; beat < 5; beat += 1) {
        leader.fireAlarm(200);
        leader.acknowledge();
      }
    }
    expect(leader.node.status()?.lastTransfer?.to).toBe(2);
    expect(leader.sent.some(({ type, to }) => type === "TimeoutNow" && to === 2)).toBe(true);
  });
});

describe("an object that was superseded by another instance of it", () => {
  const supersede = ({ machine }: Leader): void => {
    machine.storage.assertCurrent = () => {
      throw new Error("superseded");
    };
  };

  it.each<Request>([{ kind: "read-index" }, page({ at: "earliest" })])(
    "answers no read that was to be confirmed: %j",
    (request) => {
      const leader = new Leader({ voters: 3 });
      leader.ask(create);
      leader.acknowledge();
      const answers = leader.send(request);
      supersede(leader);
      expect(() => leader.acknowledge(1)).toThrow("superseded");
      expect(answers).toEqual([]);
    },
  );

  it("forwards no read, because that would confirm it", () => {
    const follower = new Leader({ voters: 3 });
    follower.node.receive([heartbeat], () => {});
    supersede(follower);
    expect(() => follower.send(page({ at: "earliest" }))).toThrow("superseded");
  });

  it("acknowledges nothing, not even a heartbeat", () => {
    const follower = new Leader({ voters: 3 });
    const replies: unknown[] = [];
    const hear = () => follower.node.receive([heartbeat], (messages) => replies.push(...messages));
    hear();
    expect(replies).toMatchObject([{ type: "AppendEntriesAccepted", round: 1 }]);
    supersede(follower);
    expect(hear).toThrow("superseded");
    expect(replies).toHaveLength(1);
  });
});

describe("a change of the members", () => {
  const remove = (...ids: number[]): Request => {
    return { kind: "members", change: { add: [], remove: ids, expectedIndex: null } };
  };
  const idsAfter = (leader: Leader, index: number) =>
    leader.node.membersAfter(toIndex(index))?.members.map(({ id }) => id);

  it("is told only to callers that know older ones, until it is complete", () => {
    const leader = new Leader({ voters: 3 });
    leader.acknowledge();
    expect(leader.node.membersAfter(toIndex(0))).toBeNull();
    leader.ask(remove(3));
    expect(idsAfter(leader, 0)).toEqual([1, 2, 3]);
    leader.acknowledge();
    leader.flush();
    expect(idsAfter(leader, 2)).toEqual([1, 2]);
    expect(leader.node.membersAfter(toIndex(3))).toBeNull();
  });

  it("does not name learners: they have not got all yet", () => {
    const leader = new Leader({ voters: 3 });
    leader.acknowledge();
    const add = [{ id: 4, region: "oc" }];
    leader.ask({ kind: "members", change: { add, remove: [], expectedIndex: null } });
    expect(leader.node.membersAfter(toIndex(0))).toEqual({
      members: ["weur", "enam", "apac"].map((region, at) => ({ id: at + 1, region })),
      configurationIndex: 1,
    });
  });

  it("makes a removed node refuse all requests, and tell the present members", () => {
    const leader = new Leader({ voters: 3 });
    leader.ask(create);
    leader.acknowledge();
    leader.ask(remove(1, 3));
    leader.acknowledge();
    leader.flush();
    leader.acknowledge();
    leader.flush();
    expect(leader.node.status()?.role).toBe("follower");
    const local = { ...page({ at: "earliest" }), consistency: "local" } as const;
    for (const request of [create, page({ at: "earliest" }), local]) {
      expect(leader.ask(request)).toMatchObject({ kind: "failure", reason: "not-leader" });
    }
    expect(idsAfter(leader, 0)).toEqual([2]);
  });
});

describe("an answer to a retry", () => {
  const producer = (seq: number) => ({ id: "p", epoch: 0, seq });
  const command = (asked: Command): Request => ({ kind: "command", command: asked });

  it.each<[string, Command, Command]>([
    [
      "of an append",
      appendTo("a", { producer: producer(1), closes: true }),
      appendTo("a", { producer: producer(0) }),
    ],
    ["that closes", appendTo("a"), { kind: "close", name: "a", producer: producer(0) }],
  ])("%s tells nothing that is not committed", (_, later, retry) => {
    const leader = new Leader({ voters: 3 });
    leader.ask(create);
    leader.ask(command(appendTo("a", { producer: producer(0) })));
    leader.acknowledge();
    // No node acknowledges it, so it may never be committed.
    leader.ask(command(later));
    expect(leader.ask(command(retry))).toBeUndefined();
  });
});

it.each([
  ["an append with a writer's sequence", { writerSeq: "1" }, { start: 2, duplicate: false }],
  ["an append that closes its log", { closes: true }, { refusal: { reason: "log-closed" } }],
])(
  "the leader knows the number of %s: its retry is stored once, and the next one has no gap",
  (_, parts, next) => {
    const leader = new Leader();
    const ask = (seq: number, more = {}) =>
      leader.ask({
        kind: "command",
        command: appendTo("a", { producer: { id: "p", epoch: 0, seq }, ...more }),
      });
    leader.ask(create);
    ask(0);
    expect(ask(1, parts)).toMatchObject({ outcome: { start: 1, duplicate: false } });
    expect(ask(1, parts)).toMatchObject({ outcome: { start: 1, duplicate: true } });
    expect(ask(2)).toMatchObject({ outcome: next });
  },
);

it("a reader that waits for records is not answered for another change, but for the seal", () => {
  const leader = new Leader();
  leader.ask(create);
  const wait = (): Answer[] => leader.send({ ...page({ at: "tail" }, 60_000), consistency: "local" }, 70_000);
  const answers = wait();
  leader.flush();
  for (const token of ["x", "y"])
    leader.ask({ kind: "command", command: { kind: "fence", name: "a", token } });
  expect(answers).toEqual([]);
  leader.ask({ kind: "command", command: { kind: "close", name: "a", producer: null } });
  expect(answers).toMatchObject([{ kind: "result", result: { kind: "page", state: { closed: true } } }]);
});

it("a reader that waits for records and gets none learns in time of the log as it is by then", () => {
  const leader = new Leader();
  leader.ask(create);
  const answers = leader.send({ ...page({ at: "tail" }, 1_000), consistency: "local" }, 70_000);
  leader.flush();
  leader.ask({ kind: "command", command: { kind: "fence", name: "a", token: "x" } });
  leader.pass(1_000);
  expect(answers).toMatchObject([{ kind: "result", result: { batches: [], state: { fencingToken: "x" } } }]);
});
