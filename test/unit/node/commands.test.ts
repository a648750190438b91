import { describe, expect, it } from "vitest";
import { type RestoreCommand, type RestoreStep, toSeq } from "../../../src/log/types.ts";
import type { Request } from "../../../src/protocol/transport/requests.ts";
import { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { endedRpc } from "../../simulation/scripted/solo-node.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import { append, create, Leader } from "../../support/node/leader.ts";

/** Appends to the log "a", each only where its tail is the number given. */
const appends = (...expected: readonly number[]): Request => ({
  kind: "commands",
  commands: expected.map((seq) => appendTo("a", { expectedSeq: toSeq(seq) })),
});

describe("commands that are asked for together", () => {
  it("are decided one after another, each on what those before it wrote", () => {
    const leader = new Leader();
    leader.ask(create);
    expect(leader.ask(appends(0, 1, 1, 2))).toMatchObject({
      kind: "outcomes",
      answers: [
        { outcome: { kind: "appended", start: 0 } },
        { outcome: { kind: "appended", start: 1 } },
        { outcome: { kind: "refused", refusal: { tail: 2 } } },
        { outcome: { kind: "appended", start: 2 } },
      ],
    });
  });

  it("keep their order, also if only some of them can share an entry", () => {
    const leader = new Leader();
    leader.ask(create);
    const producer = { id: "p", epoch: 0, seq: 0 };
    const commands = [appendTo("a"), appendTo("a", { producer }), appendTo("a")];
    const answers = [0, 1, 2].map((start) => ({ outcome: { kind: "appended", start } }));
    expect(leader.ask({ kind: "commands", commands })).toMatchObject({ answers });
  });

  it("go to the leader in one call, and keep their order", () => {
    const cluster = new ScriptedCluster({ manual: true });
    cluster.elect(1);
    cluster.ask(1, create);
    let calls = 0;
    const answers = cluster.send(2, appends(0, 1, 2));
    cluster.deliver((from, _, messages) => {
      if (from === "main/2" && messages.length === 0) calls += 1;
      return true;
    });
    expect(calls).toBe(1);
    expect(answers).toMatchObject([{ answers: [0, 1, 2].map((start) => ({ outcome: { start } })) }]);
  });

  it("are each told what is known of them when their time is over", () => {
    const leader = new Leader({ voters: 3 });
    leader.send(create);
    leader.flush();
    leader.acknowledge();
    const answers = leader.send(appends(0, 9), 500);
    leader.flush();
    expect(answers).toEqual([]);
    leader.pass(500);
    expect(answers).toMatchObject([
      { kind: "outcomes", answers: [{ reason: "outcome-unknown" }, { reason: "timeout" }] },
    ]);
    expect(leader.node.status()?.load?.requests).toBe(0);
  });

  it("may all have happened where the call to the leader is lost", () => {
    const cluster = new ScriptedCluster({ manual: true });
    cluster.elect(1);
    cluster.ask(1, create);
    const answers = cluster.send(2, appends(0, 1));
    cluster.deliver((_, to) => to !== "main/2");
    cluster.pass(60_000);
    expect(answers).toMatchObject([{ kind: "failure", reason: "outcome-unknown" }]);
  });
});

describe("steps of a restore that are asked for together", () => {
  const step = (one: RestoreStep): RestoreCommand => ({
    kind: "restore",
    name: "r",
    from: "file",
    step: one,
  });
  const [start, timestamp, producer] = [toSeq(0), 10, null];
  const begin = {
    kind: "begin",
    start,
    beyond: start,
    createdAt: 10,
    contentType: null,
    fork: null,
  } as const;
  const { records } = appendTo("r", { bytes: 10_000 });
  const batch = { kind: "batch", start, count: 1, records, timestamp, producer } as const;
  const consumer = { kind: "consumer", consumer: "c", position: start } as const;

  it("end with the first that the leader has no room for", () => {
    const leader = new Leader();
    const commands = [begin, batch, consumer].map(step);
    const busy = { kind: "failure", reason: "busy" };
    expect(leader.ask({ kind: "commands", commands })).toMatchObject({
      answers: [{ outcome: { kind: "restored" } }, busy, busy],
    });
  });

  it("end with the first that the log refuses", () => {
    const leader = new Leader();
    const commands = [begin, { ...batch, start: toSeq(1) }, consumer].map(step);
    const refused = { outcome: { kind: "refused", refusal: { reason: "sequence-mismatch" } } };
    expect(leader.ask({ kind: "commands", commands })).toMatchObject({
      answers: [{ outcome: { kind: "restored" } }, refused, refused],
    });
  });
});

describe("appends that arrive while the disk writes", () => {
  const waiting = [1, 2, 3].map(() => append());

  it("share one entry, and each learns its own position", () => {
    const leader = new Leader();
    leader.ask(create);
    leader.send(append());
    const { lastIndex = 0 } = leader.node.status() ?? {};
    const answers = waiting.map((request) => leader.send(request));
    leader.flush();
    expect(leader.node.status()?.lastIndex).toBe(lastIndex + 1);
    expect(answers.map(([answer]) => answer)).toMatchObject(
      [1, 2, 3].map((start) => ({ outcome: { start, tail: start + 1, index: lastIndex + 1 } })),
    );
  });

  it("share one entry after the one that creates their log, and lend nobody the right to create it", () => {
    const leader = new Leader();
    leader.ask(create);
    leader.send(append());
    const { lastIndex = 0 } = leader.node.status() ?? {};
    const [plain, creating] = [appendTo("b"), appendTo("b", { creates: "typed" })];
    const answers = [plain, creating, creating, plain].map((command) =>
      leader.send({ kind: "command", command }),
    );
    leader.flush();
    expect(answers.map(([answer]) => answer)).toMatchObject([
      { outcome: { refusal: { reason: "log-not-found" } } },
      { outcome: { start: 0, index: lastIndex + 1, created: true } },
      { outcome: { start: 1, index: lastIndex + 2 } },
      { outcome: { start: 2, index: lastIndex + 2 } },
    ]);
  });

  it("are all refused if the log refuses one", () => {
    const leader = new Leader();
    leader.ask(create);
    leader.send({ kind: "command", command: { kind: "delete", name: "a" } });
    const answers = waiting.map((request) => leader.send(request));
    leader.flush();
    for (const [answer] of answers)
      expect(answer).toMatchObject({ outcome: { kind: "refused", refusal: { reason: "log-not-found" } } });
  });
});

it("a leader's entries leave before they are on its own disk, and it acknowledges them after", () => {
  const leader = new Leader({ voters: 3 });
  leader.send(create);
  leader.flush();
  leader.acknowledge();
  const before = leader.machine.database.written;
  const written: number[] = [];
  leader.machine.send = () => {
    written.push(leader.machine.database.written);
    return endedRpc;
  };
  const answers = leader.send(append());
  expect(written).toEqual([before]);
  expect(leader.machine.database.written).toBe(before + 1);
  leader.acknowledge();
  expect(answers).toEqual([]);
  leader.flush();
  expect(answers).toMatchObject([{ outcome: { kind: "appended" } }]);
});
