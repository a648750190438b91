import { describe, expect, it } from "vitest";
import { CALL_HEADER, RESULT_BYTES_MAX, STATE_BYTES_MAX } from "../../src/core/handlers/app-state.ts";
import { encodeRecords } from "../../src/core/log/records.ts";
import type { HandlerContext } from "../../src/runner/definition.ts";
import { NonRetryableError } from "../../src/runner/errors.ts";
import { range, valuesIn } from "../core/handlers/records.ts";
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

describe("the state", () => {
  it("goes from record to record, and never to another log", async () => {
    const jobs = [jobOf([1, 2]), jobOf([3], { emits: false }), jobOf([5], { state: '{"seen":[4]}' })];
    const states = [[1, 2], [3], [4, 5]].map((seen, at) => [at, { state: JSON.stringify({ seen }) }]);
    expect(await runner().reports(collecting(), jobs)).toMatchObject([states]);
  });

  it("gets new fields and keeps unknown ones, but is not written for that alone", async () => {
    const old = jobOf([1], { state: '{"old":1}' });
    expect((await runner().run(collecting(), old)).state).toBe('{"seen":[1],"old":1}');
    for (const job of [old, jobOf([1])])
      expect(
        await runner().run(
          eachRecord(() => {}, options),
          job,
        ),
      ).toMatchObject({ next: 11, state: null });
  });

  it("gets a deleted field back at the next record, as it would in the next job", async () => {
    const handler = collecting(
      (json, { state }) => json === 0 && Reflect.set(Object(state), "seen", undefined),
    );
    expect(await runner().run(handler, jobOf([0, 1]))).toMatchObject({ state: '{"seen":[1]}', skipped: [] });
  });

  it.each([
    ["throws", () => Promise.reject(new Error("503")), [0]],
    ["is skipped", () => Promise.reject(new NonRetryableError("no")), [0, 2]],
    ["times out", () => new Promise(() => {}), [0]],
  ])("is not changed by a call that %s", async (_, fail, seen) => {
    const handler = collecting((json) => json === 1 && fail());
    expect((await runner().run(handler, jobOf([0, 1, 2]))).state).toBe(JSON.stringify({ seen }));
  });

  it("is not changed through the object of an earlier call", async () => {
    let kept: unknown[] = [];
    const handler = collecting((_, context) => {
      kept.push("late");
      kept = seenIn(context);
    });
    expect((await runner().run(handler, jobOf([0, 1]))).state).toBe('{"seen":[0,1]}');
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
    expect(result).toMatchObject({ state: '{"seen":[1]}', results: [], skipped });
    expect(valuesIn(result.outputs)).toEqual([1]);
  });

  it("counts towards the size of its job", async () => {
    const handler = eachRecord(() => "x".repeat(60_000));
    expect((await runner().run(handler, callsTo(...range(0, 9).map(() => "bill")))).next).toBe(14);
  });

  it("of handleBatch comes from a batch with only that record", async () => {
    const handler = eachBatch((all, context) => seenIn(context).push(all.map(({ json }) => json)), options);
    expect(await runner().run(handler, callsTo("other", "other", "bill", "other"))).toMatchObject({
      state: '{"seen":[[0,1],[2],[3]]}',
      results: [{ seq: 12, json: "2" }],
    });
  });
});
