/**
 * The rule of decision 66: a token with `call` and `state` can store only what fits `expose.call`, and learns
 * only its own results and the fields in `expose.state`.
 */
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import * as z from "zod";
import type { HandlerContext, HandlerRecord } from "../../../../src/handlers/runner/definition.ts";
import type { Action } from "../../../../src/protocol/auth/grant.ts";
import { other, setUp } from "../../../support/handlers/api/call-fixture.ts";
import { problem } from "../../../support/worker/api/harness.ts";

const SECRET = "nobody-may-see-this";
const lot = "/v1/handlers/other/logs/lots%2Fa";
const calls = `${lot}/calls`;
const bid = z.object({ amount: z.int() });
/** Its first branch would take a bid that carries a `type` along. */
const command = z.union([z.object({ type: z.literal("paid") }), z.object({ reserve: z.string() }), bid]);
const paid = { json: { type: "paid" } };

/** An auction whose secret is in a record, the state, a result, an output, a timer and a dead letter. */
async function auction(call: z.ZodType = bid, beside: Parameters<typeof setUp>[0] = {}) {
  const seen: unknown[] = [];
  const run = ({ json }: HandlerRecord<{ amount?: number }>, { state, emit }: HandlerContext): unknown => {
    seen.push(json);
    if (json.amount === 13) throw new Error(SECRET);
    Object.assign(state as object, json);
    if (json.amount !== undefined) return true;
    emit("lots/a/out", { json });
    emit("lots/a/out", { json }, { delay: "1d" });
    return json;
  };
  const options = { logs: "lots/*", schema: command, state: { amount: 0, reserve: "" }, maxRetries: 0 };
  const fixture = await setUp(beside, other(run, { ...options, expose: { call, state: ["amount"] } }));
  await fixture.call({ reserve: SECRET }, "open", lot);
  await fixture.api.appendRecords("lots/a", { json: { amount: 13 } });
  await fixture.app.pass(100);
  seen.length = 0;
  return { ...fixture, seen, user: fixture.as(["call", "state"], "lots/", "mallory") };
}

test.each(["lots/", ""])("of all routes, a bidder with the prefix %j gets only three", async (prefix) => {
  const { app, api, as, seen } = await auction();
  const user = as(["call", "state"], prefix, "mallory");
  const { paths } = (await api.send("GET", "/openapi.json")).json;
  const values = { log: "lots%2Fa", path: "lots/a", prefix: "lots%2F", handler: "other", shard: "main" };
  const { entries } = app;
  const allowed: Record<string, number> = {};
  let refused = 0;
  for (const [template, item] of Object.entries<Record<string, { security?: unknown[] }>>(paths))
    for (const [method, { security }] of Object.entries(item)) {
      const path = template.replace(/\{(\w+)\}/g, (_, name) => Reflect.get(values, name) ?? "1");
      const { status, text, headers } = await (method === "post" || method === "put"
        ? user.sendJson(method.toUpperCase(), path, paid)
        : user.send(method.toUpperCase(), path));
      if (security?.length === 0) {
        expect(text, path).not.toContain(SECRET);
        continue;
      }
      expect([text.includes(SECRET), headers.get("Cache-Control")], path).toEqual([false, "no-store"]);
      // A tag could betray a hidden field, unless it is the random one of decision 69.
      const tag = headers.get("ETag");
      if (tag !== null) {
        expect(tag, path).toMatch(/^W\/"[\da-f-]{36}"$/);
        expect((await user.send("GET", path)).headers.get("ETag"), path).not.toBe(tag);
      }
      if (status === 403) refused += 1;
      else allowed[`${method} ${path}`] = status;
    }
  expect(allowed).toEqual({ [`post ${calls}`]: 422, [`get ${lot}/state`]: 200, "get /v1/sessions": 426 });
  expect(refused).toBeGreaterThan(50);
  expect([app.entries, seen]).toEqual([entries, []]);
});

test("a user sees only the listed fields, and neither errors nor internal commands", async () => {
  const { api, user } = await auction();
  expect((await user.send("GET", `${lot}/state`)).json.state).toEqual({ amount: 0 });
  expect((await api.send("GET", `${lot}/state`)).json.state).toEqual({ amount: 0, reserve: SECRET });
  const failed = await user.sendJson("POST", calls, { json: { amount: 13 } });
  expect(failed).toMatchObject(problem(422, "call-failed", { detail: expect.not.stringContaining(SECRET) }));
  const invalid = await user.sendJson("POST", calls, { json: {} });
  expect(invalid).toMatchObject(problem(422, "invalid-value", { issues: [{ path: ["amount"] }] }));
});

test("only a token that could append a command and look up its result may call with it", async () => {
  const { as } = await auction();
  const sets = (["read", "append", "state", "admin"] as const).reduce<Action[][]>(
    (all, action) => all.flatMap((set) => [set, [...set, action]]),
    [["call"]],
  );
  for (const actions of sets)
    for (const prefix of ["", "lots/"]) {
      const isTrusted = prefix === "" && actions.includes("read") && actions.includes("append");
      const api = as(actions, prefix, "mallory");
      const internal = await api.sendJson("POST", calls, paid);
      const named = await api.sendJson("POST", `${calls}?caller=anna`, { json: { amount: 1 } });
      expect([internal.status, named.status], `${actions} on "${prefix}"`).toEqual([
        isTrusted ? 200 : 422,
        isTrusted && actions.includes("admin") ? 200 : 403,
      ]);
    }
});

describe("a command can't be smuggled in", () => {
  test("beside a bid, however its JSON is written", async () => {
    const { app, user, seen } = await auction();
    const member = fc.constantFrom(
      '"amount":5',
      '"amount":"paid"',
      '"type":"paid"',
      '"\\u0074ype" : "paid"',
      '"type":null',
      '"reserve":"0"',
      '"__proto__":{"type":"paid"}',
      '"toJSON":1e999',
    );
    const property = fc.asyncProperty(fc.array(member), fc.option(fc.uuid()), async (members, id) => {
      const headers = { "Content-Type": "application/json", ...(id && { "Idempotency-Key": id }) };
      await user.send("POST", calls, { body: `{"json":{${members}}}`, headers });
    });
    await fc.assert(property, { examples: [[['"amount":5', '"type":"paid"'], null]] });
    const values = [...seen, ...app.read("lots/a").slice(2)].map((value) => JSON.stringify(value));
    expect(new Set(values)).toEqual(new Set(['{"amount":5}']));
  });

  test("where no schema looks", async () => {
    const { as, app } = await setUp({ expose: { call: z.int().optional() } });
    await app.add(1);
    for (const record of [{ data: "2" }, { base64: "Mg==" }, { json: 2, headers: { type: "paid" } }]) {
      const answer = await as(["call"], "in/").sendJson(
        "POST",
        "/v1/handlers/bill/logs/in%2Fa/calls",
        record,
      );
      expect(answer).toMatchObject(problem(422, "invalid-value"));
    }
  });

  test.each([
    ["catches", bid.extend({ type: z.literal("bid").catch("bid") })],
    ["overwrites", bid.transform((value) => ({ ...value, type: "bid" }))],
    ["hides", bid.transform((value) => ({ ...value, opaque: () => {} }))],
  ])("through a schema that %s it", async (_, schema) => {
    const { user, seen } = await auction(schema);
    await user.sendJson("POST", calls, { json: { amount: 4, type: "paid" } });
    await user.sendJson("POST", calls, { json: { amount: 5 } });
    expect(seen).toEqual([{ amount: 4 }, { amount: 5 }]);
  });

  const anyType = z.object({ type: z.string().default("paid") });
  const onlyBid = z.object({ type: z.literal("bid").catch("bid") });
  const renamed = ({ type }: { type: string }) => ({ kind: type, id: crypto.randomUUID() });
  const lenient = z.object({ type: z.string().transform(() => "bid") });

  test.each([
    ["renamed", lenient.transform(renamed), anyType.transform(renamed), paid.json, []],
    ["left out", onlyBid, anyType, {}, [{ type: "bid" }]],
  ])("under a key that is %s", async (_, call, schema, json, expected) => {
    const seen: unknown[] = [];
    const run = (record: HandlerRecord) => seen.push(record.json);
    const beside = { logs: "lots/*", expose: { call: z.unknown() } };
    const { app, as } = await setUp(beside, other(run, { logs: "lots/*", schema, expose: { call } }));
    for (const to of [calls, calls.replace("other", "bill")])
      await as(["call", "admin"], "lots/").sendJson("POST", to, { json });
    await app.pass(100);
    expect(seen).toEqual(expected);
  });

  test("through another handler of the log", async () => {
    const beside = { logs: "lots/*", expose: { call: z.unknown() } };
    const { app, user, seen } = await auction(bid, beside);
    for (const json of [paid.json, { amount: 4, type: "paid" }, { amount: 5 }])
      await user.sendJson("POST", calls.replace("other", "bill"), { json });
    await app.pass(100);
    expect(seen).toEqual([{ amount: 5 }]);
  });
});

test("a transform belongs in the handler's own schema, and then applies once", async () => {
  const call = z.object({
    euros: z.int(),
    note: z.string().trim(),
    key: z.string().default(() => crypto.randomUUID()),
  });
  const schema = call.transform(({ euros, ...rest }) => ({ cents: 100 * euros, ...rest }));
  const echo = other(({ json }: HandlerRecord) => json, { logs: "lots/*", schema, expose: { call } });
  const user = (await setUp({ schema, expose: { call: schema } }, echo)).as(["call", "admin"], "");
  const record = { json: { euros: 2, note: " a " } };
  const answer = await user.sendJson("POST", calls, record);
  expect(answer.json.result).toEqual({ cents: 200, note: "a", key: expect.any(String) });
  expect(await user.sendJson("POST", "/v1/handlers/bill/logs/in%2Fa/calls", record)).toMatchObject(
    problem(422, "invalid-value", { detail: expect.stringContaining("Transform values in the handler") }),
  );
});

test("a misspelled handler looks like a private one, and nobody is advised to widen a token", async () => {
  const { user } = await auction();
  const ask = async (name: string) => [
    (await user.sendJson("POST", calls.replace("other", name), paid)).json,
    (await user.send("GET", `${lot.replace("other", name)}/state`)).json,
  ];
  const answers = await ask("auctoin");
  expect(answers).toEqual(await ask("bill"));
  for (const { detail } of answers) expect(detail).toMatch(/^No exposed handler has this name(?!.*token)/);
});
