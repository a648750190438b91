import { scheduler, setImmediate } from "node:timers/promises";
import { describe, expect, it, vi } from "vitest";
import * as z from "zod";
import { defineLog, Timberline } from "../../../../src/client/index.ts";
import { type Job, TIME_SLICE_MS } from "../../../../src/handlers/rules/invocation.ts";
import { NonRetryableError, RetryAfterError } from "../../../../src/handlers/runner/errors.ts";
import { valuesIn } from "../../../support/handlers/rules/records.ts";
import { range } from "../../../support/range.ts";
import { eachBatch, eachRecord, jobOf, runner } from "./invoking.ts";

/** Emits each record, and then throws if the record is "bad". */
const throwing = (thrown: unknown) =>
  eachRecord(({ json }, { emit }) => {
    emit("out", { json });
    if (json === "bad") throw thrown;
  });

const failureOf = async (thrown: unknown) =>
  (await runner().run(throwing(thrown), jobOf(["bad"], { skipsMax: 0 }))).failure;

describe("a record that fails", () => {
  it("emits nothing, keeps the results before it, and is the one that the console names", async () => {
    const logError = vi.fn();
    const error = new Error("503");
    const result = await runner({ logError }).run(throwing(error), jobOf([0, 1, "bad", 3]));
    expect(result).toMatchObject({ next: 12, skipped: [], failure: { cause: "record", delayMs: null } });
    expect(result.failure?.error).toMatch(/^Error: 503\n +at .*job\.test\.ts/);
    expect(valuesIn(result.outputs)).toEqual([0, 1]);
    const source = { handler: "bill", log: "in/a", seq: 12, attempts: 1 };
    expect(logError.mock.calls).toEqual([["The handler bill failed at record 12 of in/a:", error, source]]);
  });

  it("is judged by what was thrown, even if the application's listener changes the error", async () => {
    const logError = (_: string, error: unknown) =>
      Object.assign(error as Error, { name: "NonRetryableError", message: "redacted" });
    const { failure } = await runner({ logError }).run(throwing(new Error("503")), jobOf(["bad"]));
    expect(failure).toMatchObject({ cause: "record", error: expect.stringContaining("503") });
  });

  it("for good is skipped, as long as the leader has room for its letter", async () => {
    const job = jobOf(["bad", 1, "bad", 3], { skipsMax: 1 });
    const result = await runner().run(throwing(new NonRetryableError("no")), job);
    expect(result).toMatchObject({ next: 12, skipped: [{ seq: 10 }], failure: { cause: "permanent" } });
    expect(valuesIn(result.outputs)).toEqual([1]);
  });

  it("with a subclass of NonRetryableError is skipped, whatever its name", async () => {
    class CardDeclined extends NonRetryableError {
      override name = "CardDeclined";
    }
    const { skipped } = await runner().run(throwing(new CardDeclined("no")), jobOf(["bad"]));
    expect(skipped).toMatchObject([{ error: expect.stringContaining("CardDeclined: no") }]);
  });

  it("with a renamed NonRetryableError from Workflows is skipped", async () => {
    const workflows = { NonRetryableError: class extends Error {} };
    class CardDeclined extends workflows.NonRetryableError {}
    const { skipped } = await runner().run(throwing(new CardDeclined("no")), jobOf(["bad"]));
    expect(skipped).toMatchObject([{ seq: 10 }]);
  });

  it("while the cluster is unavailable is not to blame", async () => {
    let outages = 0;
    const handler = eachRecord(() => {
      outages += 1;
      throw new Error("wrapped");
    });
    const result = await runner({ outages: () => outages }).run(handler, jobOf([0]));
    expect(result.failure?.cause).toBe("cluster");
  });

  it("for lack of subrequests is to blame only if it had them all", async () => {
    const error = new Error("Too many subrequests by single Worker job.");
    const result = await runner().run(throwing(error), jobOf([0, "bad"]));
    expect(result).toMatchObject({ next: 11, failure: null });
    expect(await failureOf(error)).toMatchObject({ cause: "record" });
  });

  it.each([
    ["30s", 30_000],
    [-5, 0],
    [Number.POSITIVE_INFINITY, 86_400_000],
    [Number.NaN, null],
    ["nulls" as never, null],
  ] as const)("and asks for a delay of %s gets %s ms", async (delay, delayMs) => {
    expect(await failureOf(new RetryAfterError("429", delay))).toMatchObject({ cause: "record", delayMs });
  });

  it("by its timeout gets a signal, and the runner needs a reset until the call ends", async () => {
    const hanging = Promise.withResolvers<void>();
    const aborted = vi.fn();
    const handler = eachRecord(
      ({ json }, { emit, signal }) => {
        signal.addEventListener("abort", aborted);
        emit("out", { json });
        return hanging.promise;
      },
      { timeout: 1 },
    );
    const own = runner();
    const result = await own.run(handler, jobOf([0, 1]));
    expect(result).toMatchObject({ next: 10, outputs: [] });
    expect(result.failure?.error).toContain("longer than 1 ms");
    expect(aborted).toHaveBeenCalledOnce();
    const other = own.run(
      eachRecord(() => setImmediate()),
      jobOf([0]),
    );
    expect(own.needsReset).toBe(false);
    await other;
    expect(own.needsReset).toBe(true);
    hanging.resolve();
    await setImmediate();
    expect(own.needsReset).toBe(false);
  });
});

it.each<[string, string, () => unknown]>([
  ["an invalid id", "permanent", () => defineLog("users/:id", z.int()).of({ id: "" })],
  [
    "an invalid argument of the client",
    "permanent",
    () => new Timberline({ url: "https://log.test" }).log("a").append({ json: Number.NaN }),
  ],
  ["a failed fetch", "record", () => Promise.reject(new TypeError("fetch failed"))],
])("the TypeError for %s has the cause %s", async (_, cause, run) => {
  const { failure } = await runner().run(eachRecord(run), jobOf([0], { skipsMax: 0 }));
  expect(failure).toMatchObject({ cause, error: expect.stringMatching(/^TypeError/) });
});

it.each([
  ["handle", eachRecord(({ json }, { emit }) => emit("out", { json })), [1, 2, 4]],
  [
    "handleBatch",
    eachBatch((all, { emit }) => emit("out", { json: all.map(({ json }) => json) })),
    [[1, 2], [4]],
  ],
])("%s moves past omitted records", async (_, handler, values) => {
  const { next, outputs } = await runner().run(handler, jobOf(range(0, 6), { omitted: [10, 13, 15] }));
  expect([next, valuesIn(outputs)]).toEqual([16, values]);
});

describe("the text of a failure", () => {
  const circular: Record<string, unknown> = { id: 1n };
  circular.self = circular;
  const ownCause = new Error("loop");
  ownCause.cause = ownCause;

  it.each<[string, unknown, string]>([
    ["an object", { code: 7, message: "x" }, '{"code":7,"message":"x"}'],
    ["a cause", new Error("a", { cause: new TypeError("b") }), "Error: a; caused by TypeError: b"],
    ["several causes", new AggregateError(["b", "c"], "a"), "a; caused by b; caused by c"],
    ["an error that is its own cause", ownCause, "Error: loop; caused by Error: loop"],
    ["a circular object", circular, '{"id":"1","self":"[repeated]"}'],
    ["a response", new Response(null, { status: 503 }), "status 503"],
    ["undefined", undefined, "undefined"],
    ["a symbol", Symbol("s"), "Symbol(s)"],
    ["an object that can't be printed", { toJSON: () => JSON.parse("") }, "can't be printed"],
  ])("is useful for %s", async (_, thrown, text) => {
    expect((await failureOf(thrown))?.error).toContain(text);
  });

  it("is short and well-formed", async () => {
    const { error = "" } = (await failureOf(`x${"😀".repeat(9_000)}`)) ?? {};
    expect([error.length, error.isWellFormed()]).toEqual([1_000, true]);
  });

  it("names the field that does not fit the schema", async () => {
    const schema = z.object({ items: z.array(z.object({ price: z.number() })) });
    const { skipped } = await runner().run(
      eachRecord(() => {}, { schema }),
      jobOf([{ items: [{}] }]),
    );
    expect(skipped).toEqual([{ seq: 10, error: expect.stringContaining("items.0.price: ") }]);
  });
});

describe("a job ends early", () => {
  const job = jobOf(range(0, 100));

  it("when its time slice is over", async () => {
    let now = 0;
    const slow = eachRecord(() => {
      now += TIME_SLICE_MS / 2;
    });
    expect(await runner({ now: () => now }).run(slow, job)).toMatchObject({ next: 12, failure: null });
  });

  it("after some runs with I/O, but not for runs without", async () => {
    const own = runner({ pool: { connections: 6, waitsMax: 12 } });
    expect(
      (
        await own.run(
          eachRecord(() => scheduler.wait(1).then(() => scheduler.wait(1))),
          job,
        )
      ).next,
    ).toBe(22);
    expect(
      (
        await own.run(
          eachRecord(async () => {}, { schema: z.number() }),
          job,
        )
      ).next,
    ).toBe(110);
  });

  it("when it has much output", async () => {
    const handler = eachRecord((_, { emit }) => emit("out", { data: "x".repeat(100_000) }));
    expect(await runner().run(handler, job)).toMatchObject({ next: 13, failure: null });
  });
});

it("earlier attempts count only for the first record", async () => {
  const handler = eachRecord((_, { emit, attempts }) => emit("out", { json: attempts }));
  const { outputs } = await runner().run(handler, jobOf([0, 1], { attempts: 2 }));
  expect(valuesIn(outputs)).toEqual([3, 1]);
});

describe("a batch", () => {
  it("begins after the records that fail the schema, and ends before the next one", async () => {
    const schema = z.number().transform((value) => 10 * value);
    const handler = eachBatch((records, { emit }) => emit("out", { json: records.map(({ json }) => json) }), {
      schema,
    });
    const result = await runner().run(handler, jobOf(["bad", 1, 2, "bad", 4]));
    expect(result).toMatchObject({ next: 13, skipped: [{ seq: 10 }], failure: null });
    expect(valuesIn(result.outputs)).toEqual([[10, 20]]);
  });

  it("that fails for good blames no record until it has only one", async () => {
    const handler = eachBatch(() => Promise.reject(new NonRetryableError("no")));
    const several = await runner().run(handler, jobOf([0, 1]));
    expect(several).toMatchObject({ next: 10, skipped: [], failure: { cause: "batch", delayMs: 0 } });
    expect((await runner().run(handler, jobOf([0]))).skipped).toMatchObject([{ seq: 10 }]);
  });
});

describe("the id of a record", () => {
  async function idsOf(fields: Partial<Job> = {}) {
    const handler = eachRecord(({ id }, { emit }) => emit("out", { json: id }));
    return valuesIn((await runner().run(handler, jobOf([0, 0], fields))).outputs);
  }

  it("is valid as the id of a Workflow, whatever the log is called", async () => {
    const valid = expect.stringMatching(/^[\w-]{1,64}$/);
    expect(await idsOf({ log: `in/${"a:.~".repeat(60)}` })).toEqual([valid, valid]);
  });

  it("is the same in each attempt, differs between records, and depends on the secret", async () => {
    expect(await idsOf({ attempts: 3 })).toEqual(await idsOf());
    const batches = jobOf([0, 0]).batches.map((batch) => ({ ...batch, timestamp: 6_000 }));
    const ids = await Promise.all([{}, { log: "in/b" }, { batches }, { secret: "guess" }].map(idsOf));
    expect(new Set(ids.flat()).size).toBe(8);
  });
});
