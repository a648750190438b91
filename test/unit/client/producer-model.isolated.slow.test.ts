import fc from "fast-check";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import type { RecordInput } from "../../../src/client/codec.ts";
import { OutcomeUnknownError } from "../../../src/client/errors.ts";
import type { Producer } from "../../../src/client/producer.ts";
import { searchSize } from "../../support/suite/nightly.ts";
import { inTime } from "./in-time.ts";
import { type Luck, UnluckyServer } from "./unlucky-server.ts";

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers().restoreAllMocks();
});

const luck = fc.array(
  fc.constantFrom<Luck>(
    "fine",
    "fine",
    "too-many-requests",
    "unanswered",
    "lost",
    "late",
    "silent",
    "outcome-unknown",
  ),
  { maxLength: 40 },
);

/** No run of bad luck lasts this long. With a shorter retry period, a producer may give up. */
const longRetries = { retryForMs: 3_600_000 };

const world = fc.record({
  luck,
  /** Whether the log of JSON takes each record. */
  records: fc.array(
    fc.nat(9).map((it) => it > 0),
    { minLength: 1, maxLength: 30 },
  ),
  batchRecords: fc.integer({ min: 1, max: 3 }),
  hasSockets: fc.boolean(),
  retryOptions: fc.constantFrom<{ retryForMs?: number }>(longRetries, longRetries, { retryForMs: 3_000 }, {}),
  /** Another producer of the same name begins before this record. */
  successorAt: fc.option(fc.nat(29)),
  /** What `Math.random` gives the client for its pauses, in percent. */
  draws: fc.infiniteStream(fc.nat(99)),
});

/** What became of a record: its sequence number, or the error. */
type Outcome =
  | { readonly value: unknown; readonly seq: number }
  | { readonly value: unknown; readonly error: unknown };

function append(producer: Producer, value: string, isFit: boolean): Promise<Outcome> {
  const record: RecordInput = isFit ? { json: value } : { data: value };
  return producer.append(record).then(
    ({ seq }) => ({ value, seq }),
    (error: unknown) => ({ value, error }),
  );
}

/** Nothing is stored twice, and every outcome is true. */
function check(values: readonly unknown[], outcomes: readonly Outcome[]): void {
  expect(new Set(values).size).toBe(values.length);
  for (const outcome of outcomes) {
    const { value } = outcome;
    if ("seq" in outcome) expect(values[outcome.seq]).toBe(value);
    else if (!(outcome.error instanceof OutcomeUnknownError)) expect(values).not.toContain(value);
  }
  const order = outcomes.map(({ value }) => values.indexOf(value)).filter((at) => at >= 0);
  expect(order).toEqual(order.toSorted((a, b) => a - b));
}

it("stores each record once and in order, and tells the truth, whatever the network and the server do", async () => {
  await fc.assert(
    fc.asyncProperty(
      world,
      async ({ luck, records, batchRecords, hasSockets, retryOptions, successorAt, draws }) => {
        vi.spyOn(Math, "random").mockImplementation(() => draws.next().value / 100);
        const server = new UnluckyServer();
        server.luck = [...luck];
        const log = server
          .connect({ ...retryOptions, ...(hasSockets ? {} : { WebSocket: null }) })
          .log("orders");
        const first = log.producer({ name: "importer", batchRecords });
        const mine = records.slice(0, successorAt ?? records.length);
        const outcomes = mine.map((isFit, at) => append(first, `first ${at}`, isFit));
        if (successorAt === null) {
          const ended = await inTime(Promise.all(outcomes));
          server.settle();
          check(server.log.values, ended);
          const failed = ended.filter((outcome) => "error" in outcome);
          const unfit = mine.filter((isFit) => !isFit).length;
          if (retryOptions === longRetries) expect(failed.length).toBeLessThanOrEqual(unfit * batchRecords);
        } else {
          await vi.advanceTimersByTimeAsync(2);
          const second = log.producer({ name: "importer", batchRecords });
          const later = records.slice(successorAt).map((isFit, at) => append(second, `second ${at}`, isFit));
          const [before, after] = await inTime(Promise.all([Promise.all(outcomes), Promise.all(later)]));
          await inTime(second.close().catch(() => {}));
          server.settle();
          check(server.log.values, before);
          check(server.log.values, after);
          const began = server.log.values.findIndex((value) => String(value).startsWith("second"));
          if (began >= 0) expect(server.log.values.slice(began).join()).not.toContain("first");
        }
        await inTime(first.close().catch(() => {}));
        expect(vi.getTimerCount()).toBe(0);
      },
    ),
    { numRuns: searchSize({ usual: 60, nightly: 200 }) },
  );
});
