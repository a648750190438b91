/** The rule of decision 74: a user's call stores the output of `expose.call`, as JSON. */
import type { StandardSchemaV1 } from "@standard-schema/spec";
import fc from "fast-check";
import * as v from "valibot";
import { describe, expect, test } from "vitest";
import * as z from "zod";
import { OutcomeUnknownError, Timberline } from "../../../../src/client/index.ts";
import { declarations } from "../../../../src/handlers/isolate/declarations.ts";
import type { HandlerOptions, HandlerRecord } from "../../../../src/handlers/runner/definition.ts";
import { other, path, setUp } from "../../../support/handlers/api/call-fixture.ts";
import { problem } from "../../../support/worker/api/harness.ts";

const calls = `${path.replace("bill", "other")}/calls`;
const echo = (options: Partial<HandlerOptions>) => other(({ jsonText }: HandlerRecord) => jsonText, options);
const refused = problem(422, "invalid-value");
const advised = problem(422, "invalid-value", { detail: expect.stringContaining("Transform values in") });
const stored = (result: string) => ({ status: 200, json: { result } });

/** A call's result is its stored text. Only the Worker gets the options, so the runner runs no schema. */
async function exposing(options: Partial<HandlerOptions>, beside: Partial<HandlerOptions> = {}) {
  const fixture = await setUp({ logs: "none" }, echo({}));
  declarations().splice(0, 2, fixture.app.definition(beside), echo(options));
  const user = fixture.as(["call", "admin"], "in/", "mallory", { burstCalls: 1e4, burstBytes: 1e7 });
  const send = (json: string, id?: string) => {
    const headers = { "Content-Type": "application/json", ...(id && { "Idempotency-Key": id }) };
    return user.send("POST", calls, { body: `{"json":${json}}`, headers });
  };
  return { ...fixture, user, send };
}

function counted(schema: StandardSchemaV1, name: string, runs: string[]): StandardSchemaV1 {
  const validate = (value: unknown) => {
    runs.push(name);
    return schema["~standard"].validate(value);
  };
  return { "~standard": { version: 1, vendor: "test", validate } };
}

const zodBid = z.object({ type: z.literal("bid"), amount: z.int(), note: z.string().trim().default("") });
const valibotBid = v.object({
  type: v.literal("bid"),
  amount: v.pipe(v.number(), v.safeInteger()),
  note: v.optional(v.pipe(v.string(), v.trim()), ""),
});

/** The text of a bid with blanks, escapes, and unknown and repeated keys. */
const bidText = fc
  .array(
    fc.oneof(
      fc.constantFrom('"type":"paid"', '"\\u0074ype" : "b\\u0069d"', '"amount":1.0e2', '"amount":"7"'),
      fc.constantFrom('"__proto__":{"type":"paid"}', '"toJSON":1', '"more":[[{"type":"paid"}]]'),
      fc.integer().map((amount) => `"amount":${amount}`),
      fc.string({ unit: "grapheme" }).map((note) => `"note":${JSON.stringify(` ${note}`)}`),
      fc.nat(20_000).map((blanks) => `"type":${" ".repeat(blanks)}"bid"`),
    ),
  )
  .map((members) => `{${['"amount":1', '"type":"bid"', ...members]}}`);

describe.each([
  {
    library: "Zod",
    bid: zodBid,
    reordering: z.looseObject({ note: z.string() }).refine(async () => true),
    changing: [
      z.object({ amount: z.int() }),
      zodBid.extend({ more: z.int().default(1) }),
      zodBid.extend({ type: z.literal("ask").catch("ask") }),
    ],
    transformed: (change: (bid: { amount: number }) => unknown) => zodBid.transform(change),
  },
  {
    library: "Valibot",
    bid: valibotBid,
    reordering: v.looseObjectAsync({ note: v.string() }),
    changing: [
      v.object({ amount: v.number() }),
      v.object({ ...valibotBid.entries, more: v.optional(v.number(), 1) }),
      v.object({ ...valibotBid.entries, type: v.fallback(v.literal("ask"), "ask") }),
    ],
    transformed: (change: (bid: { amount: number }) => unknown) =>
      v.pipe(
        valibotBid,
        v.transform((bid) => change(bid)),
      ),
  },
])("with $library", ({ bid, reordering, changing, transformed }) => {
  const aBid = '{"type":"bid","amount":1}';

  test("any text stores the output, for two runs of expose.call and one of each other schema", async () => {
    const runs: string[] = [];
    const { app, send } = await exposing(
      { expose: { call: counted(bid, "call", runs) }, schema: counted(transformed(String), "own", runs) },
      { expose: { call: counted(reordering, "beside", runs) }, schema: counted(bid, "its own", runs) },
    );
    const statuses: number[] = [];
    const property = fc.asyncProperty(bidText, fc.boolean(), async (text, hasId) => {
      const answer = await send(text, hasId ? `${statuses.length}` : undefined);
      statuses.push(answer.status);
      const outcome = [answer.status, answer.json.result, runs.splice(0)];
      const { type, amount, note = "" } = JSON.parse(text);
      const output = JSON.stringify({ type, amount, note: note.trim() });
      if (Buffer.byteLength(`{"json":${text}}`) > 16_384) expect(outcome).toEqual([413, undefined, []]);
      else if (type !== "bid" || amount === "7") expect(outcome).toEqual([422, undefined, ["call"]]);
      else expect(outcome).toEqual([200, output, ["call", "call", "beside", "own", "its own"]]);
    });
    await fc.assert(property, {
      examples: [
        [aBid, true],
        ["{}", true],
        [aBid.padEnd(20_000), true],
      ],
    });
    expect(app.read("in/a")).toHaveLength(statuses.filter((status) => status === 200).length);
  });

  test("an output that a schema would change or refuse is not stored", async () => {
    const { app, client, send } = await exposing({});
    const transforms = [
      transformed((value) => ({ ...value, amount: 100 * value.amount })),
      transformed(({ amount }) => ({ cents: amount })),
      transformed((value) => ({ ...value, id: crypto.randomUUID() })),
      ...[1n, Number.NaN, new Set([1]), "\ud83d"].map((more) => transformed((value) => ({ ...value, more }))),
      transformed(() => undefined),
    ];
    const plain = echo({ expose: { call: bid } });
    for (const handlers of [
      ...transforms.map((call) => [echo({ expose: { call } })]),
      ...changing.map((call) => [plain, app.definition({ expose: { call } })]),
      [echo({ expose: { call: bid }, schema: z.string() })],
    ]) {
      declarations().splice(0, 2, ...handlers);
      expect(await send(aBid, "x")).toMatchObject(advised);
    }
    expect((await client.logsPage()).logs).toEqual([]);
  });
});

test("a repeated key is stored once, and a schema with two uses still runs twice", async () => {
  const runs: string[] = [];
  const schema = counted(zodBid.omit({ note: true }), "bid", runs);
  const { send } = await exposing({ schema, expose: { call: schema } });
  expect(await send('{"type":"paid","type":"bid","amount":1}')).toMatchObject(
    stored('{"type":"bid","amount":1}'),
  );
  expect(runs).toHaveLength(2);
});

test("a repeat is known by the text that was sent", async () => {
  const { send } = await exposing({ expose: { call: z.object({ id: z.number().default(Math.random) }) } });
  const first = (await send("{}", "x")).json;
  expect(JSON.parse(first.result)).toEqual({ id: expect.any(Number) });
  expect((await send("{}", "x")).json).toEqual({ ...first, duplicate: true });
  expect(await send("{ }", "x")).toMatchObject(problem(422, "batch-mismatch"));
});

test("an integer is stored exactly, or refused", async () => {
  const { send } = await exposing({ expose: { call: z.unknown() } });
  const integer = fc.oneof(fc.bigInt(2n ** 53n - 9n, 2n ** 53n + 9n), fc.bigInt(-(10n ** 20n), 10n ** 20n));
  const property = fc.asyncProperty(integer, fc.constantFrom("", ".0", "E+0"), async (number, suffix) => {
    const isExact = JSON.stringify(Number(number)) === `${number}`;
    expect(await send(`["\\\\",${number}${suffix}]`)).toMatchObject(
      isExact ? stored(`["\\\\",${number}]`) : refused,
    );
  });
  await fc.assert(property);
  for (const text of ["1e999", "90071992.54740993e8"]) expect(await send(text)).toMatchObject(refused);
  for (const text of ["1e+21", "0.30000000000000004", '"\\"9007199254740993"'])
    expect(await send(text)).toMatchObject(stored(text));
});

describe("the size of a user's call", () => {
  test.each([
    [16_384, {}],
    [100, { maxCallBytes: 100 }],
    [40_000, { maxCallBytes: 40_000 }],
  ])("is at most %i bytes, as sent and as stored", async (limit, size) => {
    const call = z.union([z.string(), z.int().transform((bytes) => "é".padEnd(bytes - 3))]);
    const { send } = await exposing({ expose: { call, ...size } });
    const bodyOf = (bytes: number) => '""'.padEnd(bytes - '{"json":}'.length);
    for (const json of [bodyOf(limit), `${limit}`]) expect((await send(json)).status).toBe(200);
    for (const json of [bodyOf(limit + 1), `${limit + 1}`, bodyOf(1_000_000), "{".repeat(limit)])
      expect(await send(json, "x")).toMatchObject(problem(413, "too-large", { bytes_max: limit }));
  });

  test("does not bind a token for all logs, whose text is kept even in a user's name", async () => {
    const { client } = await exposing({ expose: { call: z.unknown(), maxCallBytes: 10 } });
    const jsonText = "[ 9007199254740993 ]";
    expect(await client.handler("other").call("in/a", { jsonText }, { caller: "anna" })).toBe(jsonText);
  });

  test("under a lower limit does not make the client deny a call whose answer was lost", async () => {
    const { app, user } = await exposing({ expose: { call: z.string() } });
    const url = "http://timberline.localhost";
    const fetch = async (address: string, init: RequestInit) => {
      const response = await user.request("POST", address.slice(url.length), init);
      declarations()[1] = echo({ expose: { call: z.string(), maxCallBytes: 10 } });
      return response.ok ? new Response("Bad gateway", { status: 502 }) : response;
    };
    const call = () => new Timberline({ url, fetch }).handler("other").call("in/a", { json: "hello" });
    await expect(call()).rejects.toBeInstanceOf(OutcomeUnknownError);
    await expect(call()).rejects.toMatchObject({ problem: { kind: "too-large", bytesMax: 10 } });
    expect(app.read("in/a")).toEqual(["hello"]);
  });
});
