import { beforeEach, describe, expect, test, vi } from "vitest";
import { toIndex } from "../../src/core/raft/types.ts";
import type { Request } from "../../src/protocol/transport/requests.ts";
import type { ScriptedCluster } from "../simulation/scripted/cluster.ts";
import {
  asking,
  batch,
  damageAt,
  described,
  doing,
  filled,
  grow,
  high,
  isInitialized,
  low,
  newNodes,
  options,
  otherLow,
  split,
  splitPoints,
  splitWithout,
  stepOf,
} from "./splitting.ts";
import { appendTo } from "./storage/fixture.ts";
import {
  atIndex,
  type Change,
  extraByte,
  lostEntry,
  type Which,
  withName,
  wrongLog,
  wrongName,
} from "./storage/stored.ts";

beforeEach(() => void vi.spyOn(console, "error").mockReturnValue());

describe("a new node", () => {
  test("that has lost its storage is not initialized again by a late call, because it may have voted", () => {
    const cluster = filled();
    const machine = cluster.machine("main/1");
    const [ask, calls] = [machine.ask.bind(machine), new Map<number, Request>()];
    machine.ask = (to, request, ...rest) => {
      calls.set(to.id, calls.get(to.id) ?? request);
      ask(to, request, ...rest);
    };
    splitWithout(cluster, ["main~8/3"]);
    expect(cluster.ask("main~8/1", batch(high, 3))).toMatchObject({ outcome: { start: 3 } });
    cluster.wipe("main~8/2");
    expect(cluster.ask("main~8/2", calls.get(2) as Request)).toMatchObject({ state: "abandoned" });
    cluster.pass(1_000);
    expect(isInitialized(cluster, "main~8/2")).toBe(false);
  });

  test("holds no more bytes until its initialization than a member would, and leaves room for other tenants", () => {
    const cluster = filled();
    splitWithout(cluster, newNodes);
    const send = (tenant: string, bytes: number) =>
      cluster.send("main~8/1", { ...doing(appendTo(high, { bytes })), tenant });
    const large = options.uncommittedBytesMax / 5;
    const answers = [send("a", large), send("a", large), send("a", large), send("b", 4)];
    expect(answers).toMatchObject([[], expect.anything(), [{ reason: "not-leader" }], []]);
    cluster.heal();
    cluster.until(() => answers.every(({ length }) => length > 0));
    expect(answers[3]).toMatchObject([{ outcome: { kind: "appended" } }]);
  });
});

test.each<[string, Change]>([
  ["incarnation", wrongLog],
  ["name", () => ({ name: otherLow })],
])("an old follower with a wrong %s of a log gives a new node no wrong page", (_, change) => {
  const cluster = filled();
  splitWithout(cluster, newNodes);
  cluster.pass(100);
  cluster.damageEntries("main/2", withName(high), change);
  const pull = { kind: "pull", at: 0x8000, after: toIndex(1), bytesMax: 9_000 } as const;
  expect(cluster.ask("main/2", asking(pull, "local"))).toMatchObject({ kind: "failure" });
  expect(damageAt(cluster, "main/2")).toBeDefined();
  cluster.heal();
  cluster.until(() => stepOf(cluster) === undefined);
  for (const node of newNodes)
    expect(cluster.ask(node, described(high))).toMatchObject({ result: { tail: 3 } });
});

test.each([
  ["all members answer", 0],
  ["only that follower answers at first", 3_000],
])("a record that a follower has lost unnoticed is missing at only one new follower if %s", (_, ms) => {
  const cluster = filled();
  const lastBatch = cluster.node("main/2").status()?.lastIndex ?? 0;
  cluster.ask("main/1", doing({ kind: "delete", name: low }));
  cluster.pass(15_000);
  cluster.damageEntries("main/2", atIndex(lastBatch), lostEntry);
  for (const node of newNodes) {
    const machine = cluster.machine(node);
    const [ask, until] = [machine.ask.bind(machine), machine.now() + ms];
    machine.ask = (to, request, timeoutMs, done) =>
      to.id === 2 || machine.now() >= until ? ask(to, request, timeoutMs, done) : done(null);
  }
  split(cluster);
  const tails = newNodes.map((node) => cluster.ask(node, described(high)));
  expect(tails).toMatchObject([3, 2, 3].map((tail) => ({ result: { tail } })));
  expect(cluster.ask("main~8/1", batch(high, 3))).toMatchObject({ outcome: { start: 3 } });
});

test("a follower whose plan is hidden by a wrong column causes no new node to be abandoned", () => {
  const cluster = filled();
  splitWithout(cluster, newNodes);
  cluster.pass(100);
  cluster.damageEntries("main/2", withName("_shards"), wrongName);
  cluster.restart("main/2");
  cluster.heal();
  const until = cluster.now + 4_000;
  for (const machine of newNodes.map((node) => cluster.machine(node))) {
    const ask = machine.ask.bind(machine);
    machine.ask = (to, request, ms, done) =>
      to.id === 2 || machine.now() >= until ? ask(to, request, ms, done) : done(null);
  }
  cluster.until(() => newNodes.every((node) => isInitialized(cluster, node)));
  expect(cluster.ask("main~8/1", described(high))).toMatchObject({ result: { tail: 3 } });
});

describe("if a member is replaced during the copy", () => {
  function copying(leader: number): ScriptedCluster {
    const cluster = filled();
    cluster.network.passes = (_, to) => to !== "main~8/3";
    cluster.ask("main/1", { kind: "split" });
    grow(cluster, "main/1", [4]);
    cluster.ask("main/1", { kind: "transfer", to: leader });
    cluster.until(() => cluster.node(`main/${leader}`).status()?.role === "leader");
    cluster.pass(100);
    cluster.ask(`main/${leader}`, { kind: "members", change: { add: [], remove: [1], expectedIndex: null } });
    cluster.pass(100);
    cluster.heal();
    cluster.until(() => stepOf(cluster, `main/${leader}`) === undefined);
    return cluster;
  }

  test("the copy of the leader leads first", () => {
    expect(copying(2).node("main~8/2").status()?.role).toBe("leader");
  });

  test("a leader that no new node copies cancels the split", () => {
    const cluster = copying(4);
    expect([stepOf(cluster, "main/4"), cluster.node("main/4").status()?.splitPoints]).toEqual([
      undefined,
      [],
    ]);
  });
});

test("a new node drops a pulled page with a row whose checksum is wrong", () => {
  const cluster = filled();
  const machine = cluster.machine("main~8/1");
  const ask = machine.ask.bind(machine);
  vi.spyOn(machine, "ask").mockImplementationOnce((to, request, ms, done) =>
    ask(to, request, ms, (answer) => {
      if (answer?.kind !== "result" || answer.result.kind !== "pulled") throw new Error("no page");
      const entries = answer.result.entries.map((entry) => ({ ...entry, checksum: entry.checksum + 1 }));
      done({ ...answer, result: { ...answer.result, entries } });
    }),
  );
  split(cluster);
  expect(cluster.ask("main~8/1", described(high))).toMatchObject({ result: { tail: 3 } });
});

describe("a node that has a step damaged or hidden", () => {
  function splitOnce(): ScriptedCluster {
    const cluster = filled();
    split(cluster);
    cluster.pass(1_000);
    return cluster;
  }

  const ofStep =
    (step: string): Which =>
    ({ key }) =>
      new RegExp(`^g#.*:${step}$`).test(key ?? "");

  test.each<[string, Which, Change]>([
    ["wrong data in a step", ofStep("planned"), extraByte],
    ["a wrong name of the steps' log", withName("_shards"), wrongName],
    ["a wrong incarnation of the steps' log", withName("_shards"), wrongLog],
    ["a step in a wrong log", ofStep("cleared"), wrongLog],
    ["a wrong key of a step", ofStep("cleared"), () => ({ key: "g#32768:cancelled" })],
    ["a step turned into a removal", ofStep("split"), () => ({ removes: 1 })],
    ["a lost step", ofStep("released"), lostEntry],
  ])("takes no record of a moved log as the leader, and another one leads, after %s", (_, which, change) => {
    const cluster = splitOnce();
    cluster.damageEntries("main/1", which, change);
    cluster.restart("main/1");
    expect(cluster.ask("main/1", batch(high, 3))).toMatchObject({ reason: "not-leader" });
    cluster.until(() => cluster.node("main/2").status()?.role === "leader");
    expect(cluster.ask("main/2", batch(high, 3))).toMatchObject({ reason: "moved", splitPoints });
    expect(cluster.ask("main/2", batch(low, 3))).toMatchObject({ outcome: { start: 3 } });
  });

  test.each([
    ["incarnation", wrongLog],
    ["name", wrongName],
  ])("writes no step if the log of the steps has a wrong %s", (_, change) => {
    const cluster = splitOnce();
    const { lastIndex } = cluster.node("main/1").status() ?? {};
    cluster.damageEntries("main/1", withName("_shards"), change);
    expect(cluster.ask("main/1", { kind: "split" })).toMatchObject({ kind: "failure" });
    expect(cluster.node("main/1").status()).toMatchObject({ lastIndex, damage: expect.any(String) });
  });

  const hidden: Which = ({ key }) => key === "g#32768:cleared";

  test("gives no rows to a new node, which could not tell that a step is missing", () => {
    const cluster = splitOnce();
    cluster.network.passes = (_, to) => !to.startsWith("main~4");
    cluster.ask("main/1", { kind: "split" });
    cluster.pass(100);
    cluster.damageEntries("main/2", hidden, lostEntry);
    const pull = { kind: "pull", at: 0x4000, after: toIndex(0), bytesMax: 1_000 } as const;
    expect(cluster.ask("main/2", asking(pull))).toMatchObject({ kind: "failure" });
  });

  test("gives no snapshot to an added member", () => {
    const cluster = splitOnce();
    cluster.damageEntries("main/1", hidden, lostEntry);
    grow(cluster, "main/1", [4], "main/2");
    expect(damageAt(cluster, "main/1")).toBeDefined();
    expect(cluster.node("main/4").status()).toMatchObject({ splitPoints });
  });
});
