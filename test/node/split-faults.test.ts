import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { splitsIn } from "../../src/log/splits.ts";
import { createCommand } from "../../src/log/state.ts";
import { toIndex } from "../../src/raft/types.ts";
import type { Pulled, Request } from "../../src/transport/protocol.ts";
import { appendTo } from "../storage/fixture.ts";
import { answersOf } from "./fake-host.ts";
import type { Fleet } from "./fleet.ts";
import {
  asking,
  batch,
  cuts,
  damage,
  described,
  doing,
  filled,
  grow,
  high,
  isBorn,
  low,
  newNodes,
  options,
  otherLow,
  split,
  splitWithout,
  stepOf,
} from "./splitting.ts";

describe("a new node", () => {
  test("that has lost its storage is not born again by a late call, because it may have voted", () => {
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
    expect(fleet.ask("main~8/2", calls.get(2) as Request)).toMatchObject({ state: "given-up" });
    fleet.pass(1_000);
    expect(isBorn(fleet, "main~8/2")).toBe(false);
  });

  test("holds no more bytes until its birth than a member would, and leaves room for other tenants", () => {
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

test.each([
  ["log", "log = log + 64"],
  ["name", `name = '${otherLow}'`],
])("a wrong column `%s` at an old follower makes no new node miss a record", (_, change) => {
  const fleet = filled();
  const { database } = fleet.host("main/2");
  database.sql.exec(`UPDATE entries SET ${change} WHERE name = ?`, high);
  database.markDurable(database.written);
  fleet.restart("main/2");
  split(fleet);
  for (const node of newNodes)
    expect(fleet.ask(node, described(high))).toMatchObject({ result: { tail: 3 } });
});

test.each([
  ["all members answer", 0],
  ["only that follower answers at first", 3_000],
])("a record that a follower has compacted by mistake is missing at only one new follower if %s", (_, ms) => {
  const fleet = filled();
  const lastBatch = "idx = (SELECT max(idx) FROM entries)";
  const wrong = `UPDATE entries SET log = (SELECT log FROM entries WHERE name = ?) WHERE ${lastBatch}`;
  fleet.host("main/2").database.sql.exec(wrong, low);
  fleet.ask("main/1", doing({ kind: "delete", name: low }));
  fleet.pass(15_000);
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

test("a follower whose plan is hidden by a wrong column makes no new node give up", () => {
  const fleet = filled();
  splitWithout(fleet, newNodes);
  fleet.pass(100);
  const { database } = fleet.host("main/2");
  database.sql.exec("UPDATE entries SET name = 'other' WHERE name = '_groups'");
  database.markDurable(database.written);
  fleet.restart("main/2");
  fleet.passes = () => true;
  const until = fleet.host("main/1").now() + 4_000;
  for (const host of newNodes.map((node) => fleet.host(node))) {
    const ask = host.ask.bind(host);
    host.ask = (to, request, ms, done) =>
      to.id === 2 || host.now() >= until ? ask(to, request, ms, done) : done(null);
  }
  fleet.until(() => newNodes.every((node) => isBorn(fleet, node)));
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
    expect([stepOf(fleet, "main/4"), fleet.node("main/4").status()?.cuts]).toEqual([undefined, []]);
  });
});

test.each<[string, (page: Pulled) => Partial<Pulled>]>([
  ["a wrong end", ({ upTo }) => ({ upTo: toIndex(upTo + 64) })],
  ["no rows", () => ({ entries: [] })],
])("a new node drops a pulled page that arrives with %s", (_, change) => {
  const fleet = filled();
  const host = fleet.host("main~8/1");
  const ask = host.ask.bind(host);
  vi.spyOn(host, "ask").mockImplementationOnce((to, request, ms, done) =>
    ask(to, request, ms, (answer) => {
      if (answer?.kind !== "result" || answer.result.kind !== "pulled") throw new Error("no page");
      done({ ...answer, result: { ...answer.result, ...change(answer.result) } });
    }),
  );
  split(fleet);
  expect(fleet.ask("main~8/1", described(high))).toMatchObject({ result: { tail: 3 } });
});

test("a split reads only so many large states for a page, and the new group clears the rows that it gets too many", () => {
  const fleet = filled({ ...options, appendBytesMax: 2_000_000, uncommittedBytesMax: 2_000_000 });
  const names = Array.from({ length: 10 }, (_, at) => `${low}~${at}`);
  const { count, records } = appendTo(low, { bytes: 1_000_000 });
  for (const name of names) fleet.ask("main/1", doing(createCommand(name, { batch: { count, records } })));
  for (const name of names) fleet.ask("main/1", doing(appendTo(name)));
  const appendsAt = (node: string) =>
    fleet.host(node).database.sql.exec("SELECT count(*) AS n FROM entries WHERE kind = 'append'").one().n;
  fleet.ask("main/1", { kind: "split" });
  fleet.until(() => isBorn(fleet, "main~8/2"));
  expect(appendsAt("main~8/2")).toBe(4);
  fleet.pass(5_000);
  expect(newNodes.map(appendsAt)).toEqual([3, 3, 3]);
});

describe("a node with a damaged row of a step", () => {
  beforeEach(() => void vi.spyOn(console, "error").mockImplementation(() => {}));
  afterEach(() => void vi.restoreAllMocks());

  test("serves no log, but counts for the majority, and is repaired by a peer", () => {
    const fleet = filled();
    split(fleet);
    fleet.pass(1_000);
    damage(fleet, "main/2", "split");
    const { forward } = fleet.host("main/2");
    fleet.host("main/2").forward = (...[to, request, ms, answer]) =>
      request.kind === "query" ? answer(null) : forward.call(fleet.host("main/2"), to, request, ms, answer);
    fleet.passes = (from, to) => from !== "main/3" && to !== "main/3";
    expect(fleet.ask("main/1", batch(low, 3))).toMatchObject({ outcome: { start: 3 } });
    for (const request of [described(low), described(high)])
      expect(fleet.ask("main/2", request)).toMatchObject({ reason: "unreadable" });
    fleet.host("main/2").forward = forward;
    fleet.pass(10_000);
    fleet.ask("main/1", batch(low, 4));
    fleet.until(() => fleet.node("main/2").measures?.repairedRows === 1);
    expect(fleet.ask("main/2", described(high))).toMatchObject({ reason: "moved", cuts });
  });

  test("takes no record of a moved log as the leader, and serves again once it is repaired", () => {
    const fleet = filled();
    split(fleet);
    fleet.pass(1_000);
    damage(fleet, "main/1", "planned");
    expect(fleet.ask("main/1", batch(high, 3))).toMatchObject({ reason: "unreadable" });
    fleet.until(() => fleet.node("main/1").measures?.repairedRows === 1);
    expect(fleet.ask("main/1", batch(high, 3))).toMatchObject({ reason: "moved", cuts });
    expect(fleet.ask("main/1", batch(low, 3))).toMatchObject({ outcome: { start: 3 } });
  });

  test.each([
    "UPDATE entries SET name = 'other' WHERE name = '_groups'",
    "UPDATE entries SET log = log + 64 WHERE name = '_groups'",
    "UPDATE entries SET log = log + 64 WHERE key LIKE 'g#%:cleared'",
    "UPDATE entries SET key = 'g#32768:cancelled' WHERE key LIKE 'g#%:cleared'",
    "UPDATE entries SET removes = 1 WHERE key LIKE 'g#%:split'",
    "DELETE FROM entries WHERE key LIKE 'g#%:released'",
  ])("claims no slot and plans no split as the leader, and can hand over, after `%s`", (statement) => {
    const fleet = filled();
    split(fleet);
    fleet.pass(1_000);
    const { database } = fleet.host("main/1");
    database.sql.exec(statement);
    database.markDurable(database.written);
    fleet.restart("main/1");
    expect(fleet.node("main/1").replica?.slots).toEqual({ from: 0, until: 0 });
    expect(fleet.node("main/1").measures?.damagedRows).toBe(1);
    expect(fleet.ask("main/1", batch(high, 3))).toMatchObject({ reason: "unreadable" });
    expect(fleet.ask("main/1", { kind: "split" })).not.toMatchObject({ kind: "split" });
    fleet.ask("main/1", { kind: "transfer", to: 2 });
    fleet.until(() => fleet.node("main/2").status()?.role === "leader");
    expect(fleet.ask("main/2", batch(high, 3))).toMatchObject({ reason: "moved", cuts });
    expect(fleet.ask("main/2", batch(low, 3))).toMatchObject({ outcome: { start: 3 } });
  });

  test.each(["log = log + 64", "name = 'other'"])(
    "writes no step after `%s` for the log of the steps, while it leads",
    (change) => {
      const fleet = filled();
      split(fleet);
      fleet.pass(1_000);
      fleet.host("main/1").database.sql.exec(`UPDATE entries SET ${change} WHERE name = '_groups'`);
      expect(fleet.ask("main/1", { kind: "split" })).toMatchObject({ kind: "failure" });
      fleet.pass(1_000);
      expect(splitsIn(fleet.host("main/2").storage.steps())).toMatchObject([{ at: 0x8000 }]);
    },
  );

  test("gives no rows to a new node or an added member, because they could not tell that a step is missing", () => {
    const fleet = filled();
    split(fleet);
    fleet.pass(1_000);
    fleet.passes = (_, to) => !to.startsWith("main~4");
    fleet.ask("main/1", { kind: "split" });
    fleet.pass(100);
    for (const node of ["main/1", "main/2"])
      fleet.host(node).database.sql.exec("DELETE FROM entries WHERE key = 'g#32768:cleared'");
    const pull = { kind: "pull", at: 0x4000, after: toIndex(0), bytesMax: 1_000 } as const;
    expect(fleet.ask("main/2", asking(pull))).toMatchObject({ reason: "unreadable" });
    expect(() => grow(fleet, "main/1", [4])).toThrow();
    expect(fleet.node("main/4").status()?.lastIndex).toBe(0);
  });

  test("gives a peer the copy of another step, so that the two repair each other", () => {
    const fleet = filled();
    split(fleet);
    fleet.pass(1_000);
    fleet.wipe("main/3");
    damage(fleet, "main/1", "released");
    damage(fleet, "main/2", "cleared");
    fleet.ask("main/1", described(low));
    fleet.until(() => ["main/1", "main/2"].every((node) => fleet.node(node).measures?.repairedRows === 1));
    expect(fleet.ask("main/2", described(low))).toMatchObject({ result: { tail: 3 } });
  });

  test("sets no alarm in the past if it has no peer that could repair it", () => {
    const fleet = filled();
    split(fleet);
    fleet.ask("main/1", { kind: "members", change: { add: [], remove: [2, 3], expectedIndex: null } });
    fleet.pass(3_000);
    damage(fleet, "main/1", "planned");
    expect(fleet.ask("main/1", batch(low, 3))).toMatchObject({ reason: "unreadable" });
    fleet.pass(3_000);
    const host = fleet.host("main/1");
    expect(host.alarmAt).toBeGreaterThan(host.now());
  });
});
