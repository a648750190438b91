import { expect, it } from "vitest";
import { handle } from "./declaring.ts";
import { eachBatch, eachRecord } from "./invoking.ts";

const run = (): void => {};

it("a handler has the documented defaults", () => {
  expect(eachRecord(run)).toMatchObject({
    from: null,
    maxBatchSize: 1_000,
    maxConcurrency: null,
    hasState: false,
    maxRetries: 20,
    retryDelayMs: 1_000,
    timeoutMs: 60_000,
    onFailure: "dead-letter",
    allowLoops: false,
  });
  expect(eachBatch(run).maxBatchSize).toBe(100);
});

it("options may be at their limits", () => {
  const limits = { maxRetries: Number.POSITIVE_INFINITY, maxConcurrency: 1_000, maxBatchSize: 1 };
  expect(eachRecord(run, { ...limits, timeout: "10m" })).toMatchObject({ ...limits, timeoutMs: 600_000 });
});

it.each<[string, unknown]>([
  ["expose", ["call"]],
  ["logs", undefined],
  ["logs", "orders-*"],
  ["logs", "orders/"],
  ["logs", "_handlers"],
  ["from", "latest"],
  ["from", new Date(0)],
  ["from", new Date(1_798_761_600)],
  ["from", new Date(Number.NaN)],
  ["maxBatchSize", 1_001],
  ["maxConcurrency", 0],
  ["maxRetries", 1.5],
  ["maxRetries", Number.NaN],
  ["retryDelay", 0],
  ["timeout", "11m"],
  ["onFailure", "skip"],
  ["onfailure", "stop"],
  ["allowLoops", "false"],
  ["maxConcurrency", null],
  ["maxConcurrency", 1_001],
  ["state", null],
  ["state", []],
  ["state", new Map()],
  ["schema", null],
  ["schema", {}],
])("the option %s can't be %o", (option, value) => {
  expect(() => eachRecord(run, { [option]: value })).toThrow(`The handler "bill": ${option} `);
});

it.each(["", "a b", "a/b", "x".repeat(65)])("a handler can't be called %j", (name) => {
  expect(() => handle(name, { logs: "a" }, run)).toThrow("the name must consist of up to 64");
});

it("a handler needs a name and a function, or all its records would become dead letters", () => {
  expect(() => handle(undefined as never, { logs: "a" }, run)).toThrow("the name must be a string");
  expect(() => handle("bill", { logs: "a" }, undefined as never)).toThrow("must be a function");
});

it.each<[object, string]>([
  [{ call: true }, "expose.call must be a Standard Schema"],
  [{ calls: [] }, "expose.calls is not one of the options"],
  [{ maxCallBytes: 0 }, "expose.maxCallBytes must be a whole number from 1 to 1000000"],
  [{ maxCallBytes: 1_000_001 }, "expose.maxCallBytes must be a whole number"],
  [{ maxCallBytes: 100 }, "expose.maxCallBytes needs expose.call"],
  [{ state: "sum" }, "expose.state must be a list"],
  [{ state: ["sum"] }, "expose.state needs the option state"],
])("a handler can't expose %o", (expose, why) => {
  expect(() => eachRecord(run, { expose })).toThrow(why);
});
