import { expect, it, vi } from "vitest";
import { RESULT_MEMORY_MS } from "../../../src/core/handlers/app-state.ts";
import { createCommand } from "../../../src/core/log/state.ts";
import { range } from "../../core/handlers/records.ts";
import { MemoryBucket } from "../memory-bucket.ts";
import { everything } from "../storage/fixture.ts";
import { deployed } from "./handler-app.ts";
import { calling, Ledger, returned } from "./ledger.ts";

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
  ["an operator skips its record", (app) => app.replay("in/a", 1)],
  ["its record is trimmed", (app) => [app.trim(1), app.operate({ kind: "resume", at: app.now })]],
])("a waiting call ends at once if %s", async (_, change) => {
  const { app, answers } = await waiting();
  change(app);
  await app.pass(100);
  expect(answers).toMatchObject([{ call: { status: "gone" } }]);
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
    options: { archive, trailingEntries: 1 },
  }).open();
  const settings = { ...createCommand("").settings, archive: { afterBytes: 10, afterAgeMs: null } };
  app.do(createCommand("in/a", { settings }));
  for (const at of range(0, 10)) await app.call(1, `${at}`);
  await app.pass(10_000);
  const log = app.cluster.machine(1).storage.view(everything).incarnation("in/a");
  expect(log?.state.archived).toBeGreaterThan(2);
  expect(await app.call(1, "1")).toMatchObject(returned(2));
  app.trim(10);
  await app.pass(10_000);
  expect(await app.call(1, "1")).toMatchObject(returned(2));
});
