import { describe, expect, it, vi } from "vitest";
import * as z from "zod";
import { RESULT_MEMORY_MS } from "../../../../src/handlers/rules/app-state.ts";
import type { HandlerOptions } from "../../../../src/handlers/runner/definition.ts";
import { RetryAfterError } from "../../../../src/handlers/runner/errors.ts";
import { createCommand } from "../../../../src/log/state.ts";
import { MapReads } from "../../../../src/log/state-machine/reads.ts";
import { eagerStore } from "../../../simulation/scripted/world.ts";
import { appending, deployed, HandlerApp, Service } from "../../../support/handlers/leader/handler-app.ts";
import { calling, Ledger, returned } from "../../../support/handlers/leader/ledger.ts";
import { storedMap } from "../../../support/node/database/stored.ts";
import { MemoryBucket } from "../../../support/node/memory-bucket.ts";
import { doing } from "../../../support/node/splitting.ts";
import { range } from "../../../support/range.ts";

it.each([
  ["the leader", 1, 2],
  ["a follower", 2, 3],
])("a call at %s needs no round trip besides its two commits", async (_, node, roundTrips) => {
  const app = await new Ledger().open();
  await app.add(1);
  app.cluster.network.latencyMs = 32;
  const sentAt = app.now;
  expect(await app.outcomeIn(app.cluster.send(node, calling("in/a", 2, "x")))).toMatchObject(returned(3));
  expect(Math.round((app.now - sentAt) / 64)).toBe(roundTrips);
});

it("a call does not wait for the commit of the result before it", async () => {
  const app = await new Ledger().open();
  await app.add(1);
  app.cluster.network.latencyMs = 32;
  app.cluster.send(1, calling("in/a", 1, "x"));
  await app.pass(10);
  const sentAt = app.now;
  expect(await app.call(1, "y")).toMatchObject(returned(3));
  expect(Math.round((app.now - sentAt) / 64)).toBe(2);
});

it("nor does a call that commits while the function runs for the one before it", async () => {
  const app = await new Ledger().open();
  await app.add(1);
  app.cluster.network.latencyMs = 32;
  app.ioMs = 10;
  app.cluster.send(1, calling("in/a", 1, "x"));
  await app.pass(5);
  const sentAt = app.now;
  expect(await app.call(1, "y")).toMatchObject(returned(3));
  expect(Math.round((app.now - sentAt) / 64)).toBe(2);
});

it("each of many callers gets its own result, and a copy gets the same", async () => {
  const app = await new Ledger().open();
  const sent = range(0, 60).map((at) => app.cluster.send(1, calling("in/a", 1, `${at % 30}`)));
  for (const [at, answers] of sent.entries())
    expect(await app.outcomeIn(answers)).toMatchObject(returned(1 + (at % 30)));
});

it("a result that never commits reaches no caller", async () => {
  const app = await new Ledger().open();
  app.ioMs = 200;
  const answers = app.cluster.send(1, calling("in/a", 1, "x"));
  await app.pass(100);
  app.down.add("main/1");
  app.factor = 10;
  expect(await app.outcomeIn(answers)).toMatchObject({ reason: "outcome-unknown" });
  await app.pass(10_000);
  expect(await app.call(1, "x")).toMatchObject(returned(10));
});

it.each<[string, (app: Ledger) => unknown]>([
  ["its log is deleted", (app) => app.do({ kind: "delete", name: "in/a" })],
  ["it is as old as a result can be", (app) => app.cluster.jumpClocks(RESULT_MEMORY_MS)],
])("each leader reports the last failed call, until %s", async (_, change) => {
  const app = await new Ledger().open();
  app.broken.add(5);
  for (const [id, amount] of [5, 5, 1].entries()) await app.call(amount, `${id}`);
  app.down.add("main/1");
  await app.pass(10_000);
  expect(app.leader()).not.toBe(1);
  const message = expect.stringContaining("out of ink");
  expect(app.status()?.lastFailedCall).toMatchObject({ log: "in/a", seq: 1, message });
  change(app);
  expect(app.status()?.lastFailedCall).toBeNull();
});

async function waiting() {
  const app = await new Ledger().open();
  app.operate({ kind: "pause", at: app.now });
  const answers = app.cluster.send(1, calling("in/a", 1, "x"));
  await app.pass(3_000);
  return { app, answers };
}

it.each<[string, (app: Ledger) => unknown]>([
  ["its log is deleted", (app) => app.do({ kind: "delete", name: "in/a" })],
  ["its record is trimmed by force", (app) => app.trim(1, true)],
])("a waiting call ends at once if %s", async (_, change) => {
  const { app, answers } = await waiting();
  change(app);
  await app.pass(100);
  expect(answers).toMatchObject([{ call: { status: "gone" } }]);
});

describe.each([
  ["the leader", 1],
  ["a follower", 2],
])("the calls that wait at %s", (_, node) => {
  const options = { requestsMax: 8, readersMax: 8, uncommittedBytesMax: 160_000, callBytesMax: 100_000 };

  /** Sends twelve calls of 10 kB, and returns how many of them wait. */
  async function flood(app: Ledger, logOf: (at: number) => string, tenant = ""): Promise<number> {
    let admitted = 0;
    for (const at of range(0, 12)) {
      const answers = app.cluster.send(node, { ...calling(logOf(at), "1".padEnd(9_700), `${at}`), tenant });
      await app.pass(10);
      if (answers.length === 0) admitted += 1;
      else expect(answers).toMatchObject([{ reason: "too-many-calls" }]);
    }
    return admitted;
  }

  async function paused(): Promise<Ledger> {
    const app = await new Ledger({ options }).open();
    app.operate({ kind: "pause", at: app.now });
    return app;
  }

  it("leave room for appends, reads, and the calls of other handlers and tenants", async () => {
    const app = await paused();
    expect(await flood(app, (at) => `in/${at}`)).toBe(8);
    const other = { ...calling("mail/0", "1".padEnd(9_700), "0"), call: { handler: "mail", waitMs: 10 } };
    expect(app.cluster.ask(node, other).kind).toBe("outcome");
    expect(app.cluster.ask(node, doing(appending("other", ["x".repeat(70_000)]))).kind).toBe("outcome");
    expect(app.askNode(node, { kind: "state", handler: "bill", name: "in/0" }).kind).toBe("state");
    expect(await flood(app, () => "in/b", "in/b")).toBeGreaterThan(0);
  });

  it("for one log leave room for other logs, and free their own at the end", async () => {
    const app = await paused();
    expect(await flood(app, () => "in/a")).toBe(5);
    expect(app.read("in/a")).toHaveLength(5);
    expect(await flood(app, () => "in/b")).toBe(2);
    await app.pass(11_000);
    expect(await flood(app, () => "in/a")).toBe(5);
  });
});

describe("if the function keeps throwing", () => {
  const failing = (options: Partial<HandlerOptions> = {}) =>
    new HandlerApp().deploy(options, new Service().failing(13));

  it("any number of calls fail at once, and their log goes on", async () => {
    const app = await failing();
    const bad = range(0, 20).map((at) => app.cluster.send(1, calling("in/a", 13, `${at}`)));
    const good = app.cluster.send(1, calling("in/a", 1, "x"));
    await app.pass(100);
    expect(bad.flat()).toMatchObject(bad.map(() => ({ call: { status: "failed" } })));
    expect(good).toMatchObject([{ call: { status: "returned" } }]);
    expect(app.seqs.filter((seq) => seq === 0)).toHaveLength(1);
  });

  it("a call is retried if its error asks for that, or if its runner is lost", async () => {
    const app = await new HandlerApp().deploy({}, (_, { attempts }) => {
      if (attempts === 1) throw new RetryAfterError("429", "2s");
    });
    const answers = app.cluster.send(1, calling("in/a", 1, "x"));
    await app.pass(100);
    app.runnerFault = { kind: "lost" };
    await app.until(() => app.invocations.length > 2);
    app.runnerFault = null;
    await app.pass(5_000);
    expect(answers).toMatchObject([{ call: { status: "returned" } }]);
  });

  it("an append keeps its retries, even if users may call", async () => {
    const app = await failing({ expose: { call: z.int() } });
    app.append("in/a", 13, 1);
    await app.pass(20_000);
    expect([app.calls.length, app.letters()]).toEqual([5, []]);
  });

  it.each([{ maxRetries: 20 }, { onFailure: "stop" }] as const)(
    "%j keeps a call's retries",
    async (options) => {
      const app = await failing(options);
      app.cluster.send(1, calling("in/a", 13, "x"));
      await app.pass(20_000);
      expect(app.calls).toHaveLength(5);
    },
  );

  it("a replay keeps them too", async () => {
    const service = new Service();
    service.isDown = false;
    const app = await new HandlerApp().deploy({}, service.failing());
    app.cluster.send(1, calling("in/a", 1, "x"));
    await app.pass(10_000);
    service.isDown = true;
    app.operate({ kind: "replay", log: "in/a", from: { seq: 0 }, emits: false, at: app.now });
    await app.pass(20_000);
    expect([app.calls.length, app.letters()]).toEqual([1 + 5, []]);
  });

  it("a call after one that has timed out gets a new signal", async () => {
    const app = new HandlerApp();
    await app.deploy({ timeout: "6s" }, ({ json }, { signal }) =>
      json === 13 ? app.io(7_000) : signal.throwIfAborted(),
    );
    for (const amount of [13, 1]) app.cluster.send(1, calling("in/a", amount, `${amount}`));
    await app.pass(15_000);
    expect([app.seqs, app.read()]).toEqual([[0, 1], [1]]);
  });
});

it("a waiting call reads nothing in the cycles of other logs", async () => {
  const { app, answers } = await waiting();
  const queries = vi.spyOn(app.cluster.machine(1).database.sql, "exec");
  const cost = (): number => {
    app.append("other", 0);
    queries.mockClear();
    for (const at of range(0, 10)) app.append("other", at);
    return queries.mock.calls.length;
  };
  const withCaller = cost();
  expect(await app.outcomeIn(answers)).toEqual({ status: "pending", obstacle: "The handler is paused." });
  expect(withCaller).toBeGreaterThan(0);
  expect(withCaller).toBeLessThan(cost() + 10);
});

it("a retry finds its result after the record is archived, and after it is trimmed", async () => {
  const archive = { ...deployed.archive, segmentBytes: 60, blockBytes: 30 };
  const app = await new Ledger({
    archive: new MemoryBucket(),
    options: { archive, store: eagerStore },
  }).open();
  const settings = { ...createCommand("").settings, archive: { afterBytes: 10, afterAgeMs: null } };
  app.do(createCommand("in/a", { settings }));
  for (const at of range(0, 10)) await app.call(1, `${at}`);
  await app.pass(10_000);
  const log = new MapReads(storedMap(app.cluster.machine(1).database)).incarnation("in/a");
  expect(log?.state.archived).toBeGreaterThan(2);
  expect(await app.call(1, "1")).toMatchObject(returned(2));
  app.trim(10);
  await app.pass(10_000);
  expect(await app.call(1, "1")).toMatchObject(returned(2));
});

it("a waiting call ends at once if an operator skips its failing record", async () => {
  const app = await new Ledger().open({ onFailure: "stop" });
  app.broken.add(1);
  const answers = app.cluster.send(1, calling("in/a", 1, "x"));
  await app.pass(3_000);
  app.replay("in/a", 1);
  await app.pass(100);
  expect(answers).toMatchObject([{ call: { status: "gone" } }]);
});
