import fc from "fast-check";
import { expect, expectTypeOf, it, onTestFinished } from "vitest";
import * as z from "zod";
import { defineLog, encodeId, Timberline, withSpelling } from "../../../../src/client/index.ts";
import { declarations } from "../../../../src/handlers/isolate/declarations.ts";
import type { HandlerContext, HandlerDefinition } from "../../../../src/handlers/runner/definition.ts";
import { registeredHandler } from "../../../../src/handlers/runner/registry.ts";
import { valuesIn } from "../../../support/handlers/rules/records.ts";
import { anyId, anySpelling, releasedEncodeId } from "../../../support/id-spellings.ts";
import { handle, handleBatch } from "./declaring.ts";
import { eachBatch, eachRecord, jobOf, runner } from "./invoking.ts";

const Order = z.object({ price: z.number() });
const orders = defineLog("shops/:shop/orders/:user", Order);
const invoices = defineLog("invoices/:user", z.object({ total: z.number() }));

/** The handler that the test has declared. Later tests of the API must not list it. */
function declared(): HandlerDefinition {
  onTestFinished(() => {
    declarations().length = 0;
  });
  return registeredHandler("typed") as HandlerDefinition;
}

it("a family gives a handler its logs, its schema and the parameters", async () => {
  handle("typed", { logs: orders }, ({ json }, { emit, params }) => {
    expectTypeOf(json).toEqualTypeOf<{ price: number }>();
    expectTypeOf<keyof typeof params>().toEqualTypeOf<"shop" | "user">();
    emit(invoices.of(params), { json: { total: json.price } });
  });
  const handler = declared();
  expect(handler.pattern).toBe("shops/*/orders/*");
  const job = jobOf([{ prize: 1 }, { price: 2 }], { log: "shops/eu/orders/ada" });
  const handled = await runner().run(handler, job);
  expect(handled).toMatchObject({ skipped: [{ seq: 10 }], outputs: [{ log: "invoices/ada" }] });
  expect(valuesIn(handled.outputs)).toEqual([{ total: 2 }]);
});

it("a handler gets decoded ids, passes records on as they were, and emits no stripped key", async () => {
  const Cents = z.object({ price: z.number().transform((price) => price * 100) });
  const copies = defineLog("copies", Cents);
  const users = defineLog("copies", z.object({ id: z.string() }));
  handle("typed", { logs: defineLog("in/:id", Cents) }, (record, { emit, params }) => {
    const user = { id: params.id, passwordHash: "x" };
    emit(copies, record);
    emit(users, { json: user });
  });
  const { outputs } = await runner().run(declared(), jobOf([{ price: 30 }], { log: "in/auth0|1:3A2" }));
  expect(valuesIn(outputs)).toEqual([{ price: 30 }, { id: "auth0|1:2" }]);
});

it("`of(params)` is the record's own log, or the function does not run", async () => {
  const lots = defineLog("lots/:lot", z.int());
  const named: string[] = [];
  handle("typed", { logs: lots }, (_, { params }) => named.push(lots.of(params).name));
  const handler = declared();
  const run = (part: string) => runner().run(handler, jobOf([1], { log: `lots/${part}` }));
  const ends = fc.string({ unit: fc.constantFrom(..."a0:~_.", ":3A", ":3a", ":61", ":D0"), maxLength: 4 });
  const parts = ends.map((end) => `0${end}`);

  const property = fc.asyncProperty(parts, async (part) => {
    const { skipped, failure } = await run(part);
    const refusals = failure === null ? skipped : [failure];
    await run(encodeId(part));
    const encoded = `lots/${encodeId(part)}`;
    expect(named.splice(0)).toEqual(refusals.length > 0 ? [encoded] : [`lots/${part}`, encoded]);
    for (const { error } of skipped) expect(error).toContain(encodeId(part));
  });
  await fc.assert(property, { examples: [["2027:vase"], ["sale~7"]] });
});

it("a family runs for an id in its own spelling. In another, the record waits and names the step", async () => {
  const mixable = fc.constantFrom("default", "colon");
  const spellings = fc.oneof(
    fc.tuple(mixable, mixable),
    fc.tuple(anySpelling, fc.constant("tilde" as const)),
  );
  const forms = fc.constantFrom(eachRecord, eachBatch);
  const property = fc.asyncProperty(anyId, spellings, forms, async (id, [own, stored], form) => {
    const part = releasedEncodeId[stored](id);
    // Such a part can't be told from a name that was never encoded, or from another id.
    fc.pre(own === stored || stored !== "tilde" || part.includes("~"));
    const ids: unknown[] = [];
    const logs = withSpelling(own).defineLog("users/:id/notes", z.int());
    const handler = form((_, { params }) => ids.push(params.id), { logs });
    const { next, skipped, failure } = await runner().run(
      handler,
      jobOf([1, 2], { log: `users/${part}/notes` }),
    );

    expect(skipped).toEqual([]);
    if (part === releasedEncodeId[own](id)) expect([new Set(ids), next]).toEqual([new Set([id]), 12]);
    else {
      expect([ids, next]).toEqual([[], 10]);
      expect(failure).toMatchObject({ cause: "state", error: expect.stringContaining('0.2.0, "Upgrading"') });
    }
  });
  await fc.assert(property, { numRuns: 300 });
});

it.each(["2027:vase", "sale~7", "ad:61", "a~61"])(
  "a record in lots/%s, which is no escaped id, becomes a dead letter",
  async (part) => {
    const handler = eachRecord(() => {}, { logs: defineLog("lots/:lot", z.int()) });
    const handled = await runner().run(handler, jobOf([1], { log: `lots/${part}` }));
    expect(handled).toMatchObject({ skipped: [{ seq: 10 }], failure: null });
  },
);

it("a client's typed log is a source too", () => {
  const logs = new Timberline({ url: "https://log.test" }).log("orders", { schema: Order });
  handleBatch("typed", { logs }, (batch) => {
    expectTypeOf(batch.map(({ json }) => json)).toEqualTypeOf<{ price: number }[]>();
  });
  expect(declared()).toMatchObject({ pattern: "orders", schema: Order });
});

it("a handler can't have two schemas", () => {
  expect(() => eachRecord(() => {}, { logs: orders, schema: z.int() })).toThrow("already have a schema");
});

const mine = invoices.of({ user: "ada" });
const slow = z.int().refine(async () => true);

it.each<[string, (emit: HandlerContext["emit"]) => void]>([
  // @ts-expect-error The field is misspelled.
  ["does not fit the schema of invoices/ada: total", (emit) => emit(mine, { json: { totl: 1 } })],
  // @ts-expect-error It takes only JSON.
  ["only accepts json", (emit) => emit(mine, { data: "1" })],
  // @ts-expect-error It needs `of`.
  ["is a family", (emit) => emit(invoices, { json: { total: 1 } })],
  ["expected date", (emit) => emit(defineLog("days", z.date()), { json: new Date() })],
  ["is asynchronous", (emit) => emit(defineLog("slow", slow), { json: 1 })],
  ["its own output", (emit) => emit(defineLog("in/b", z.int()), { json: 1 })],
])("emit to a definition gives the record up at once: %s", async (error, body) => {
  const handler = eachRecord((_, { emit }) => body(emit));
  expect(await runner().run(handler, jobOf([0]))).toMatchObject({
    outputs: [],
    skipped: [{ seq: 10, error: expect.stringContaining(error) }],
  });
});

it("the initial state gives the state its type", () => {
  handle("typed", { logs: orders, state: { total: 0, isPaid: false } }, (_, { state }) => {
    expectTypeOf(state).toEqualTypeOf<{ total: number; isPaid: boolean }>();
  });
  expect(declared().hasState).toBe(true);
});
