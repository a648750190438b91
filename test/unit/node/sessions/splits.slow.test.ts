import { beforeEach, describe, expect, test } from "vitest";
import { encodeRecords } from "../../../../src/log/records.ts";
import { slotOf } from "../../../../src/log/slot.ts";
import { createCommand } from "../../../../src/log/state.ts";
import { type Command, toSeq } from "../../../../src/log/types.ts";
import { ScriptedCluster } from "../../../simulation/scripted/cluster.ts";
import { ClientSocket } from "../../../support/node/sessions/client-socket.ts";
import { range } from "../../../support/range.ts";

const names = Array.from({ length: 40 }, (_, at) => `log-${at}`);
const [low = "", otherLow = ""] = names.filter((name) => slotOf(name) < 0x8000);
const [high = "", otherHigh = ""] = names.filter((name) => slotOf(name) >= 0x8000);

let cluster: ScriptedCluster;
beforeEach(() => {
  cluster = new ScriptedCluster({ options: { uncommittedBytesMax: 1_000_000 } });
  for (const name of [low, high]) run(createCommand(name));
});

const run = (command: Command, node = "main/1") => cluster.ask(node, { kind: "command", command });
const fork = (name: string, sourceName: string) =>
  run(createCommand(name, { fork: { sourceName, anchor: null, subOffset: 0, at: null } }));
const step = () => cluster.node("main/1").status()?.split?.step;
const plan = () => cluster.ask("main/1", { kind: "split" });

function split(): void {
  plan();
  cluster.until(() => step() === undefined);
}

const append = (log: string, id = 0) => ({ kind: "append", id, log, records: [{ data: `${id}` }] });
const numbered = (log: string, seq: number) => ({
  ...append(log, seq),
  producer: { id: "p", epoch: 0, seq },
});
const follow = (log: string, number = 0, from = 0) => ({ kind: "follow", reader: number, log, from });

describe.each(["main/1", "main/2"])("a session at %s from before a split", (node) => {
  test.each([
    ["with a producer", numbered],
    ["without one", append],
  ])("loses, doubles and reorders nothing of a pipeline %s", async (_, batch) => {
    const old = new ClientSocket(cluster, node);
    await old.request(follow(low, 0), follow(high, 1));
    // Calls take time, so that appends are in flight at each step of the split.
    cluster.network.latencyMs = 10;
    plan();
    let count = 0;
    for (; !old.outcomes.includes("moved"); count += 1) {
      for (const log of [low, high]) old.say(batch(log, count));
      await cluster.wait(5);
    }
    await cluster.waitUntil(() => old.outcomes.length === 2 + 2 * count && old.texts(0).length === count);
    const ofHigh = old.outcomes.slice(2).filter((_, at) => at % 2 === 1);
    const stored = ofHigh.indexOf("moved");
    expect(stored).toBeGreaterThan(0);
    expect(ofHigh).toEqual(range(0, count).map((at) => (at < stored ? "appended" : "moved")));
    const ends = old.wire.said.filter(({ kind }) => kind === "moved");
    expect(ends).toEqual([{ kind: "moved", reader: 1, next: old.texts(1).length }]);

    // A producer may also send again what is stored.
    const again = range(0, count).slice(batch === numbered ? 0 : stored);
    const next = new ClientSocket(cluster, "main~8/2");
    await next.request(follow(high, 1, ends[0].next), ...again.map((at) => batch(high, at)));
    await cluster.waitUntil(() => next.texts(1).length >= count - ends[0].next);
    const all = range(0, count).map(String);
    expect([old.texts(0), [...old.texts(1), ...next.texts(1)]]).toEqual([all, all]);
    expect(await next.request({ ...append(high), expected_seq: count })).toEqual(["appended"]);
    expect(old.wire.closed).toBeNull();
  });

  test("serves a fork where its source is, whatever its name", async () => {
    fork(otherHigh, low);
    fork(otherLow, high);
    const session = new ClientSocket(cluster, node);
    split();
    expect(await session.request(append(otherHigh))).toEqual(["appended"]);
    expect(await session.request(follow(otherHigh))).toEqual(["following"]);
    expect(await session.request(append(otherLow), follow(otherLow, 1))).toEqual(["moved", "moved"]);
  });

  test.each([
    ["log-not-found", []],
    ["log-gone", [otherLow]],
  ])(
    "says %s of a deleted fork only if an alias has led it: the name may have a new log",
    async (why, forks) => {
      fork(otherHigh, low);
      for (const name of forks) fork(name, otherHigh);
      const session = new ClientSocket(cluster, node);
      split();
      const slot = slotOf(low);
      cluster.ask("main/1", { kind: "command", command: { kind: "delete", name: otherHigh }, slot });
      expect(await session.request(append(otherHigh), follow(otherHigh))).toEqual(["moved", "moved"]);
      const led = new ClientSocket(cluster, node, { alias: { log: otherHigh, slot } });
      expect(await led.request(append(otherHigh), follow(otherHigh))).toEqual([why, why]);
    },
  );

  test("says that a log is missing only if its name has stayed", async () => {
    const session = new ClientSocket(cluster, node);
    split();
    run(createCommand(otherHigh), "main~8/1");
    expect(await session.request(append(otherHigh), follow(otherHigh))).toEqual(["moved", "moved"]);
    const missing = ["log-not-found", "log-not-found"];
    expect(await session.request(append(otherLow), follow(otherLow))).toEqual(missing);
  });
});

test("a session says `moved` before its own node has heard of the split", async () => {
  const session = new ClientSocket(cluster, "main/2");
  plan();
  cluster.until(() => step() === "bootstrapping");
  cluster.network.passes = (_, to) => to !== "main/2";
  cluster.until(() => cluster.node("main~8/1").replica !== null);
  run(createCommand(otherHigh), "main~8/1");
  // Only the leader's answer to this append gets through.
  cluster.node("main/2").receive = () => {};
  cluster.heal();
  expect(await session.request(append(otherHigh))).toEqual(["moved"]);
  expect(cluster.node("main/2").replica?.slots.until).toBe(0x1_0000);
});

test("a session stores no append behind one that got `moved`, although a fork has brought its name here", async () => {
  const session = new ClientSocket(cluster, "main/2");
  plan();
  cluster.until(() => step() === undefined);
  expect(await session.request(append(otherHigh, 0))).toEqual(["moved"]);
  const fork = createCommand(otherHigh, { fork: { sourceName: low, anchor: null, subOffset: 0, at: null } });
  expect(cluster.ask("main/1", { kind: "command", command: fork, slot: slotOf(low) })).toMatchObject({
    outcome: { kind: "created" },
  });
  expect(await session.request(append(otherHigh, 1), append(low))).toEqual(["moved", "appended"]);
  const next = new ClientSocket(cluster, "main/2");
  expect(await next.request(append(otherHigh, 0))).toEqual(["appended"]);
});

test("a session that an alias has led says that its log is missing only while the alias's slot is here", async () => {
  const stays = new ClientSocket(cluster, "main/2", { alias: { log: otherHigh, slot: slotOf(low) } });
  const leaves = new ClientSocket(cluster, "main/2", { alias: { log: otherLow, slot: slotOf(high) } });
  split();
  const missing = ["log-not-found", "log-not-found"];
  expect(await stays.request(append(otherHigh), follow(otherHigh))).toEqual(missing);
  expect(await leaves.request(append(otherLow), follow(otherLow))).toEqual(["moved", "moved"]);
});

test("a session in the new shard serves a fork whose name has stayed behind", async () => {
  fork(otherLow, high);
  split();
  const session = new ClientSocket(cluster, "main~8/3");
  expect(await session.request(append(otherLow), append(low))).toEqual(["appended", "moved"]);
});

test("a live reader that moves before its snapshot is sent finds the snapshot in the new shard", async () => {
  const old = new ClientSocket(cluster, "main/2");
  await old.request(append(high, 0), append(high, 1));
  const value = encodeRecords([{ format: "text", headers: [], value: new TextEncoder().encode("state") }]);
  run({ kind: "snapshot", name: high, before: toSeq(1), value });
  const fromSnapshot = { ...follow(high), from: "snapshot" };
  await old.request({ ...fromSnapshot, credit: 0 });
  split();
  old.say({ kind: "credit", reader: 0, bytes: 1_000 });
  await cluster.waitUntil(() => old.wire.said.at(-1).kind === "moved");
  expect(old.wire.said.slice(-2)).toMatchObject([{ kind: "following" }, { kind: "moved", next: 1 }]);

  const next = new ClientSocket(cluster, "main~8/2");
  await next.request(fromSnapshot);
  await cluster.waitUntil(() => next.texts(0).length > 0);
  const records = [{ seq: 1, data: "1" }];
  expect(next.wire.said.at(-1)).toMatchObject({ snapshot: { before: 1, data: "state" }, records });
});

describe("a socket that slept through a split", () => {
  /** The socket of a live reader of `high`, at a node that has lost its memory. */
  async function woken(kind: "session" | "events" | "watch"): Promise<ClientSocket> {
    const before = new ClientSocket(cluster, "main/3");
    await before.request(follow(high));
    before.hibernate();
    split();
    cluster.restart("main/3");
    return new ClientSocket(cluster, "main/3", { ...before.wire.saved, kind });
  }

  test("of a session ends the moved live reader, and stays open", async () => {
    const session = await woken("session");
    await cluster.waitUntil(() => session.wire.said.length > 0);
    expect(session.wire.said).toEqual([{ kind: "moved", reader: 0, next: 0 }]);
    expect(session.wire.saved?.readers).toEqual([]);
    expect(await session.request(follow(low))).toEqual(["following"]);
  });

  test.each([
    ["events", []],
    ["watch", ["moved"]],
  ] as const)("of the kind %s is closed", async (kind, last) => {
    const socket = await woken(kind);
    const sent: unknown[] = [];
    socket.wire.send = (message) => sent.push(message);
    await cluster.waitUntil(() => socket.wire.closed !== null);
    expect([sent, socket.wire.closed]).toEqual([last, { code: 1000, reason: "moved" }]);
  });
});
