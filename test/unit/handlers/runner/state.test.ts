import { describe, expect, it } from "vitest";
import { RESULT_BYTES_MAX, STATE_BYTES_MAX } from "../../../../src/handlers/rules/app-state.ts";
import type { HandlerContext } from "../../../../src/handlers/runner/definition.ts";
import { NonRetryableError } from "../../../../src/handlers/runner/errors.ts";
import { CALL_HEADER } from "../../../../src/log/limits.ts";
import { encodeRecords } from "../../../../src/log/records.ts";
import { valuesIn } from "../../../support/handlers/rules/records.ts";
import { range } from "../../../support/range.ts";
import { eachBatch, eachRecord, jobOf, runner } from "./invoking.ts";

const options = { state: { seen: [] }, timeout: 1 };
const seenIn = ({ state }: HandlerContext) => (state as { seen: unknown[] }).seen;

/** Adds each value to the state, emits it, and then returns what `finish` does. */
const collecting = (finish: (json: unknown, context: HandlerContext) => unknown = () => {}) =>
  eachRecord((record, context) => {
    seenIn(context).push(record.json);
    context.emit("out", record);
    return finish(record.json, context);
  }, options);

/** A job with the values 0, 1, and so on. Each is a call to the handler at its index. */
function callsTo(...handlers: readonly string[]) {
  const records = handlers.map(
    (name, at) => ({ format: "json", headers: [[CALL_HEADER, name]], value: Buffer.from(`${at}`) }) as const,
  );
  return jobOf({ count: handlers.length, records: encodeRecords(records) });
}

/** A state that code with these initial fields has stored. */
const stored = (state: object, fields = ["seen"], version = 0) => ({
  json: JSON.stringify(state),
  fields,
  version,
});

describe("the state", () => {
  it("goes from record to record, and never to another log", async () => {
    const jobs = [jobOf([1, 2]), jobOf([3], { emits: false }), jobOf([5], { state: stored({ seen: [4] }) })];
    const states = [[1, 2], [3], [4, 5]].map((seen, at) => [at, { state: stored({ seen }) }]);
    expect(await runner().reports(collecting(), jobs)).toMatchObject([states]);
  });

  it("gets new fields, and keeps unknown ones", async () => {
    const { state } = await runner().run(collecting(), jobOf([1], { state: stored({ old: 1 }, ["old"]) }));
    expect(state).toEqual(stored({ old: 1, seen: [1] }, ["old", "seen"]));
  });

  it("keeps its own value of a field that the initial state gains", async () => {
    const { state } = await runner().run(collecting(), jobOf([1], { state: stored({ seen: [0] }, []) }));
    expect(state).toEqual(stored({ seen: [0, 1] }));
  });

  it.each([
    ["deletes", (stock: object) => Reflect.deleteProperty(stock, "lamp")],
    ["sets to undefined", (stock: object) => Reflect.set(stock, "lamp", undefined)],
  ])("never gets back a field that its function %s, even across a rollback", async (_, remove) => {
    let sold = 0;
    const sell = (_: unknown, { state }: HandlerContext) => {
      const stock = state as { lamp?: number };
      if (stock.lamp === undefined) return;
      sold += 1;
      stock.lamp -= 1;
      if (stock.lamp === 0) remove(stock);
    };
    let state = null;
    for (const initial of [{ lamp: 2 }, { chair: 1 }, { lamp: 2 }]) {
      const job = jobOf([0, 1, 2], { state });
      state = (await runner().run(eachRecord(sell, { state: initial }), job)).state ?? job.state;
    }
    expect(sold).toBe(2);
  });

  it.each([null, stored({}, [])])(
    "keeps a default that a record has seen, beginning with %j",
    async (old) => {
      const planBy = (plan: string) => eachRecord((_, { state }) => state, { state: { plan } });
      const { state } = await runner().run(planBy("basic"), jobOf([0], { state: old }));
      expect(await runner().run(planBy("trial"), { ...callsTo("bill"), state })).toMatchObject({
        results: [{ json: '{"plan":"basic"}' }],
        state: null,
      });
    },
  );

  it.each([
    ["throws", () => Promise.reject(new Error("503")), [0]],
    ["is skipped", () => Promise.reject(new NonRetryableError("no")), [0, 2]],
    ["times out", () => new Promise(() => {}), [0]],
  ])("is not changed by a call that %s", async (_, fail, seen) => {
    const handler = collecting((json) => json === 1 && fail());
    expect((await runner().run(handler, jobOf([0, 1, 2]))).state).toEqual(stored({ seen }));
  });

  it("is not changed through the object of an earlier call", async () => {
    let kept: unknown[] = [];
    const handler = collecting((_, context) => {
      kept.push("late");
      kept = seenIn(context);
    });
    expect((await runner().run(handler, jobOf([0, 1]))).state).toEqual(stored({ seen: [0, 1] }));
  });

  const circular: Record<string, unknown> = {};
  circular.self = circular;

  it.each<[string, unknown]>([
    ["state.seen[1] is an instance of Map", new Map()],
    ["state.seen[1].at is an instance of Date", { at: new Date(0) }],
    ["state.seen[1] is NaN", Number.NaN],
    ["state.seen[1] is undefined", undefined],
    ["state.seen[1] is a bigint", 1n],
    ["state.seen[1].toJSON is a function", { toJSON: () => 1 }],
    ["state.seen[1].self is a circular reference", circular],
    ["state.seen[1] is an array with named fields", Object.assign([], { ann: 1 })],
    ["128 levels deep", JSON.parse("[".repeat(200) + "]".repeat(200))],
    ["The limit is 131072", "é".repeat(STATE_BYTES_MAX / 2)],
  ])("is refused, and the record has no effect: %s", async (text, value) => {
    const handler = collecting((_, context) => seenIn(context).push(value));
    const skipped = [{ error: expect.stringContaining(text) }];
    expect(await runner().run(handler, callsTo("bill"))).toMatchObject({
      state: null,
      outputs: [],
      results: [],
      skipped,
    });
  });
});

describe("a migration", () => {
  const old = stored({ euros: 3 }, ["euros"], 1);
  const toCents = ({ euros }: { euros: number }) => ({ cents: 100 * euros });
  const inCents = (step: (state: never) => unknown, run = () => {}) => {
    const migrations = { 2: step as () => object, 3: (state: object) => ({ ...state, limit: 9 }) };
    return eachRecord(run, { state: { cents: 0, limit: 1 }, version: 3, migrations });
  };

  it.each([
    ["a step names as undefined", () => ({ cents: undefined }), old],
    ["the function has deleted", (state: object) => state, stored({}, ["cents"], 1)],
  ])("does not fill in a field that %s", async (_, step, state) => {
    const handled = await runner().run(inCents(step), jobOf([0], { state }));
    expect(handled.state).toEqual(stored({ limit: 9 }, ["cents", "limit"], 3));
  });

  it("runs once, and is stored with the next record", async () => {
    const { state } = await runner().run(inCents(toCents), jobOf([0, 1], { state: old }));
    expect(state).toEqual(stored({ cents: 300, limit: 9 }, ["cents", "limit"], 3));
    expect(await runner().run(inCents(toCents), jobOf([2], { state }))).toMatchObject({
      next: 11,
      state: null,
    });
  });

  it("is not stored if no record succeeds, so a rollback can still use the state", async () => {
    const handler = inCents(toCents, () => Promise.reject(new NonRetryableError("no")));
    expect(await runner().run(handler, jobOf([0], { state: old }))).toMatchObject({ next: 11, state: null });
  });

  it.each([
    ["from version 1 to 2 failed: SyntaxError", () => JSON.parse("{"), old],
    ["state must be a plain object", () => {}, old],
    ["state is an instance of Promise", async () => ({}), old],
    ["state.cents is NaN", toCents, stored({}, [], 1)],
    ["from version 0 to 1 is missing", toCents, { ...old, version: 0 }],
    ['lacks the field "cents". Add it to the last step', () => ({}), old],
    ['lacks the field "cents"', () => ({}), stored({ cents: 1 }, ["cents"], 1)],
    ["has version 4, but the code has only 3", toCents, { ...old, version: 4 }],
  ])("that is impossible changes nothing, and gives up no record: %s", async (text, migrate, state) => {
    const cause = state.version > 3 ? "version" : "state";
    expect(await runner().run(inCents(migrate), { ...callsTo("bill"), state })).toMatchObject({
      next: 10,
      state: null,
      skipped: [],
      failure: { cause, error: expect.stringContaining(text) },
    });
  });

  it.each([
    ["needs migrations[1]", { state: {}, version: 1 }],
    ["needs a version", { state: {}, migrations: { 1: toCents } }],
    ["needs the option state", { version: 1, migrations: { 1: toCents } }],
    ["version must be", { state: {}, version: 1.5, migrations: { 1: toCents } }],
  ])("is checked at startup: %s", (text, options) => {
    expect(() => eachRecord(() => {}, options)).toThrow(text);
  });
});

describe("a result", () => {
  it("is only kept for a call to this handler, which does not see the header", async () => {
    const handler = eachRecord(({ json, headers }) => [headers, new Map(), undefined, null][Number(json)]);
    expect(await runner().run(handler, callsTo("bill", "other", "bill", "bill"))).toMatchObject({
      results: [
        { seq: 10, json: "{}" },
        { seq: 12, json: null },
        { seq: 13, json: "null" },
      ],
      skipped: [],
    });
  });

  it.each([
    ["result.total is Infinity", { total: 1 / 0 }],
    ["The limit is 65536", "x".repeat(RESULT_BYTES_MAX)],
  ])("is refused, and the record has no effect: %s", async (text, value) => {
    const result = await runner().run(
      collecting(() => value),
      callsTo("bill", "other"),
    );
    const skipped = [{ seq: 10, error: expect.stringContaining(text) }];
    expect(result).toMatchObject({ state: stored({ seen: [1] }), results: [], skipped });
    expect(valuesIn(result.outputs)).toEqual([1]);
  });

  it("counts towards the size of its job", async () => {
    const handler = eachRecord(() => "x".repeat(60_000));
    expect((await runner().run(handler, callsTo(...range(0, 9).map(() => "bill")))).next).toBe(14);
  });

  it("of handleBatch comes from a batch with only that record", async () => {
    const handler = eachBatch((all, context) => seenIn(context).push(all.map(({ json }) => json)), options);
    expect(await runner().run(handler, callsTo("other", "other", "bill", "other"))).toMatchObject({
      state: stored({ seen: [[0, 1], [2], [3]] }),
      results: [{ seq: 12, json: "2" }],
    });
  });
});
