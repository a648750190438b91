import { describe, expect, it, vi } from "vitest";
import { NonRetryableError } from "../../../../src/handlers/runner/errors.ts";
import { createCommand } from "../../../../src/log/state.ts";
import { eagerStore } from "../../../simulation/scripted/world.ts";
import {
  appending,
  deployed,
  HandlerApp,
  minuteMs,
  Service,
} from "../../../support/handlers/leader/handler-app.ts";
import { range } from "../../../support/range.ts";

/** Much other work, so that the Raft log is compacted. Then a new leader is evicted. */
async function moveOn(app: HandlerApp): Promise<void> {
  await app.pass(5_000);
  app.ask({ kind: "commands", commands: range(0, 600).map((at) => createCommand(`other/${at}`)) });
  await app.pass(5_000);
  app.ask({ kind: "transfer", to: 2 });
  await app.pass(5_000);
  expect(app.leader()).toBe("main/2");
  app.restart();
}

it.each(["stopped", "paused"])("hundreds of %s logs lose nothing in a failover", async (state) => {
  const service = new Service();
  const app = new HandlerApp({ options: { store: eagerStore } });
  await app.deploy({ onFailure: "stop", maxRetries: 0 }, service.failing());
  if (state === "paused") app.operate({ kind: "pause", at: app.now });
  app.fill(range(0, 550));
  await moveOn(app);
  await app.untilIdle();
  service.isDown = false;
  app.operate({ kind: "resume", at: app.now });
  await app.untilIdle();
  expect(app.read().toSorted()).toEqual(range(0, 550).sort());
});

const smallQueue = {
  discovery: { ...deployed.discovery, keysMax: 10, queuedMax: 40, loadedMax: 20 },
};

it("more logs than the queue holds lose nothing, and let the shard sleep during a pause", async () => {
  const count = 300;
  const app = await new HandlerApp({ nodes: 1, options: smallQueue }).deploy(
    { maxConcurrency: 32 },
    () => {},
    null,
  );
  app.operate({ kind: "pause", at: app.now });
  for (let first = 0; first < count; first += 100) app.fill(range(first, first + 100));
  await app.untilIdle();
  expect(app.status()?.isComplete).toBe(false);
  app.restart();
  app.operate({ kind: "resume", at: app.now });
  await app.untilIdle(5 * minuteMs);
  expect(app.calls.length).toBe(count);
  expect(new Set(app.calls.map(({ log }) => log)).size).toBe(count);
});

it("cursors without work leave room in memory for one that is due", async () => {
  const service = new Service();
  const app = new HandlerApp({ nodes: 1, options: smallQueue });
  await app.deploy({ maxRetries: 0, onFailure: "stop" }, service.failing());
  app.append("in/stopped", 1);
  await app.pass(minuteMs);
  for (const at of range(0, 30)) app.do(createCommand(`in/empty-${at}`));
  service.isDown = false;
  app.operate({ kind: "resume", at: app.now });
  await app.pass(minuteMs);
  expect(app.read()).toEqual([1]);
});

it("more failing logs than the queue holds don't hold up a healthy one, and are all retried", async () => {
  let isDown = true;
  const app = await new HandlerApp({ options: smallQueue }).deploy({}, ({ json }) => {
    if (isDown && json !== "good") throw new Error("down");
  });
  app.fill(range(0, 100));
  await app.pass(5_000);
  app.append("in/healthy", "good");
  await app.pass(1_000);
  expect(app.read()).toEqual(["good"]);
  isDown = false;
  await app.untilIdle(5 * minuteMs);
  expect(app.read().slice(1).toSorted()).toEqual(range(0, 100).sort());
});

it("a backlog of healthy logs shares invocations and entries, and leaves nothing pending", async () => {
  const app = await new HandlerApp({ nodes: 1 }).deploy();
  app.operate({ kind: "pause", at: app.now });
  app.fill(range(0, 1_000));
  const before = app.entries;
  app.operate({ kind: "resume", at: app.now });
  await app.untilIdle();
  expect(app.read()).toEqual(range(0, 1_000));
  expect(app.invocations.length).toBeLessThan(15);
  expect(app.entries - before).toBeLessThan(40);
  expect(app.keys("pending ")).toEqual([]);
});

it("logs that fail for ten minutes are stored once, and counted without reading them", async () => {
  const app = await new HandlerApp({ nodes: 1 }).deploy({}, new Service().failing());
  app.fill(range(0, 200));
  const before = app.entries;
  await app.pass(10 * minuteMs);
  expect(app.calls.length).toBeGreaterThan(200 * 13);
  expect(app.entries - before).toBeLessThan(220);
  app.restart();
  app.append("other", 0);
  expect(app.status()?.failingLogs).toBe(200);
});

it("one tenant's garbage takes few writes, and leaves room for another's dead letter", async () => {
  const app = await new HandlerApp({ nodes: 1 }).deploy({}, ({ json }) => {
    if (json === "bad") throw new NonRetryableError("invalid");
  });
  const writes = vi.spyOn(app.cluster.machine("main/1").storage, "write");
  for (let round = 0; round < 10; round += 1) app.append("in/mallory", ...Array(1_000).fill("bad"));
  await app.untilIdle();
  app.append("in/bob", "bad", "good");
  await app.untilIdle();
  expect([app.read(), app.status()?.openLetters]).toEqual([["good"], 10_001]);
  expect(writes.mock.calls.length).toBeLessThan(250);
});

describe("the pool", () => {
  const runnersOf = (app: HandlerApp) => new Set(app.invocations.map(({ runner }) => runner)).size;

  it.each([
    [6, {}, 6, 1],
    [96, {}, 96, 16],
    [96, { maxConcurrency: 10 }, 10, 2],
  ])("with %i slow logs and %o runs %i jobs in %i runners", async (logs, options, jobs, runners) => {
    const app = new HandlerApp({ nodes: 1 });
    await app.deploy(options, () => app.io(5_000));
    app.fill(range(0, logs));
    await app.pass(4_000);
    expect([app.calls.length, runnersOf(app)]).toEqual([jobs, runners]);
  });

  it.each([50, 500])("has room for a healthy log while %i others hang", async (count) => {
    const app = new HandlerApp({ nodes: 1 });
    await app.deploy({}, ({ json }) => app.io(json === "healthy" ? 200 : 2 * minuteMs));
    app.fill(range(0, count));
    app.append("in/healthy", "healthy");
    await app.pass(3_000);
    expect(app.read()).toEqual(["healthy"]);
  });

  it("keeps half for the others, if one tenant hangs in more logs than the queue holds", async () => {
    const app = new HandlerApp({
      nodes: 1,
      options: { ...smallQueue, pool: { ...deployed.pool, runnersMax: 2 } },
    });
    await app.deploy({ logs: "t/*/*" }, ({ json }) => app.io(json === "healthy" ? 200 : 2 * minuteMs));
    app.ask({ kind: "commands", commands: range(0, 200).map((at) => appending(`t/big/${at}`, [at])) });
    await app.pass(5_000);
    app.append("t/small/0", "healthy");
    await app.pass(1_000);
    expect(app.read()).toEqual(["healthy"]);
  });

  it("gives a handler few records at a time, until it knows that they are quick", async () => {
    const app = new HandlerApp({ nodes: 1 });
    // The runner's clock stands still, but its leader sees the 30 ms that each record takes.
    await app.deploy({}, () => app.computes(30));
    for (const at of range(0, 3)) app.append(`in/${at}`, ...range(0, 100));
    await app.untilIdle();
    const sizes = app.invocations.map(({ jobs }) =>
      jobs.flatMap(({ batches }) => batches).reduce((sum, { count }) => sum + count, 0),
    );
    expect(app.calls).toHaveLength(300);
    expect(30 * Math.max(...sizes)).toBeLessThan(deployed.electionTimeoutMs / 2);
  });
});
