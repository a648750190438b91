/** The maintenance of states, from the client through the Worker to real nodes and runners. */

import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { Handler, ListedState } from "../../../../src/client/index.ts";
import { declarations } from "../../../../src/handlers/isolate/declarations.ts";
import type { HandlerDefinition } from "../../../../src/handlers/runner/definition.ts";
import type { AnswerBody } from "../../../../src/handlers/wire/envelope.ts";
import { TransportError } from "../../../../src/protocol/transport/transport-error.ts";
import { other, path, setUp } from "../../../support/handlers/api/call-fixture.ts";
import type { Ledger } from "../../../support/handlers/leader/ledger.ts";
import { range } from "../../../support/range.ts";
import { problem } from "../../../support/worker/api/harness.ts";

async function deploy(app: Ledger, ...definitions: readonly HandlerDefinition[]): Promise<void> {
  declarations().splice(0, Infinity, ...definitions);
  await app.deployAll(definitions);
}

async function listed(handler: Handler, log = "in/a"): Promise<ListedState> {
  for await (const state of handler.states({ log })) return state;
  throw new Error(`${log} is not listed`);
}

/** A ledger whose log `in/a` has the sum 5, and the revision of that state. */
async function withFive(...options: Parameters<typeof setUp>) {
  const fixture = await setUp(...options);
  await fixture.client.log("in/a").create();
  await fixture.call(5);
  return { ...fixture, revision: (await listed(fixture.bill)).revision };
}

type Fixture = Awaited<ReturnType<typeof withFive>>;

const inCents = { version: 1, migrations: { 1: ({ sum }: { sum: number }) => ({ sum: 100 * sum }) } };

describe("a migration", () => {
  test("shows in reads at once, and a rollback only waits in the logs that have stored it", async () => {
    const { app, api, bill } = await withFive();
    await bill.call("in/b", { json: 7 });
    await deploy(app, app.definition(inCents));
    expect([(await bill.state("in/b")).state, (await listed(bill)).state]).toEqual([
      { sum: 700 },
      { sum: 500 },
    ]);
    expect(await bill.call("in/a", { json: 1 })).toBe(501);

    await deploy(app, app.definition());
    await app.add(2);
    await app.pass(60_000);
    expect(await bill.call("in/b", { json: 1 })).toBe(8);
    expect(await api.send("GET", `${path}/state`)).toMatchObject(problem(409, "handler-blocked"));
    const lastError = { log: "in/a", message: expect.stringContaining("has version 1") };
    expect(await bill.get()).toMatchObject({ status: "failing", deadLetters: 0, lastError });

    await deploy(app, app.definition(inCents));
    await app.untilIdle();
    expect(await bill.state("in/a")).toEqual({ state: { sum: 503 }, position: 3 });
  });

  test("that throws shows its error only to operators, who can repair the state", async () => {
    const { app, as, bill } = await withFive();
    await deploy(
      app,
      app.definition({
        version: 1,
        migrations: { 1: () => JSON.parse("secret") },
        expose: { state: ["sum"] },
      }),
    );
    await app.add(2);
    const refused = await as(["state"], "in/").send("GET", `${path}/state`);
    expect([refused.status, refused.json.detail]).toEqual([409, expect.not.stringContaining("secret")]);
    await expect(bill.replay({ log: "in/a", from: 2 })).rejects.toHaveProperty("problem.kind", "conflict");
    const { state, unmigrated, revision } = await listed(bill);
    expect(state).toBeNull();
    expect(unmigrated).toEqual({ state: { sum: 5 }, version: 0, error: expect.stringContaining("secret") });
    await bill.setState("in/a", { sum: 500 }, { revision });
    await app.pass(100);
    expect(app.state()).toEqual([502, 2]);
  });
});

describe("the list", () => {
  test("has each living log once and in order, although its shard splits between two pages", async () => {
    const { app, bill } = await setUp();
    app.fill(range(100, 330));
    app.append("in/100/below", 1);
    app.do({ kind: "delete", name: "in/329" });
    await app.untilIdle();
    const seen: unknown[] = [];
    for await (const { log, state, position } of bill.states())
      if (seen.push([log, state, position]) === 50) app.split();
    expect(seen).toEqual(range(100, 329).map((sum) => [`in/${sum}`, { sum }, 1]));
  });

  test("has short pages if the states are large", async () => {
    const { app, api } = await setUp({ state: { sum: 0, text: "x".repeat(100_000) } });
    app.fill(range(0, 5));
    await app.untilIdle();
    const first = (await api.send("GET", "/v1/handlers/bill/states")).json;
    const second = (await api.send("GET", `/v1/handlers/bill/states?cursor=${first.cursor}`)).json;
    expect([first.states.length, second.states.length, second.cursor]).toEqual([3, 2, null]);
  });

  test("shows what a removed handler has stored", async () => {
    const { app, bill } = await withFive();
    await deploy(app);
    expect(await listed(bill)).toMatchObject({ state: null, unmigrated: { state: { sum: 5 } } });
  });

  test("refuses what would look like an empty list, and a tenant's token", async () => {
    const { api, as } = await setUp(
      { expose: { state: ["sum"] } },
      other(() => {}),
    );
    const list = (rest: string, by = api) => by.send("GET", `/v1/handlers/${rest}`);
    expect(await list("other/states")).toMatchObject(problem(404, "not-found"));
    expect(await list("nobody/states")).toMatchObject(problem(404, "not-found"));
    expect(await list("bill/states?log=in/typo")).toMatchObject(problem(404, "log-not-found"));
    expect(await list("bill/states", as(["read"], "in/"))).toMatchObject(problem(403, "forbidden"));
  });
});

describe("setting a state", () => {
  test("keeps old results, adds no missing field, and is logged without its contents", async () => {
    const { bill, call, revision } = await withFive({ state: { sum: 0, lamp: 2 } });
    await call(0, "changes-nothing");
    const lines = vi.spyOn(console, "log");
    onTestFinished(() => lines.mockRestore());
    const set = await bill.setState("in/a", { sum: 20 }, { revision });
    expect(await listed(bill)).toEqual({
      ...set,
      log: "in/a",
      version: 0,
      state: { sum: 20 },
      unmigrated: null,
    });
    expect([(await call(5)).json.result, (await call(1, "next")).json.result]).toEqual([5, 21]);
    const line = { kind: "set-state", handler: "bill", log: "in/a", revision };
    expect(lines.mock.calls.map(([text]) => JSON.parse(text))).toEqual(
      ["requested", "state-set"].map((outcome) => ({ ...line, outcome })),
    );
  });

  test("needs force for a changed type or an unknown field, at any depth", async () => {
    const initial = { sum: 0, owner: { name: "" }, bids: [{ amount: 1 }], notes: [], winner: null };
    const { api, bill, revision } = await withFive({ state: initial });
    for (const [change, text] of [
      [{ sum: "450" }, "state.sum changes from number to string"],
      [{ sum: null }, "state.sum changes from number to null"],
      [{ winner: "ann" }, "state.winner changes from null to string"],
      [{ owner: [] }, "state.owner changes from object to array"],
      [{ bids: [{ amount: 2 }, { amount: "3" }] }, "state.bids[1].amount changes"],
      [{ summ: 450 }, "state.summ is an unknown field"],
      [{ owner: { constructor: "" } }, "state.owner.constructor is an unknown field"],
    ] as const) {
      const answer = await api.sendJson("PUT", `${path}/state`, {
        state: { ...initial, ...change },
        revision,
      });
      expect(answer).toMatchObject(problem(409, "shape-mismatch", { detail: expect.stringContaining(text) }));
    }

    const forced = await bill.setState(
      "in/a",
      { sum: "450", winner: "ann", tip: 1 },
      { revision, force: true },
    );
    // Each of these fields fits either the initial state or the current one.
    const repaired = { sum: 450, winner: "ben", tip: 2, notes: ["checked"] };
    await bill.setState("in/a", repaired, { revision: forced.revision });
    expect((await listed(bill)).state).toEqual(repaired);
  });

  test("is not overwritten by a job in flight", async () => {
    const { app, bill, revision } = await withFive();
    app.ioMs = 1_000;
    await app.add(1);
    expect(await bill.setState("in/a", { sum: 20 }, { revision })).toMatchObject({ position: 1 });
    await app.untilIdle();
    expect(app.state()).toEqual([21, 2]);
  });

  test.each<[string, (fixture: Fixture) => Promise<unknown>]>([
    ["two records that cancel out", ({ app }) => app.add(1).then(() => app.add(-1))],
    ["another operator's change", ({ bill, revision }) => bill.setState("in/a", { sum: 5 }, { revision })],
    ["a new version", ({ app }) => deploy(app, app.definition(inCents))],
    ["a new field", ({ app }) => deploy(app, app.definition({ state: { sum: 0, limit: 9 } }))],
    [
      "a new log of the same name",
      async ({ app, client }) => {
        await client.log("in/a").delete();
        await client.log("in/a").create();
        await app.add(5);
      },
    ],
  ])("is refused after %s", async (_, change) => {
    const fixture = await withFive();
    const { app, api, revision } = fixture;
    await change(fixture);
    const answer = await api.sendJson("PUT", `${path}/state`, { state: { sum: 20 }, revision });
    expect([answer, app.state()[0]]).toMatchObject([problem(412, "state-changed"), 5]);
  });

  test("is not reported as refused if its answer is lost", async () => {
    const { app, api, bill, revision } = await withFive();
    const ask = api.nodes.ask.bind(api.nodes);
    api.nodes.ask = async (address, request, options) => {
      const reply = await ask(address, request, options);
      if (reply.answer.kind === "layer" && (reply.answer.body as AnswerBody).kind === "state-set")
        throw new TransportError("lost");
      return reply;
    };
    const setting = bill.setState("in/a", { sum: 20 }, { revision });
    await expect(setting).rejects.toHaveProperty("problem.kind", "outcome-unknown");
    expect(app.state()).toEqual([20, 1]);
  });

  test("writes nothing for bad input, or without admin on all logs", async () => {
    const { app, api, as, bill, revision } = await withFive({ expose: { state: ["sum"] } });
    const { entries } = app;
    const put = (body: object, by = api, to = path) => by.sendJson("PUT", `${to}/state`, body);
    const valid = { state: { sum: 20 }, revision };
    for (const state of [undefined, null, 5, [], { text: "x".repeat(140_000) }])
      expect(await put({ state, revision })).toMatchObject(problem(400, "invalid-body"));
    expect(await put({ state: {} })).toMatchObject(problem(400, "invalid-body"));
    expect(await put(valid, api, `${path}x`)).toMatchObject(problem(404, "log-not-found"));
    for (const token of [as(["read", "append"], ""), as(["read", "admin"], "in/")])
      expect(await put(valid, token)).toMatchObject(problem(403, "forbidden"));
    await expect(bill.setState("in/a", { sum: Number.NaN }, { revision })).rejects.toThrow(/sum .*NaN/);
    expect([app.entries, app.state()]).toEqual([entries, [5, 1]]);
  });
});

test("a renamed handler is blocked in the status, and for those who wait for it", async () => {
  const { app, client } = await withFive();
  await deploy(
    app,
    other(() => {}),
  );
  expect(await client.handlers()).toMatchObject([
    { name: "bill", status: "removed" },
    { name: "other", status: "blocked", blockedBy: expect.stringContaining("rm bill") },
  ]);
  await expect(client.handlersIdle()).rejects.toHaveProperty("problem.kind", "handler-blocked");
});

test("a handler that is behind refuses trims and then appends, until a trim is forced", async () => {
  const { app, api, as, client, bill } = await setUp();
  const log = client.log("in/a");
  await log.create({ retention: { records: 1 } });
  await bill.pause();
  for (const _ of range(0, 101)) app.append("in/a", ...range(0, 1_000));
  await app.pass(2_000);
  const unhandled = problem(409, "unhandled-records", { handler: "bill", position: 0 });
  expect(await api.sendJson("POST", "/v1/logs/in%2Fa/trim", { before: 1 })).toMatchObject(unhandled);
  expect(await api.sendJson("PUT", "/v1/logs/in%2Fa/snapshot?before=1&trim=true", 0)).toMatchObject(
    unhandled,
  );
  expect(await api.appendRecords("in/a", { json: 1 })).toMatchObject(problem(409, "handler-behind"));
  expect(await api.sendJson("POST", "/v1/logs/in%2Fa/ingest", 1)).toMatchObject(
    problem(503, "handler-behind"),
  );
  expect((await bill.get()).heldBack).toEqual({ log: "in/a", records: 100_999, refusesAppends: true });
  const forced = as(["admin"], "in/").sendJson("POST", "/v1/logs/in%2Fa/trim", { before: 1, force: true });
  expect(await forced).toMatchObject(problem(403, "forbidden"));
  await log.trim(100_000, { force: true });
  expect(await log.append({ json: 1 })).toMatchObject({ start: 101_000 });
});

const keepingSum = { version: 1, migrations: { 1: ({ sum }: { sum: number }) => ({ sum }) } };

test("a state that is set during a rollback is migrated again", async () => {
  const { app, bill } = await setUp();
  const migrations = { 1: (old: object) => ({ ...old, limit: 100 }) };
  const newer = app.definition({ version: 1, migrations, state: { sum: 0, limit: 100 } });
  await deploy(app, newer);
  await bill.call("in/a", { json: 5 });
  await deploy(app, app.definition());
  for await (const { log, revision } of bill.states()) await bill.setState(log, { sum: 6 }, { revision });
  await deploy(app, newer);
  expect((await bill.state("in/a")).state).toEqual({ sum: 6, limit: 100 });
});

test("a field that a migration has dropped can be added again", async () => {
  const { app, bill } = await setUp({ state: { sum: 0, limit: 1 } });
  await bill.call("in/a", { json: 5 });
  await deploy(app, app.definition(keepingSum));
  await bill.call("in/a", { json: 1 });
  await deploy(app, app.definition({ ...keepingSum, state: { sum: 0, limit: 100 } }));
  expect((await bill.state("in/a")).state).toEqual({ sum: 6, limit: 100 });
});
