/** Where `caller` comes from, where it goes, and whose call ids are whose (decision 66). */
import fc from "fast-check";
import { SignJWT } from "jose";
import { expect, test } from "vitest";
import * as z from "zod";
import { defineLog, withSpelling } from "../../../../src/client/index.ts";
import { producerIdOf } from "../../../../src/handlers/api/caller.ts";
import {
  defineHandler,
  type HandlerContext,
  type HandlerRecord,
} from "../../../../src/handlers/runner/definition.ts";
import { CALL_HEADER } from "../../../../src/log/limits.ts";
import { isLogName } from "../../../../src/protocol/http/log-name.ts";
import { isProducerId, isStoredProducerId } from "../../../../src/protocol/http/producer-id.ts";
import { other, path, setUp } from "../../../support/handlers/api/call-fixture.ts";
import { fileOf, laterApp, restore } from "../../../support/handlers/leader/restoring.ts";
import { Harness, problem } from "../../../support/worker/api/harness.ts";

const calls = `${path.replace("bill", "other")}/calls`;
const expose = { call: z.int() };

/** The handler `other` notes and returns each caller. */
async function withCallers(then: (record: HandlerRecord, context: HandlerContext) => void = () => {}) {
  const callers: (string | null)[] = [];
  const run = (record: HandlerRecord, context: HandlerContext): string | null => {
    callers.push(record.caller);
    then(record, context);
    return record.caller;
  };
  const fixture = await setUp({}, other(run, { expose, allowLoops: true }));
  await fixture.client.log("in/a").create();
  return { ...fixture, callers };
}

test("the caller is the subject of a signed token, also if its permissions are in a claim", async () => {
  const { api, callers } = await withCallers();
  const secret = "s".repeat(32);
  const worker = new Harness({ TIMBERLINE_JWT_SECRET: secret, TIMBERLINE_JWT_CLAIM: "app" }, api.nodes);
  const statusAs = async (sub: unknown): Promise<number> => {
    const app = { actions: ["call"], prefix: "in/", sub: "ben", subject: "ben" };
    const jwt = new SignJWT({ app, sub: sub as string }).setProtectedHeader({ alg: "HS256" });
    const headers = { Authorization: `Bearer ${await jwt.sign(new TextEncoder().encode(secret))}` };
    return (await worker.sendJson("POST", calls, { json: 1 }, headers)).status;
  };
  for (const sub of ["auth0|1", " anna  ü ", undefined]) expect(await statusAs(sub)).toBe(200);
  for (const sub of ["", 7, ["anna"], "a".repeat(256), "\ud800"]) expect(await statusAs(sub)).toBe(403);
  expect(callers).toEqual(["auth0|1", " anna  ü ", null]);
});

test("each caller can have a log in a family whose other parts have 55 characters", async () => {
  const { as, client, callers } = await withCallers();
  const wallets = defineLog(`${"w".repeat(54) as "w"}/:user`, z.int());
  const statusAs = async (name: string) =>
    (await as(["call"], "in/", name).sendJson("POST", calls, { json: 1 })).status;
  const runs = fc.tuple(fc.constantFrom(..."a_@я語🌲"), fc.integer({ min: 1, max: 50 }));
  const names = fc
    .array(runs, { minLength: 1, maxLength: 3 })
    .map((all) => all.map(([letter, count]) => letter.repeat(count)).join(""));

  const property = fc.asyncProperty(names, async (user) => {
    const status = await statusAs(user);
    await Promise.allSettled([client.handler("other").call("in/a", { json: 1 }, { caller: user })]);
    const fits = isLogName(wallets.of({ user }).name);
    expect([status, callers.splice(0)]).toEqual(fits ? [200, [user, user]] : [403, []]);
  });
  await fc.assert(property, {
    numRuns: 25,
    examples: [["я".repeat(41)], ["a".repeat(200)], ["a".repeat(201)]],
  });
});

test("a caller's name must also fit in the spelling of the handler's family", async () => {
  const logs = withSpelling("colon").defineLog("in/:id", z.int());
  const { as } = await setUp({ logs, expose: { call: z.int() } });
  const call = (user: string) =>
    as(["call", "create"], "in/", user).sendJson("POST", `${path}/calls`, { json: 1 });
  expect(await call("@".repeat(66))).toMatchObject({ status: 200 });
  expect(await call("@".repeat(67))).toMatchObject({ status: 403 });
});

test("no write can forge a caller with the stored header", async () => {
  const { app, as, callers } = await withCallers();
  const mallory = as(["read", "append", "call", "admin"], "in/", "mallory");
  for (const name of [CALL_HEADER, CALL_HEADER.replace("t", "\\u0074")]) {
    const record = `{"json":1,"headers":{"${name}":"other anna"}}`;
    const init = {
      body: record,
      headers: { "Content-Type": "application/json", [CALL_HEADER]: "other anna" },
    };
    await mallory.append("in/a", `{"records":[${record}]}`);
    await mallory.append("in/a", record, { "Content-Type": "application/x-ndjson" });
    await mallory.send("PUT", `/v1/stream/in/${name.length}`, init);
    await mallory.send("POST", `/v1/stream/in/${name.length}`, init);
    await app.pass(100);
    await mallory.send("POST", calls, init);
    expect(callers.splice(0)).toEqual([null, null, null, null, "mallory"]);
  }
  expect((await mallory.send("POST", "/v1/cluster/restore")).status).toBe(403);
});

test("a fork does not make its source's calls again", async () => {
  const { app, client, callers } = await withCallers();
  await client.handler("other").call("in/a", { json: 1 }, { caller: "anna" });
  await client.log("in/a").fork("in/b");
  app.append("in/b", 2);
  await app.untilIdle();
  expect(callers).toEqual(["anna", null]);
});

test("an output or a timer has no caller, even as a copy of a call", async () => {
  const { app, client, callers } = await withCallers((record, { emit, log }) => {
    if (record.seq > 0) return;
    emit(log, record);
    emit(log, record, { delay: 0 });
  });
  await client.handler("other").call("in/a", { json: 1 }, { caller: "anna" });
  await app.untilIdle();
  expect(callers).toEqual(["anna", null, null]);
});

test("a caller survives a restore, a replay, and the retry of a dead letter whose record is trimmed", async () => {
  const callers: (string | null)[] = [];
  const run = ({ caller }: HandlerRecord): void => {
    if (callers.push(caller) === 2) throw new Error("out of ink");
  };
  const handler = defineHandler("bill", { logs: "in/*", maxRetries: 0 }, { form: "record", run });
  const { app, client } = await withCallers();
  await app.deployAll([other(() => {})]);
  app.operate({ kind: "delete" });
  await client.handler("other").call("in/a", { json: 1 }, { caller: "anna" });

  const copy = await laterApp();
  await restore(copy, await fileOf(app));
  await copy.deployAll([handler, other(() => {})]);
  await copy.untilIdle();
  copy.operate({ kind: "replay", log: "in/a", at: copy.now, from: { seq: 0 }, emits: false });
  await copy.untilIdle();
  copy.do({ kind: "trim", name: "in/a", before: 1, force: true });
  copy.redrive();
  await copy.untilIdle();
  expect([callers, copy.letters()]).toEqual([["anna", "anna", "anna"], []]);
});

test("nobody can take another's call id, or read its result", async () => {
  const { api, as } = await withCallers();
  const key = { "Idempotency-Key": "x" };
  const append = (id: string) => api.append("in/a", '{"records":[{"json":1}]}', { "Idempotency-Key": id });
  expect([(await append("x")).status, (await append('"x,"')).status]).toEqual([200, 400]);
  const everyone = [
    [as(["call"], "in/", "anna"), "", "anna"],
    [as(["call"], "in/", "ben"), "", "ben"],
    [as(["call"], "in/"), "", null],
    [api, "", null],
    [api, "?caller=anna", "anna"],
    [api, "?caller=ben", "ben"],
  ] as const;
  for (const duplicate of [false, true])
    for (const [at, [by, query, result]] of everyone.entries()) {
      const { json } = await by.sendJson("POST", calls + query, { json: 1 }, key);
      expect(json).toEqual({ seq: at + 1, duplicate, result });
    }

  // A record that the schema rejects is still looked up, in case it is a repeat.
  await api.sendJson("POST", `${calls}?caller=cleo`, { json: "paid" }, key);
  const repeat = await as(["call"], "in/", "cleo").sendJson("POST", calls, { json: "paid" }, key);
  expect(repeat).toMatchObject(problem(422, "invalid-value"));
});

test("a restore accepts the producer id of any call, and an append accepts none", () => {
  const caller = fc.record({ name: fc.option(fc.string({ unit: "binary" })), isUser: fc.boolean() });
  const id = fc.oneof(fc.string().filter(isProducerId), fc.constant("x".repeat(255)));
  const stored = fc.tuple(caller, id).map((call) => producerIdOf(...call));
  fc.assert(fc.property(stored, (one) => isStoredProducerId(one) && !isProducerId(one)));
});
