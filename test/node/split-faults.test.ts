import { beforeEach, describe, expect, test, vi } from "vitest";
import { toIndex } from "../../src/core/raft/types.ts";
import type { Request } from "../../src/protocol/transport/requests.ts";
import { answersOf } from "./fake-host.ts";
import type { Fleet } from "./fleet.ts";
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

beforeEach(() => void vi.spyOn(console, "error").mockReturnValue());

describe("a new node", () => {
  test("that has lost its storage is not initialized again by a late call, because it may have voted", () => {
    const fleet = filled();
    const host = fleet.host("main/1");
    const [ask, calls] = [host.ask.bind(host), new Map<number, Request>()];
    host.ask = (to, request, ...rest) => {
      calls.set(to.id, calls.get(to.id) ?? request);
      ask(to, request, ...rest);
    };
    splitWithout(fleet, ["main~8/3"]);
    expect(fleet.ask("main~8/1", batch(high, 3))).toMatchObject({ outcome: { start: 3 } });
    fleet.wipe("main~8/2");
    expect(fleet.ask("main~8/2", calls.get(2) as Request)).toMatchObject({ state: "abandoned" });
    fleet.pass(1_000);
    expect(isInitialized(fleet, "main~8/2")).toBe(false);
  });

  test("holds no more bytes until its initialization than a member would, and leaves room for other tenants", () => {
    const fleet = filled();
    splitWithout(fleet, newNodes);
    const send = (tenant: string, bytes: number) =>
      answersOf(fleet.node("main~8/1"), { ...doing(appendTo(high, { bytes })), tenant });
    const large = options.uncommittedBytesMax / 5;
    const answers = [send("a", large), send("a", large), send("a", large), send("b", 4)];
    expect(answers).toMatchObject([[], expect.anything(), [{ reason: "not-leader" }], []]);
    fleet.passes = () => true;
    fleet.until(() => answers.every(({ length }) => length > 0));
    expect(answers[3]).toMatchObject([{ outcome: { kind: "appended" } }]);
  });
});

test.each(["log = log + 64", `name = '${otherLow}'`])(
  "an old follower with `%s` gives a new node no wrong page",
  (change) => {
    const fleet = filled();
    splitWithout(fleet, newNodes);
    fleet.pass(100);
    fleet.damage("main/2", `UPDATE entries SET ${change} WHERE name = ?`, high);
    const pull = { kind: "pull", at: 0x8000, after: toIndex(1), bytesMax: 9_000 } as const;
    expect(fleet.ask("main/2", asking(pull, "local"))).toMatchObject({ kind: "failure" });
    expect(damageAt(fleet, "main/2")).toBeDefined();
    fleet.passes = () => true;
    fleet.until(() => stepOf(fleet) === undefined);
    for (const node of newNodes)
      expect(fleet.ask(node, described(high))).toMatchObject({ result: { tail: 3 } });
  },
);

test.each([
  ["all members answer", 0],
  ["only that follower answers at first", 3_000],
])("a record that a follower has lost unnoticed is missing at only one new follower if %s", (_, ms) => {
  const fleet = filled();
  const lastBatch = fleet.node("main/2").status()?.lastIndex ?? 0;
  fleet.ask("main/1", doing({ kind: "delete", name: low }));
  fleet.pass(15_000);
  fleet.damage("main/2", "DELETE FROM entries WHERE idx = ?", lastBatch);
  for (const node of newNodes) {
    const host = fleet.host(node);
    const [ask, until] = [host.ask.bind(host), host.now() + ms];
    host.ask = (to, request, timeoutMs, done) =>
      to.id === 2 || host.now() >= until ? ask(to, request, timeoutMs, done) : done(null);
  }
  split(fleet);
  const tails = newNodes.map((node) => fleet.ask(node, described(high)));
  expect(tails).toMatchObject([3, 2, 3].map((tail) => ({ result: { tail } })));
  expect(fleet.ask("main~8/1", batch(high, 3))).toMatchObject({ outcome: { start: 3 } });
});

test("a follower whose plan is hidden by a wrong column causes no new node to be abandoned", () => {
  const fleet = filled();
  splitWithout(fleet, newNodes);
  fleet.pass(100);
  const { database } = fleet.host("main/2");
  database.sql.exec("UPDATE entries SET name = 'other' WHERE name = '_shards'");
  database.markDurable(database.written);
  fleet.restart("main/2");
  fleet.passes = () => true;
  const until = fleet.host("main/1").now() + 4_000;
  for (const host of newNodes.map((node) => fleet.host(node))) {
    const ask = host.ask.bind(host);
    host.ask = (to, request, ms, done) =>
      to.id === 2 || host.now() >= until ? ask(to, request, ms, done) : done(null);
  }
  fleet.until(() => newNodes.every((node) => isInitialized(fleet, node)));
  expect(fleet.ask("main~8/1", described(high))).toMatchObject({ result: { tail: 3 } });
});

describe("if a member is replaced during the copy", () => {
  function copying(leader: number): Fleet {
    const fleet = filled();
    fleet.passes = (_, to) => to !== "main~8/3";
    fleet.ask("main/1", { kind: "split" });
    grow(fleet, "main/1", [4]);
    fleet.ask("main/1", { kind: "transfer", to: leader });
    fleet.until(() => fleet.node(`main/${leader}`).status()?.role === "leader");
    fleet.pass(100);
    fleet.ask(`main/${leader}`, { kind: "members", change: { add: [], remove: [1], expectedIndex: null } });
    fleet.pass(100);
    fleet.passes = () => true;
    fleet.until(() => stepOf(fleet, `main/${leader}`) === undefined);
    return fleet;
  }

  test("the copy of the leader leads first", () => {
    expect(copying(2).node("main~8/2").status()?.role).toBe("leader");
  });

  test("a leader that no new node copies cancels the split", () => {
    const fleet = copying(4);
    expect([stepOf(fleet, "main/4"), fleet.node("main/4").status()?.splitPoints]).toEqual([undefined, []]);
  });
});

test("a new node drops a pulled page with a row whose checksum is wrong", () => {
  const fleet = filled();
  const host = fleet.host("main~8/1");
  const ask = host.ask.bind(host);
  vi.spyOn(host, "ask").mockImplementationOnce((to, request, ms, done) =>
    ask(to, request, ms, (answer) => {
      if (answer?.kind !== "result" || answer.result.kind !== "pulled") throw new Error("no page");
      const entries = answer.result.entries.map((entry) => ({ ...entry, checksum: entry.checksum + 1 }));
      done({ ...answer, result: { ...answer.result, entries } });
    }),
  );
  split(fleet);
  expect(fleet.ask("main~8/1", described(high))).toMatchObject({ result: { tail: 3 } });
});

describe("a node that has a step damaged or hidden", () => {
  function splitOnce(): Fleet {
    const fleet = filled();
    split(fleet);
    fleet.pass(1_000);
    return fleet;
  }

  test.each([
    "UPDATE entries SET data = CAST(data || x'00' AS BLOB) WHERE key LIKE 'g#%:planned'",
    "UPDATE entries SET name = 'other' WHERE name = '_shards'",
    "UPDATE entries SET log = log + 64 WHERE name = '_shards'",
    "UPDATE entries SET log = log + 64 WHERE key LIKE 'g#%:cleared'",
    "UPDATE entries SET key = 'g#32768:cancelled' WHERE key LIKE 'g#%:cleared'",
    "UPDATE entries SET removes = 1 WHERE key LIKE 'g#%:split'",
    "DELETE FROM entries WHERE key LIKE 'g#%:released'",
  ])("takes no record of a moved log as the leader, and another one leads, after `%s`", (statement) => {
    const fleet = splitOnce();
    fleet.damage("main/1", statement);
    fleet.restart("main/1");
    expect(fleet.ask("main/1", batch(high, 3))).toMatchObject({ reason: "not-leader" });
    fleet.until(() => fleet.node("main/2").status()?.role === "leader");
    expect(fleet.ask("main/2", batch(high, 3))).toMatchObject({ reason: "moved", splitPoints });
    expect(fleet.ask("main/2", batch(low, 3))).toMatchObject({ outcome: { start: 3 } });
  });

  test.each(["log = log + 64", "name = 'other'"])(
    "writes no step after `%s` for the log of the steps",
    (change) => {
      const fleet = splitOnce();
      const { lastIndex } = fleet.node("main/1").status() ?? {};
      fleet.damage("main/1", `UPDATE entries SET ${change} WHERE name = '_shards'`);
      expect(fleet.ask("main/1", { kind: "split" })).toMatchObject({ kind: "failure" });
      expect(fleet.node("main/1").status()).toMatchObject({ lastIndex, damage: expect.any(String) });
    },
  );

  const hidden = "DELETE FROM entries WHERE key = 'g#32768:cleared'";

  test("gives no rows to a new node, which could not tell that a step is missing", () => {
    const fleet = splitOnce();
    fleet.passes = (_, to) => !to.startsWith("main~4");
    fleet.ask("main/1", { kind: "split" });
    fleet.pass(100);
    fleet.damage("main/2", hidden);
    const pull = { kind: "pull", at: 0x4000, after: toIndex(0), bytesMax: 1_000 } as const;
    expect(fleet.ask("main/2", asking(pull))).toMatchObject({ kind: "failure" });
  });

  test("gives no snapshot to an added member", () => {
    const fleet = splitOnce();
    fleet.damage("main/1", hidden);
    grow(fleet, "main/1", [4], "main/2");
    expect(damageAt(fleet, "main/1")).toBeDefined();
    expect(fleet.node("main/4").status()).toMatchObject({ splitPoints });
  });
});
