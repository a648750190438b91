import fc from "fast-check";
import { expect, it } from "vitest";
import * as z from "zod";
import { addTimerTag, generationOf } from "../../../../src/handlers/rules/named-timers.ts";
import type { HandlerContext } from "../../../../src/handlers/runner/definition.ts";
import { NonRetryableError } from "../../../../src/handlers/runner/errors.ts";
import { encodeRecords, type RawRecord } from "../../../../src/log/records.ts";
import { range } from "../../../support/range.ts";
import { eachBatch, eachRecord, jobOf, runner } from "./invoking.ts";

type Body = (context: HandlerContext) => unknown;

const once = { delay: 1 };
const setting =
  (schedule: object, name: unknown = "t", json: unknown = "x"): Body =>
  ({ setTimer }) =>
    setTimer(name as string, { json }, schedule as never);

const handlerOf = (body: Body) =>
  eachRecord((_, context) => body(context), { state: {}, schema: z.string() });

it.each<[string, Body]>([
  ['set the timer "a b": a name must', setting(once, "a b")],
  ["a name must", setting(once, "a#1")],
  ["a name must", setting(once, "x".repeat(65))],
  ["a name must", setting(once, 7)],
  ['cancel the timer "": a name must', ({ cancelTimer }) => cancelTimer("")],
  ["exactly one of delay, at, every and cron", setting({ every: undefined })],
  ["exactly one of", setting({ every: "1h", delay: 1 })],
  ["timezone is not one of the options", setting({ cron: "* * * * *", timezone: "CET" })],
  ["at least a second", setting({ every: 999 })],
  ["at most a year", setting({ every: "367d" })],
  ['"t": a timer can be at most a year ahead', setting({ delay: "367d" })],
  ["five fields", setting({ cron: "* * * * * *" })],
  ["five fields", setting({ cron: "2030-01-01T00:00:00" })],
  ["five fields", setting({ cron: "0 0 1 * +1#5" })],
  ['"61 * * * *" is not a valid cron pattern', setting({ cron: "61 * * * *" })],
  ["matches no date", setting({ cron: "0 0 31 2 *" })],
  ["does not fit the schema", setting(once, "t", 1)],
  ["at most 4096 bytes", setting(once, "t", "x".repeat(4_095))],
  ['"32": a log can have 32', (context) => [0, ...range(0, 33)].map((at) => setting(once, `${at}`)(context))],
])("a record fails without retries: %s", async (message, body) => {
  const { skipped, timers, liveTimers } = await runner().run(handlerOf(body), jobOf(["x"]));
  expect(skipped[0]?.error).toContain(message);
  expect([timers, liveTimers]).toEqual([[], undefined]);
});

it.each([
  ["need the option state", eachRecord((_, context) => setting(once)(context))],
  ["handleBatch has no", eachBatch((_, context) => setting(once)(context), { state: {} })],
])("only some handlers have named timers: %s", async (message, handler) => {
  expect((await runner().run(handler, jobOf([0]))).skipped[0]?.error).toContain(message);
});

it("a cron pattern takes weekdays by name, and never by number", async () => {
  const names = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];
  const forms = fc.constantFrom("a", "a-b", "a,b", "a-b/2", "aL", "MON,a", "SUN-b", "*/2,a");
  const run = (days: string) => runner().run(handlerOf(setting({ cron: `0 9 * * ${days}` })), jobOf(["x"]));

  const property = fc.asyncProperty(forms, fc.nat(3), fc.integer({ min: 4, max: 6 }), async (form, a, b) => {
    const numbered = await run(form.replace("a", `${a}`).replace("b", `${b}`));
    expect(numbered.skipped).toMatchObject([{ error: expect.stringContaining(names.join(", ")) }]);
    const named = await run(form.replace("a", `${names[a]}`).replace("b", `${names[b]}`));
    expect([named.skipped, named.timers.length]).toEqual([[], 1]);
  });
  await fc.assert(property, { examples: [["a-b", 2, 6]] });
});

it("a run that has returned can change no timer", async () => {
  const contexts: HandlerContext[] = [];
  await runner().run(
    handlerOf((context) => contexts.push(context)),
    jobOf(["x"]),
  );
  expect(() => contexts.map(setting(once))).toThrow("already returned");
  expect(() => contexts[0]?.cancelTimer("t")).toThrow("already returned");
});

it("a timer's record needs the version of the code that set it", async () => {
  const handler = handlerOf(setting({ every: "1h" }));
  const { timers } = await runner({ declarations: [{ ...handler, version: 3 }] }).run(handler, jobOf(["x"]));
  expect(timers[0]?.output.schemas).toEqual([{ reader: "bill", version: 3 }]);
});

it.each([
  ["its record's timestamp", 990_000, 1_001_000],
  ["now, if that timestamp comes from a wrong clock", 7_000, 8_000],
])("an interval counts from %s", async (_, now, at) => {
  const job = jobOf(["x"]);
  const batches = job.batches.map((batch) => ({ ...batch, timestamp: 1_000_000 }));
  const result = await runner().run(handlerOf(setting({ every: "1s" })), {
    ...job,
    batches,
    ticksAfter: now,
  });
  expect(result.timers[0]?.due).toEqual({ at });
});

/** A record. If `setAgo` is not 0, the timer of its name has fired it, and was set so many records before. */
interface Step {
  readonly name: string;
  readonly setAgo: number;
  readonly action: "set" | "cancel" | "none";
  readonly fails: boolean;
}

function rawOf(step: Step, at: number): RawRecord {
  const record = {
    format: "json",
    headers: [],
    value: new TextEncoder().encode(JSON.stringify(step)),
  } as const;
  const generation = generationOf({ seq: 10 + at - step.setAgo, timestamp: 5_000 });
  const outputId = addTimerTag("id", { name: step.name, generation, lastTick: null });
  return step.setAgo === 0 ? record : { ...record, emittedBy: "bill", outputId };
}

/** The records that the function must get, and the record that has set each remaining timer. */
function modelOf(steps: readonly Step[]) {
  const setBy = new Map<string | undefined, number>();
  const got: number[] = [];
  for (const [at, { name, setAgo, action, fails }] of steps.entries()) {
    if (setAgo > 0 && setBy.get(name) !== 10 + at - setAgo) continue;
    got.push(10 + at);
    if (fails) continue;
    if (action === "set") setBy.set(name, 10 + at);
    else if (action === "cancel" || setAgo > 0) setBy.delete(name);
  }
  return { got, setBy };
}

it("within a job, the function gets just the timers that its successful runs have left", async () => {
  const step = fc.record<Step>({
    name: fc.constantFrom("a", "a", "b"),
    setAgo: fc.constantFrom(0, 0, 1, 2, 3),
    action: fc.constantFrom("set", "set", "cancel", "none"),
    fails: fc.constantFrom(false, false, true),
  });
  const agrees = async (steps: readonly Step[]): Promise<void> => {
    const got: number[] = [];
    const handler = eachRecord(
      ({ json, seq }, { setTimer, cancelTimer }) => {
        const { name, action, fails } = json as Step;
        got.push(seq);
        if (action === "set") setTimer(name, { json: 0 }, once);
        if (action === "cancel") cancelTimer(name);
        if (fails) throw new NonRetryableError("no");
      },
      { state: {} },
    );
    const job = jobOf({ count: steps.length, records: encodeRecords(steps.map(rawOf)) });
    const { timers, liveTimers = [], next } = await runner().run(handler, job);
    const setBy = new Map(timers.map(({ name, output }) => [name, output.seq]));
    expect({ got, setBy }).toEqual(modelOf(steps));
    expect([timers.length, liveTimers.length, next]).toEqual([setBy.size, setBy.size, 10 + steps.length]);
  };
  await fc.assert(fc.asyncProperty(fc.array(step, { minLength: 6, maxLength: 16 }), agrees));
});
