import { describe, expect, it, vi } from "vitest";
import { createCommand, defaultSettings } from "../../../../src/log/state.ts";
import { MapReads } from "../../../../src/log/state-machine/reads.ts";
import {
  appending,
  deployed,
  HandlerApp,
  minuteMs,
  nameIn,
} from "../../../support/handlers/leader/handler-app.ts";
import { doing, newNodes } from "../../../support/node/splitting.ts";
import { range } from "../../../support/range.ts";

const source = nameIn("main", "in/");
const near = nameIn("main", "in/target-");
const far = nameIn("main~8", "in/target-");
const weekMs = 7 * 86_400_000;

/** A record `[target, delay]` sets a timer. The handler gets its record too, which shows when it fired. */
function deploy(app: HandlerApp): Promise<HandlerApp> {
  return app.deploy(
    {},
    ({ json }, { emit }) => Array.isArray(json) && emit(json[0], { json: json[1] }, { delay: json[1] }),
    null,
  );
}

async function twoShards(discovery = deployed.discovery): Promise<HandlerApp> {
  const app = await deploy(new HandlerApp({ options: { discovery } }));
  app.split();
  await app.untilIdle();
  return app;
}

describe.each([
  ["the same shard", near],
  ["another shard", far],
])("a timer for %s", (_, target) => {
  it.each<[string, (app: HandlerApp) => void, number]>([
    ["all nodes were evicted", (app) => app.restart(), 1_000],
    ["the leader is lost", (app) => app.down.add("main/1"), 6_000],
    ["the clocks were set back", (app) => app.cluster.jumpClocks(-30_000), 1_000],
  ])("fires once and on time without a request, if %s", async (_, fault, lateMs) => {
    const app = await twoShards();
    const dueAt = app.now + minuteMs;
    app.append(source, [target, minuteMs]);
    await app.pass(10_000);
    expect(app.status()).toMatchObject({ timers: 1, lag: 0, waitingSince: null });
    fault(app);
    await app.pass(2 * minuteMs);
    expect(app.calls[1]?.at).toBeGreaterThanOrEqual(dueAt);
    expect(app.calls[1]?.at).toBeLessThan(dueAt + lateMs);
    expect([app.read(target), app.status()?.timers]).toEqual([[minuteMs], 0]);
  });

  it("is not lost if a later one overtakes it, and outlives its source", async () => {
    const app = await twoShards();
    for (const delay of [20_000, 5_000]) app.append(source, [target, delay]);
    await app.pass(100);
    app.do({ kind: "delete", name: source });
    await app.untilIdle();
    expect(app.read(target)).toEqual([5_000, 20_000]);
  });

  it("does not wait for another tenant's burst", async () => {
    const app = await twoShards();
    const burst = range(0, 600).map((at) => minuteMs + at);
    app.append(source, ...burst.map((delay) => [target, delay]));
    app.append(nameIn("main", "in/other-"), [target, 2 * minuteMs]);
    await app.pass(10_000);
    app.cluster.jumpClocks(3 * minuteMs);
    await app.untilIdle(3 * minuteMs);
    const fired = app.read(target);
    expect(fired.indexOf(2 * minuteMs)).toBeLessThan(300);
    expect(fired.toSorted()).toEqual([...burst, 2 * minuteMs].sort());
  });

  it("becomes a dead letter if its target refuses it", async () => {
    const app = await twoShards();
    app.do(createCommand(target, { closed: true }));
    app.append(source, [target, 5_000]);
    await app.untilIdle();
    expect(app.letters()).toMatchObject([{ log: source, output: { log: target } }]);
  });
});

it("timers for a shard that is down hold up no other, and fire once although answers are lost", async () => {
  const app = await twoShards({ ...deployed.discovery, timersMax: 100 });
  for (const node of newNodes) app.down.add(node);
  app.append(source, ...range(1, 151).map((delay) => [far, delay]), [near, 1_000]);
  await app.pass(2_000);
  expect(app.read(near)).toEqual([1_000]);
  app.down.clear();
  app.losesAnswers = true;
  await app.pass(15_000);
  app.losesAnswers = false;
  await app.untilIdle();
  expect(app.read(far).toSorted()).toEqual(range(1, 151).sort());
});

it("a timer is not doubled if its answer is lost, clocks jump by days, and its letter is retried", async () => {
  const app = await twoShards();
  app.losesAnswers = true;
  app.append(source, [far, 1_000]);
  await app.pass(2_000);
  app.cluster.jumpClocks(0.9 * weekMs);
  await app.untilIdle();
  expect(app.letters()).toHaveLength(1);
  app.losesAnswers = false;
  app.redrive();
  await app.untilIdle();
  expect([app.read(far), app.letters(), app.status()?.timers]).toEqual([[1_000], [], 0]);
});

it("a split takes along a log's timers", async () => {
  const app = await deploy(new HandlerApp());
  for (const log of [near, far]) app.append(log, [log, minuteMs]);
  await app.pass(100);
  app.split();
  await app.pass(10_000);
  expect([app.status()?.timers, app.status("main~8")?.timers]).toEqual([1, 1]);
  await app.untilIdle(2 * minuteMs);
  expect([app.read(near).length, app.read(far).length]).toEqual([2, 2]);
});

it("a timer for its own log ends with that log", async () => {
  const app = await deploy(new HandlerApp());
  app.append(source, [source, 5_000]);
  await app.pass(100);
  app.do({ kind: "delete", name: source });
  app.do(createCommand(source));
  await app.untilIdle();
  expect([app.read(source), app.letters(), app.keys("timer ")]).toEqual([[], [], []]);
});

describe("a log with a time to live", () => {
  async function expiring(...timers: readonly (readonly [string, number])[]): Promise<HandlerApp> {
    const app = await deploy(new HandlerApp());
    app.do(createCommand(source, { settings: { ...defaultSettings, ttlS: 3 } }));
    app.append(source, ...timers);
    await app.pass(500);
    return app;
  }

  it.each([3_400, 6_000, minuteMs])("leaves a dead letter for its own timer of %i ms", async (delay) => {
    const app = await expiring([near, 3_350], [source, delay]);
    await app.untilIdle(5 * minuteMs);
    const error = expect.stringContaining("expired before its timer");
    expect(app.letters()).toMatchObject([{ log: source, seq: 1, error }]);
    expect([app.read(near), app.status()?.timers]).toEqual([[3_350], 0]);
  });

  it("leaves one if it has too many timers to check", async () => {
    const app = await expiring(...range(5_000, 5_250).map((ms) => [near, ms] as const), [source, minuteMs]);
    await app.untilIdle(5 * minuteMs);
    expect(app.letters()).toMatchObject([{ error: expect.stringContaining("expired") }]);
  });

  it("passes no timer on to a new log of its name, even if the letter is retried", async () => {
    const app = await expiring([source, 6_000]);
    await app.pass(3_000);
    app.do(createCommand(source));
    app.redrive();
    await app.untilIdle(5 * minuteMs);
    expect([app.read(source), app.letters().length]).toEqual([[], 1]);
  });

  it("leaves no letter if it is deleted first, or if its timers are for other logs", async () => {
    const deleted = await expiring([source, 6_000]);
    deleted.do({ kind: "delete", name: source });
    for (const app of [deleted, await expiring([near, minuteMs])]) {
      await app.untilIdle(5 * minuteMs);
      expect(app.letters()).toEqual([]);
    }
  });
});

/** A full node compacts its log, which makes room again. So this takes several rounds. */
async function fillStorage(app: HandlerApp): Promise<void> {
  const fill = (bytes: number) => app.ask(doing(appending("filler", ["x".repeat(bytes)]))).kind === "outcome";
  do {
    for (const bytes of [200_000, 5_000]) while (fill(bytes));
    await app.pass(1_000);
  } while (fill(5_000));
}

it.each<[string, (app: HandlerApp) => unknown, number]>([
  ["the leader stays", () => {}, 1_000],
  ["all nodes are evicted", (app) => app.untilAsleep().then(() => app.restart()), 1_000],
  ["the leader is lost", (app) => app.down.add(app.leader()), 1_000],
  ["more logs wait than the leader remembers", () => {}, 2],
])("a log's own timers keep their order after the storage was full, if %s", async (_, fault, timersMax) => {
  const options = { storageBytesMax: 2_000_000, discovery: { ...deployed.discovery, timersMax } };
  const app = await deploy(new HandlerApp({ options }));
  const logs = range(0, 4).map((at) => `in/${at}`);
  const delays = [10, 11, 12, 13, 301, 303, 306, 310].map((seconds) => seconds * 1_000);
  for (const log of logs) app.append(log, ...delays.map((delay) => [log, delay]));
  await app.pass(1_000);
  await fillStorage(app);
  await app.pass(235_000);
  const fired = () => logs.map((log) => app.read(log).slice(delays.length));
  expect(fired().flat()).toEqual([]);
  expect(app.status()?.overdueTimer).toMatchObject({ log: "in/0" });
  await fault(app);
  await app.pass(minuteMs);
  app.do({ kind: "delete", name: "filler" });
  await app.pass(3 * minuteMs);
  expect(fired()).toEqual(logs.map(() => delays));
});

it("a full shard reads its waiting timers ever more rarely, although new ones come due", async () => {
  const app = await deploy(new HandlerApp({ nodes: 1, options: { storageBytesMax: 2_000_000 } }));
  for (const at of range(0, 150)) app.append(`in/${at}`, [`in/${at}`, 20_000 + 4_000 * at]);
  await app.pass(1_000);
  await fillStorage(app);
  const read = vi.spyOn(MapReads.prototype, "metadata");
  await app.pass(10 * minuteMs);
  const reads = read.mock.calls.filter(([, key]) => key.startsWith("timer ")).length;
  read.mockRestore();
  expect(app.status()?.timers).toBe(150);
  expect(reads).toBeGreaterThan(150);
  expect(reads).toBeLessThan(150 * 20);
});

it("timers that are due next week wake no node until then", async () => {
  const app = await deploy(new HandlerApp());
  const dueAt = app.now + weekMs;
  app.append(source, ...range(0, 300).map((at) => [near, weekMs + at]));
  await app.pass(10_000);
  for (const { alarm } of app.cluster.machines) expect(alarm.at).toBeGreaterThanOrEqual(dueAt);
});

describe("firing early", () => {
  function fire(app: HandlerApp, selection: { log: string | null; dueBy: number; setBy: number }): void {
    let after: string | null = null;
    do {
      const answer = app.operate({ kind: "fire", ...selection, after });
      after =
        answer.kind === "handler" && answer.result && "next" in answer.result ? answer.result.next : null;
    } while (after !== null);
  }

  it.each([null, source])("keeps the order, and leaves later timers (log: %s)", async (log) => {
    const app = await deploy(new HandlerApp({ nodes: 1 }));
    const delays = range(1, 221).map((minutes) => minutes * minuteMs);
    app.append(source, ...[weekMs, ...delays.toReversed()].map((delay) => ["out", delay]));
    await app.pass(10_000);
    fire(app, { log, dueBy: app.now + weekMs / 2, setBy: app.entries });
    expect(app.ask({ kind: "idle", waitMs: 1_000 })).toMatchObject({ state: "idle" });
    expect(app.read()).toEqual(delays);
    const left = app.operate({ kind: "timers", log, after: null, limit: 9 });
    expect(left).toMatchObject({ result: { timers: [{ log: source, output: { seq: 0 } }], next: null } });
  });

  it("fires no timer that was set later, if the request comes again", async () => {
    const app = await new HandlerApp().deploy({}, (_, { emit }) =>
      emit(source, { json: 0 }, { delay: "1h" }),
    );
    app.append(source, 0);
    await app.pass(100);
    const selection = { log: null, dueBy: app.now + weekMs, setBy: app.entries };
    for (const _ of range(0, 2)) {
      fire(app, selection);
      await app.pass(100);
    }
    expect([app.seqs, app.status()?.timers]).toEqual([[0, 1], 1]);
  });
});

it("reports an overdue timer behind punctual ones, even after an eviction, until it fires", async () => {
  const app = await twoShards();
  for (const id of [1, 2, 3]) app.down.add(`main~8/${id}`);
  app.append(source, [far, 1_000]);
  await app.pass(15_000);
  expect(app.status()?.overdueTimer).toBeNull();
  // By now, the attempts are minutes apart.
  await app.pass(30 * minuteMs);
  app.append(source, ...range(0, 10).map((nth) => [near, 20_000 + nth]));
  await app.pass(5_000);
  await app.untilAsleep();
  app.restart();
  expect(app.status()).toMatchObject({ timers: 11, overdueTimer: { log: source, target: far } });
  app.down.clear();
  await app.pass(10 * minuteMs);
  expect(app.status()).toMatchObject({ timers: 0, overdueTimer: null });
});
