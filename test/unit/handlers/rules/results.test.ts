import { describe, expect, it } from "vitest";
import type { Job, JobProgress, RecordFailure } from "../../../../src/handlers/rules/invocation.ts";
import { letterPrefix } from "../../../../src/handlers/rules/letters.ts";
import {
  createOutbox,
  deliveryOutcomeOf,
  outputAppendCommand,
} from "../../../../src/handlers/rules/outputs.ts";
import {
  afterLostRpc,
  effectsOfGap,
  effectsOfJob,
  effectsOfRedrive,
  retryAfterFailure,
} from "../../../../src/handlers/rules/results.ts";
import type { Cursor, RetryState } from "../../../../src/handlers/rules/state.ts";
import { toSeq } from "../../../../src/log/types.ts";
import { context, cursorAt, handler, incarnationWith, now } from "../../../support/handlers/rules/context.ts";
import { batchOf } from "../../../support/handlers/rules/records.ts";
import { outcomeAfter } from "../../../support/log/deciding.ts";
import { range } from "../../../support/range.ts";

const job: Job = {
  log: "in/a",
  batches: [
    { ...batchOf([10, 11]), start: toSeq(10), timestamp: 1 },
    { ...batchOf([12, 13]), start: toSeq(12), timestamp: 2 },
  ],
  attempts: 0,
  emits: true,
  accepted: { versions: [], firstCall: 0 },
  skipsMax: 16,
  secret: "key",
  omitted: [],
  state: null,
};

function effectsOf(cursor: Cursor, result: Partial<JobProgress>) {
  const nothing = { outputs: [], timers: [], state: null, results: [], skipped: [], failure: null };
  return effectsOfJob(
    cursor,
    job,
    { kind: "handled", next: cursor.position, ...nothing, ...result },
    context,
  );
}

const after = (cursor: Cursor, result: Partial<JobProgress>): Cursor => effectsOf(cursor, result).cursor;

const failing = (cause: RecordFailure["cause"]) => ({ failure: { error: "no", cause, delayMs: null } });
const atLastRetry = cursorAt(10, { retry: { ...retryAfterFailure(null, "no", context), attempts: 20 } });

describe("the delay of a retry", () => {
  function delays(count: number, random = 0.5): readonly number[] {
    let retry: RetryState | null = null;
    return range(0, count).map(() => {
      retry = retryAfterFailure(retry, "no", {
        ...context,
        now: retry?.backoff?.until ?? now,
        random: () => random,
      });
      return retry.backoff?.ms ?? 0;
    });
  }

  it("doubles up to a minute, and reaches an hour in a long outage", () => {
    expect(delays(8).map((ms) => ms / 1_000)).toEqual([1, 2, 4, 8, 16, 32, 60, 60]);
    expect(delays(1_100).at(-1)).toBe(3_600_000);
  });

  it("has jitter", () => {
    expect([delays(1, 0), delays(1, 0.9999)]).toEqual([[750], [1_250]]);
  });
});

describe("at a record's last retry,", () => {
  it.each(["cluster", "batch"] as const)("a failure of the %s does not give it up", (cause) => {
    expect(after(atLastRetry, failing(cause))).toMatchObject({ position: 10, retry: { attempts: 20 } });
  });

  it("the failure of the next record is that record's first", () => {
    const cursor = after(atLastRetry, { ...failing("record"), next: 11 });
    expect(cursor).toMatchObject({ position: 11, retry: { attempts: 1, failures: 1 }, outbox: null });
  });

  it("the two lost calls of a deployment count for nothing, and a result forgets them", () => {
    const lost = afterLostRpc(afterLostRpc(atLastRetry, job, context).cursor, job, context).cursor;
    expect(lost).toEqual({ ...atLastRetry, lostCalls: 2 });
    expect(after(lost, { next: 14 })).toEqual(cursorAt(14));
  });
});

describe("dead letters", () => {
  it("have a copy of the right record", () => {
    const result = { ...failing("permanent"), next: 13, skipped: [{ seq: 11, error: "no" }] };
    expect(effectsOf(cursorAt(10), result).letters.map(([, letter]) => letter)).toMatchObject([
      { seq: 11, timestamp: 1, record: batchOf([11]).records },
      { seq: 13, timestamp: 2, record: batchOf([13]).records },
    ]);
  });

  it("are not written for a gap with onFailure stop", () => {
    const effects = effectsOfGap(cursorAt(10), {
      ...context,
      incarnation: incarnationWith({ earliest: toSeq(20) }),
      handler: { ...handler, onFailure: "stop" },
    });
    expect(effects).toMatchObject({ cursor: { position: 10, retry: { backoff: null } }, letters: [] });
  });

  it("sort by log and position", () => {
    const ids = [
      letterPrefix("a", 99),
      letterPrefix("a", 200),
      letterPrefix("a-b", 0),
      letterPrefix("a/b", 0),
    ];
    expect(ids.toSorted()).toEqual(ids);
  });
});

describe("an output in an outbox", () => {
  const output = { ...batchOf([1]), log: "out", isJson: true, seq: 0 };
  const appendsAt = (index: number) =>
    createOutbox([output, output], "p", index, now).outputs.map((one) =>
      outputAppendCommand(one, { id: "p", epoch: one.epoch }),
    );
  const sent = [...appendsAt(90), ...appendsAt(91)];

  it("counts as delivered when it is sent again, even if its target is trimmed and closed by then", () => {
    const trim = { kind: "trim", name: "out", before: 4 } as const;
    const close = { kind: "close", name: "out", producer: null } as const;
    const repeats = sent.map(
      (append) => deliveryOutcomeOf(outcomeAfter([...sent, trim, close], append)).kind,
    );
    expect(repeats).toEqual(Array(4).fill("stored"));
  });

  it("is not taken for a repeat of an earlier outbox", () => {
    expect(appendsAt(92).map((append) => outcomeAfter(sent, append))).toMatchObject([
      { start: 4 },
      { start: 4 },
    ]);
  });
});

it("a redrive closes its letter or counts the attempt, and leaves the queue either way", () => {
  const [id, stored] = effectsOf(atLastRetry, failing("record")).letters[0] ?? expect.unreachable();
  const letter = stored ?? expect.unreachable();
  const next = { after: "x", last: "y" };
  const before = cursorAt(11, { redrives: [{ after: "", last: id }, next] });
  const cursor = { position: 11, redrives: [next] };
  const success = { outputs: [], timers: [], state: null };
  expect(effectsOfRedrive(before, letter, success, now)).toMatchObject({ cursor, letters: [[id, null]] });
  expect(effectsOfRedrive(before, letter, { error: "again" }, now)).toMatchObject({
    cursor,
    letters: [[id, { error: "again", attempts: letter.attempts + 1 }]],
  });
});
