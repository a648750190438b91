/** Calls and reads of state, from the client through the Worker to real nodes and runners. */

import { describe, expect, test, vi } from "vitest";
import * as z from "zod";
import { defineLog, OutcomeUnknownError } from "../../../../src/client/index.ts";
import { declarations } from "../../../../src/handlers/isolate/declarations.ts";
import { createDeclaredHandler } from "../../../../src/handlers/runner/declared-handler.ts";
import type { HandlerContext, HandlerRecord } from "../../../../src/handlers/runner/definition.ts";
import { CALL_HEADER } from "../../../../src/log/limits.ts";
import { ObjectCounters } from "../../../../src/node/measures.ts";
import type { Action } from "../../../../src/protocol/auth/grant.ts";
import type { Status } from "../../../../src/protocol/transport/status.ts";
import { other, path, setUp } from "../../../support/handlers/api/call-fixture.ts";
import { nameIn } from "../../../support/handlers/leader/handler-app.ts";
import { range } from "../../../support/range.ts";
import { type Harness, problem } from "../../../support/worker/api/harness.ts";

test("an id belongs to one record and one handler", async () => {
  const { call, bill } = await setUp(
    {},
    other(() => {}),
  );
  expect((await call(5)).json).toEqual({ seq: 0, duplicate: false, result: 5 });
  expect((await call(5)).json).toEqual({ seq: 0, duplicate: true, result: 5 });
  expect(await bill.call("in/a", { json: 5 }, { id: "x" })).toBe(5);
  expect(await call(6)).toMatchObject(problem(422, "batch-mismatch"));
  expect(await call(5, "x", path.replace("bill", "other"))).toMatchObject(problem(422, "batch-mismatch"));
  expect((await call(5, "y", path.replace("bill", "other"))).json).toEqual({ seq: 1, duplicate: false });
});

test("a state has the fields that new code has added, under their own names", async () => {
  const { app, client } = await setUp();
  const ledger = createDeclaredHandler(client, "bill", defineLog("in/:id", z.int()));
  expect(await ledger.state({ id: "a" })).toEqual({ state: { sum: 0 }, position: 0 });
  await ledger.call({ id: "a" }, { json: 5 });
  declarations()[0] = app.definition({ state: { sum: 0, credit_limit: 9 } });
  expect(await ledger.state("in/a")).toEqual({ state: { sum: 5, credit_limit: 9 }, position: 1 });
  await expect(createDeclaredHandler(client, "bill", "in/*").state({})).rejects.toThrow("Pass a log's name");
});

test("bad input without an id reaches no node", async () => {
  const { api } = await setUp(
    { schema: z.int() },
    other(() => {}),
  );
  const post = (body: unknown, to = path) => api.sendJson("POST", `${to}/calls`, body);
  const headers = Object.fromEntries(range(0, 64).map((at) => [at, ""]));
  expect(await post({ json: "five" })).toMatchObject(
    problem(422, "invalid-value", { issues: [{ path: [] }] }),
  );
  expect(await post({ data: "5" })).toMatchObject(problem(422, "invalid-value"));
  for (const body of [{ amount: 5 }, {}, 5, { json: 5, headers }])
    expect(await post(body)).toMatchObject(problem(400, "invalid-body"));
  expect(await post({ json: "x".repeat(1_100_000) })).toMatchObject(problem(413, "too-large"));
  expect(await post({ json: 5 }, path.replace("bill", "nobody"))).toMatchObject(problem(404, "not-found"));
  expect(await post({ json: 5 }, path.replace("in%2F", ""))).toMatchObject(problem(404, "not-found"));
  expect(await api.send("GET", `${path.replace("bill", "other")}/state`)).toMatchObject(
    problem(404, "not-found"),
  );
  expect(api.nodes.asked).toEqual([]);
});

test("a record is stored as its schema leaves it, and a random default does not spoil a retry", async () => {
  const schema = z.object({ key: z.string().default(() => crypto.randomUUID()) });
  const { app, client } = await setUp(
    {},
    other(({ json }: HandlerRecord) => json, { schema, logs: "keys" }),
  );
  const call = () =>
    createDeclaredHandler(client, "other", "keys").call({}, { json: { isAdmin: true } }, { id: "x" });
  const result = await call();
  expect([await call(), app.read("keys")]).toEqual([result, [result]]);
});

test("with create: false, a call or an append to a made-up name stores nothing", async () => {
  const { client, bill } = await setUp();
  const writes = [
    () => bill.call("in/a", { json: 1 }, { create: false }),
    () => client.log("in/a").append({ json: 2 }, { create: false }),
  ];
  for (const write of writes) await expect(write()).rejects.toHaveProperty("problem.kind", "log-not-found");
  expect((await client.logsPage()).logs).toEqual([]);
  await client.log("in/a").create();
  for (const write of writes) await write();
  expect(await bill.call("in/a", { json: 0 })).toBe(3);
});

test("a failed call does not deny what its function did elsewhere", async () => {
  let charges = 0;
  const pay = other(() => {
    charges += 1;
    throw new Error("502 Bad Gateway");
  });
  const { call } = await setUp({}, pay);
  const answer = await call(5, "x", path.replace("bill", "other"));
  expect(charges).toBe(1);
  expect(answer).toMatchObject(problem(422, "call-failed"));
  expect(answer.json.detail).toMatch(/changed no state.*other services may have taken effect/);
});

test("an append can't pass for a call", async () => {
  const { app, api } = await setUp();
  app.broken.add(5);
  await api.appendRecords("in/a", { json: 5, headers: { [CALL_HEADER]: "bill", kept: "yes" } });
  await app.pass(100);
  expect((await api.read("in/a")).json.records[0].headers).toEqual({ kept: "yes" });
  expect(app.letters()).toHaveLength(1);
});

test("a copy of an output can't pass for one", async () => {
  const emitters: (string | null)[] = [];
  const remind = ({ seq, emittedBy }: HandlerRecord, { emit, log }: HandlerContext): void => {
    emitters.push(emittedBy);
    if (seq === 0) emit(log, { json: 2, headers: { kept: "yes" } }, { delay: 0 });
  };
  const { app, api, client } = await setUp({}, other(remind));
  await app.add(1);
  await app.untilIdle();
  const { json, headers } = (await api.read("in/a")).json.records[1];
  expect(headers).toEqual({ kept: "yes" });
  await api.appendRecords("in/a", { json, headers });
  await client.handler("other").call("in/a", { json, headers });
  expect(emitters).toEqual([null, "other", null, null]);
});

test("the metrics count and time each answer to a call, but not as an append", async () => {
  const { app, api, call } = await setUp();
  app.ioMs = 200;
  app.broken.add(13);
  for (const amount of [1, 1, 13]) await call(amount, `${amount}`);
  await api.sendJson("POST", `${path}/calls?wait=0`, { json: 2 });
  // In a deployment, the node's Durable Object adds the measures to the status.
  vi.spyOn(api.nodes, "status").mockImplementation(async ({ id }) => {
    const node = app.cluster.node(id);
    return {
      ...node.status(),
      measures: { ...node.measures, ...new ObjectCounters(() => 0).measures },
    } as Status;
  });
  const { text } = await api.send("GET", "/metrics");
  const total = (pattern: string): number =>
    [...text.matchAll(new RegExp(`^timberline_node_${pattern}.* (\\S+)$`, "gm"))].reduce(
      (sum, [, value]) => sum + Number(value),
      0,
    );
  const outcomes = ["returned", "failed", "pending", "gone"];
  expect(outcomes.map((outcome) => total(`handler_calls_total.*"${outcome}"`))).toEqual([2, 1, 1, 0]);
  expect(total("handler_call_duration_seconds_count")).toBe(4);
  expect(total("handler_call_duration_seconds_sum")).toBeCloseTo(0.4, 1);
  expect(total("(?:append|handler_call)_duration_seconds_count")).toBe(4);
  expect(total("appended_records_total")).toBe(3);
});

describe("tokens", () => {
  const anything = { call: z.unknown(), state: ["sum"] };

  test("a call creates its log only with `create`", async () => {
    const { as } = await setUp({ expose: anything });
    const call = (...actions: Action[]) => as(actions, "in/").sendJson("POST", `${path}/calls`, { json: 1 });
    expect([(await call("call")).status, (await call("call", "create")).status]).toEqual([404, 200]);
  });

  test.each<[("call" | "state")[], Action[], string, number[]]>([
    [[], ["read", "append", "call"], "", [200, 200]],
    [[], ["read", "call"], "", [403, 200]],
    [[], ["append", "call", "state"], "", [403, 403]],
    [[], ["read", "append", "call", "state", "admin"], "in/", [403, 403]],
    [["call"], ["state", "call"], "in/", [200, 403]],
    [["state"], ["state", "call"], "in/", [403, 200]],
    [["call", "state"], ["call"], "in/", [200, 403]],
    [["call", "state"], ["state"], "in/", [403, 200]],
    [["call", "state"], ["read", "append", "admin"], "in/", [403, 403]],
    [["call", "state"], ["read", "call", "state"], "in/b", [403, 403]],
  ])("with expose %j, %j on %j gets %j for a call and the state", async (uses, actions, prefix, statuses) => {
    const { app, as } = await setUp({ expose: Object.fromEntries(uses.map((use) => [use, anything[use]])) });
    await app.add(1);
    const api = as(actions, prefix);
    const answers = [
      await api.sendJson("POST", `${path}/calls`, { json: 1 }),
      await api.send("GET", `${path}/state`),
    ];
    expect(answers.map(({ status }) => status)).toEqual(statuses);
  });

  test("the action call allows nothing else", async () => {
    const { app, as } = await setUp({ expose: anything });
    await app.add(1);
    const user = as(["call"], "in/");
    const log = "/v1/logs/in%2Fa";
    const refused = [
      await user.appendRecords("in/a", { json: 1 }),
      await user.send("POST", `${log}/close`),
      await user.sendJson("POST", `${log}/fence`, { token: "mine" }),
      await user.send("PUT", log),
      await user.send("DELETE", log),
      await user.read("in/a"),
      await user.request("GET", "/v1/sessions", { headers: { Upgrade: "websocket" } }),
    ];
    expect(refused.map(({ status }) => status)).toEqual(refused.map(() => 403));
    expect((await user.sendJson("POST", `${path}/calls?close=true`, { json: 1 })).status).toBe(400);
    expect((await user.sendJson("POST", `${path}/calls`, { json: 1 })).json.result).toBe(2);
  });

  test("a tenant creates no log without admin, and does not see the handler's error", async () => {
    const { app, as, call } = await setUp({ expose: anything });
    const asTenant = () => as(["read", "call"], "in/").sendJson("POST", `${path}/calls`, { json: 5 });
    app.broken.add(5);
    expect(await asTenant()).toMatchObject(problem(404, "log-not-found"));
    expect(await call(5)).toMatchObject(
      problem(422, "call-failed", { detail: expect.stringMatching(/out of ink$/) }),
    );
    expect(await asTenant()).toMatchObject(
      problem(422, "call-failed", { detail: expect.not.stringContaining("ink") }),
    );
  });
});

describe("a call that takes long", () => {
  test("says why, and how to ask again", async () => {
    const { app, api, bill } = await setUp({ maxRetries: 99 });
    app.broken.add(5);
    const error = await bill.call("in/a", { json: 5 }, { timeout: "2s" }).catch((thrown) => thrown);
    if (!(error instanceof OutcomeUnknownError) || !("id" in error.problem)) throw error;
    const { id } = error.problem;
    expect(error.message).toMatch(new RegExp(`repeat the call with the id ${id}.*out of ink`));
    const bare = await api.sendJson("POST", `${path}/calls?wait=0`, { json: 1 });
    expect(bare).toMatchObject(problem(504, "call-pending", { seq: 1 }));
    app.broken.clear();
    expect(await bill.call("in/a", { json: 5 }, { id })).toBe(5);
    expect(await bill.call("in/a", { json: 1 }, { id: bare.json.id })).toBe(6);
  });

  test("can still fail for certain, and makes nobody suspect the leader", async () => {
    const { app, api, bill } = await setUp();
    app.ioMs = 12_000;
    app.broken.add(5);
    await expect(bill.call("in/a", { json: 5 })).rejects.toHaveProperty("problem.kind", "call-failed");
    expect(api.nodes.asked).toHaveLength(2);
    expect(api.nodes.probed.filter(({ node }) => node !== 1)).toEqual([]);
  });

  test("is not reported as refused if its result is gone", async () => {
    const { app, bill, call } = await setUp();
    await call(5);
    app.cluster.jumpClocks(2 * 86_400_000);
    await call(1, "y");
    expect(await call(5)).toMatchObject(problem(410, "result-gone"));
    await expect(bill.call("in/a", { json: 5 }, { id: "x" })).rejects.toThrow(OutcomeUnknownError);
  });
});

describe("a call is applied once, and answered within three seconds,", () => {
  const log = nameIn("main~8", "in/");

  function hang({ cluster, nodes }: Harness, id: number): void {
    cluster.isolate(id);
    const call = cluster.network.call.bind(cluster.network);
    cluster.network.call = (from, to, request, terms, done) =>
      to.id === id
        ? void cluster.world.after(terms.timeoutMs, () => done(null))
        : call(from, to, request, terms, done);
    nodes.hanging.add(`main/${id}`);
  }

  describe.each([-1, 100, 200])("if after %i ms", (afterMs) => {
    test.each<[string, (api: Harness) => void]>([
      ["the leader crashes", ({ cluster }) => cluster.stop(1)],
      ["the leader's region hangs", (api) => hang(api, 1)],
      ["a follower's region hangs", (api) => hang(api, 2)],
      ["the leader hands over", ({ cluster }) => cluster.send(1, { kind: "transfer", to: 2 })],
    ])("%s", async (_, fault) => {
      const { app, api, bill } = await setUp();
      await bill.call(log, { json: 1 });
      app.cluster.network.latencyMs = 40;
      app.ioMs = 50;
      if (afterMs < 0) fault(api);
      else app.cluster.world.after(afterMs, () => fault(api));
      const sentAt = app.now;
      expect(await bill.call(log, { json: 2 })).toBe(3);
      expect(app.now - sentAt).toBeLessThan(3_000);
      expect(await bill.state(log)).toEqual({ state: { sum: 3 }, position: 2 });
    });
  });

  test("if a split moves its log", async () => {
    const { app, as, bill } = await setUp();
    app.ioMs = 1_000;
    app.cluster.world.after(100, () => app.cluster.send(1, { kind: "split" }));
    const sentAt = app.now;
    expect(await bill.call(log, { json: 2 })).toBe(2);
    expect(app.now - sentAt).toBeLessThan(3_000);
    expect(app.seqs).toEqual([0, 0]);
    const read = await as(["read"], "").send(
      "GET",
      `/v1/handlers/bill/logs/${encodeURIComponent(log)}/state`,
    );
    const order = { epoch: expect.any(Number), index: expect.any(Number) };
    expect(read.json).toEqual({ state: { sum: 2 }, position: 1, ...order });
  });
});

test("a handler's own calls are refused and store nothing, unlike those that others make meanwhile", async () => {
  const relay = other(async ({ json }: HandlerRecord): Promise<unknown> => {
    await app.io(100);
    return Array.isArray(json) ? client.handler(json[0]).call(json[1], { json: 7 }) : json;
  });
  const { app, client } = await setUp({}, relay);
  const call = (json: unknown) => client.handler("other").call("in/a", { json });
  const meanwhile = app.io(50).then(() => call(0));
  for (const target of [
    ["other", "in/b"],
    ["bill", "in/a"],
    ["other", "in/a"],
  ]) {
    const error = String(await call(target).catch(String));
    for (const problem of ["call-failed", "nested-call"]) expect(error).toContain(problem);
  }
  expect(await meanwhile).toBe(0);
  expect([app.read("in/a").length, app.read("in/b").length]).toEqual([4, 0]);
});
