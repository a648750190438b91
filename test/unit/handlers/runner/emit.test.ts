import { describe, expect, it } from "vitest";
import * as z from "zod";
import { STATE_BYTES_MAX } from "../../../../src/handlers/rules/app-state.ts";
import type { HandlerContext, HandlerOptions } from "../../../../src/handlers/runner/definition.ts";
import { BATCH_BYTES_MAX, CALL_HEADER, ENTRY_BYTES_MAX, LAYER_LOG } from "../../../../src/log/limits.ts";
import { decodeRecords, encodeRecords } from "../../../../src/log/records.ts";
import { batchOfTexts, encodeValue, textsIn, valuesIn } from "../../../support/handlers/rules/records.ts";
import { range } from "../../../support/range.ts";
import { eachRecord, jobOf, runner } from "./invoking.ts";

type Emit = HandlerContext["emit"];

const emitting = (body: (emit: Emit) => unknown, options: Partial<HandlerOptions> = {}) =>
  runner().run(
    eachRecord((_, { emit }) => body(emit), options),
    jobOf([0]),
  );

const copying = (options: Partial<HandlerOptions> = {}) =>
  eachRecord((record, { emit }) => emit("out", record), options);

describe("a record that is passed on whole", () => {
  const text = '{"id":674342688083283970, "password":"x"}';
  const job = jobOf(batchOfTexts([text]));

  it("keeps the text of its JSON, also through a schema", async () => {
    for (const handler of [
      copying(),
      copying({ schema: z.object({ password: z.string(), id: z.number() }) }),
    ])
      expect(textsIn((await runner().run(handler, job)).outputs)).toEqual([text]);
  });

  it("does not bring back a field that was removed", async () => {
    const { outputs } = await runner().run(copying({ schema: z.object({ id: z.number() }) }), job);
    expect(valuesIn(outputs)).toEqual([{ id: expect.any(Number) }]);
  });

  it("keeps its bytes and headers in each format", async () => {
    const encode = (value: string) => new TextEncoder().encode(value);
    const records = encodeRecords([
      { format: "binary", headers: [["__proto__", "a"]], value: Uint8Array.of(0, 255) },
      { format: "text", headers: [], value: encode("\ufeffé") },
      { format: "text", headers: [], value: encode("") },
      { format: "json", headers: [["b", ""]], value: encode("null") },
      { format: "json", headers: [], value: encode("[1e999, -0, 1.0]") },
    ]);
    const { outputs } = await runner().run(copying(), jobOf({ count: 5, records }));
    const emitter = { emittedBy: "bill", outputId: expect.any(String) };
    const copies = decodeRecords(records).map((record) => ({ ...record, ...emitter }));
    expect(outputs.map((output) => ({ ...output, records: decodeRecords(output.records) }))).toEqual([
      { log: "out", seq: 10, count: 3, records: copies.slice(0, 3), isJson: false },
      { log: "out", seq: 13, count: 2, records: copies.slice(3), isJson: true },
    ]);
  });
});

describe("emit", () => {
  const circular: unknown[] = [];
  circular.push(circular);

  it.each<[string, (emit: Emit) => unknown, string]>([
    ["a log of the handler's own pattern", (emit) => emit("in/b", { json: 1 }), "allowLoops"],
    ["a system log", (emit) => emit(LAYER_LOG, { json: 1 }), "not a valid log name"],
    ["a record without a value", (emit) => emit("out", { json: undefined }), "exactly one of"],
    ["no record", (emit) => emit("out", undefined as never), "exactly one of"],
    ["a value that JSON does not have", (emit) => emit("out", { json: 1n }), "BigInt"],
    ["NaN", (emit) => emit("out", { json: { total: Number.NaN } }), "total must be"],
    ["a Map of headers", (emit) => emit("out", { json: 1, headers: new Map() as never }), "headers"],
    [
      "an unknown option",
      (emit) => Reflect.apply(emit, null, ["out", { json: 1 }, { id: "a" }]),
      "id is not one of",
    ],
    ["a missing delay", (emit) => emit("out", { json: 1 }, { delay: undefined as never }), "exactly one"],
    ["two due times", (emit) => emit("out", { json: 1 }, { delay: 1, at: 1 as never }), "exactly one"],
    ["a delay of NaN", (emit) => emit("out", { json: 1 }, { delay: Number.NaN }), "delay must be"],
    ["a time in seconds", (emit) => emit("out", { json: 1 }, { at: 1_900_000_000 }), "not seconds"],
    ["a date from seconds", (emit) => emit("out", { json: 1 }, { at: new Date(1.9e9) }), "not seconds"],
    ["an unknown unit", (emit) => emit("out", { json: 1 }, { delay: "1w" as never }), "not a duration"],
    ["an invalid date", (emit) => emit("out", { json: 1 }, { at: new Date("") }), "at must be"],
    ["a long delay", (emit) => emit("out", { json: 1 }, { delay: "367d" }), "a year"],
    ["a distant time", (emit) => emit("out", { json: 1 }, { at: new Date("1971-01-03") }), "a year"],
    ["a call", (emit) => emit("out", { json: 1, headers: { [CALL_HEADER]: "bill" } }), "reserved"],
    ["a circular value", (emit) => emit("out", { json: circular }), "circular"],
    ["a text that is not one JSON value", (emit) => emit("out", { jsonText: "1,2" } as never), "well-formed"],
    ["a lone surrogate", (emit) => emit("out", { data: "\ud800" }), "well-formed"],
    ["a header that is no string", (emit) => emit("out", { json: 1, headers: { a: 1 as never } }), "headers"],
    ["1,001 records", (emit) => range(0, 1_001).map((json) => emit("out", { json })), "1000 records"],
    ["101 logs", (emit) => range(0, 101).map((json) => emit(`out/${json}`, { json })), "100 logs"],
    [
      "more than 1 MiB",
      (emit) => [BATCH_BYTES_MAX, 1].map((size) => emit("out", { bytes: new Uint8Array(size) })),
      "1048576 bytes",
    ],
  ])("refuses %s, and the record is given up at once", async (_, body, text) => {
    const skipped = [{ error: expect.stringContaining(text) }];
    expect(await emitting(body)).toMatchObject({ outputs: [], skipped });
  });

  it("takes the handler's own log with allowLoops", async () => {
    const { outputs } = await emitting((emit) => emit("in/a", { json: 1 }), { allowLoops: true });
    expect(outputs).toMatchObject([{ log: "in/a", count: 1 }]);
  });

  it("throws after the handler has returned", async () => {
    const kept: Emit[] = [];
    await emitting((emit) => kept.push(emit));
    expect(() => kept[0]?.("out", { json: 1 })).toThrow("has already returned");
  });

  it("copies its bytes", async () => {
    const bytes = Buffer.from("a");
    const { outputs } = await emitting((emit) => {
      emit("out", { bytes });
      bytes.fill("b");
    });
    expect(textsIn(outputs)).toEqual(["a"]);
  });

  it("keeps the order of many records, in batches that an append takes", async () => {
    const handler = eachRecord(({ json }, { emit }) => {
      for (const at of range(0, 700)) emit("out", { json: Number(json) + at });
    });
    const { outputs } = await runner().run(handler, jobOf([0, 700, 1_400]));
    expect(outputs.map(({ count }) => count)).toEqual([1_000, 1_000, 100]);
    expect(outputs.map(({ seq }) => seq)).toEqual([10, 11, 12]);
    expect(valuesIn(outputs)).toEqual(range(0, 2_100));
  });

  it("does not join a largest record to the one before it", async () => {
    const handler = eachRecord(({ json }, { emit }) => emit("out", { bytes: new Uint8Array(Number(json)) }));
    const { outputs } = await runner().run(handler, jobOf([1, BATCH_BYTES_MAX]));
    expect(outputs.map(({ count }) => count)).toEqual([1, 1]);
  });
});

it("a promise is no value to emit, and an error has no control characters", async () => {
  expect(JSON.stringify(await emitting((emit) => emit("out", { json: Promise.resolve(1) })))).toContain(
    "Await it",
  );
  const { failure } = await emitting(() => Promise.reject("a\u001b[2J"));
  expect(failure?.error).toBe("a\uFFFD[2J");
});

describe("a job whose records each emit 100 times", () => {
  const fanOut = (one: (emit: Emit, at: number, seq: number) => void) =>
    runner().run(
      eachRecord(({ seq }, { emit }) => range(0, 100).map((at) => one(emit, at, seq))),
      jobOf(range(0, 20)),
    );

  it("goes on while the logs are the same", async () => {
    const { next, outputs } = await fanOut((emit, at) => emit(`feeds/${at}`, { json: 1 }));
    expect([next, outputs.length]).toEqual([30, 100]);
  });

  it("ends when it has many logs or timers", async () => {
    const { outputs } = await fanOut((emit, at, seq) => emit(`feeds/${seq}/${at}`, { json: 1 }));
    const { timers } = await fanOut((emit, at, seq) => emit(`feeds/${seq}`, { json: 1 }, { delay: at }));
    expect([outputs.length, timers.length]).toEqual([300, 200]);
  });
});

it("the largest outputs of a job fit into one entry with a state", async () => {
  const headers = Object.fromEntries(range(10, 74).map((name) => [name, name < 38 ? "x".repeat(32) : ""]));
  const handler = eachRecord(({ json }, { emit }) => {
    if (json === 0) return emit("out", { bytes: new Uint8Array(240_929) });
    for (const at of range(0, 1_000))
      emit(`${at % 100}`.padEnd(255, "x"), { bytes: new Uint8Array(24), headers });
  });
  const { next, outputs } = await runner().run({ ...handler, name: "x".repeat(64) }, jobOf([0, 1, 2]));
  expect([next, outputs.length]).toEqual([12, 101]);
  expect(encodeValue(outputs).length + STATE_BYTES_MAX).toBeLessThan(ENTRY_BYTES_MAX);
});

describe("timers", () => {
  const now = Date.UTC(2030, 0);
  const handler = eachRecord(({ json }, { emit, log }) => {
    emit(log, { json }, { delay: "1d" });
    emit(log, { json }, { at: json === 0 ? new Date(now) : now + 0.1 });
    if (json === 2) throw new Error("503");
  });
  const own = runner({ now: () => now });

  it("of successful calls are merged by log and due time, and need no allowLoops", async () => {
    const { outputs, timers } = await own.run(handler, jobOf([0, 1, 2]));
    expect(outputs).toEqual([]);
    expect(timers.map(({ due, output }) => [due, output.seq, valuesIn([output])])).toEqual([
      [{ delayMs: 86_400_000 }, 10, [0, 1]],
      [{ at: now }, 10, [0]],
      [{ at: now + 1 }, 11, [1]],
    ]);
  });

  it.each([-5_000, "-5s"] as const)("with a delay of %s keep their time in the past", async (delay) => {
    const { timers } = await emitting((emit) => emit("out", { json: 1 }, { delay }));
    expect(timers).toMatchObject([{ due: { delayMs: -5_000 } }]);
  });

  it("are dropped in a replay that does not emit", async () => {
    expect(await own.run(handler, jobOf([0], { emits: false }))).toMatchObject({ next: 11, timers: [] });
  });
});
