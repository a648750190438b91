import { describe, expect, it } from "vitest";
import type { Handled, Invocation, RecordFailure } from "../../../src/core/handlers/invocation.ts";
import {
  afterGap,
  afterInvocation,
  afterLostCall,
  appendOf,
  failedAgain,
  type ResultContext,
  whyUndelivered,
} from "../../../src/core/handlers/results.ts";
import { type Cursor, LETTERS_MAX, letterPrefix, type RetryState } from "../../../src/core/handlers/state.ts";
import { type AppendCommand, toSeq } from "../../../src/core/log/types.ts";
import { outcomeAfter } from "../log/deciding.ts";
import { context, cursorAt, handler, now } from "./context.ts";
import { batchOf, range } from "./records.ts";

const invocation: Invocation = {
  handler: "bill",
  log: "in/a",
  batches: [
    { ...batchOf([10, 11]), start: toSeq(10), timestamp: 1 },
    { ...batchOf([12, 13]), start: toSeq(12), timestamp: 2 },
  ],
  attempts: 0,
  emits: true,
  skipsMax: 16,
  secret: "key",
};

function after(cursor: Cursor, result: Partial<Handled>, others: Partial<ResultContext> = {}): Cursor {
  const plain = { kind: "handled", next: cursor.position, outputs: [], skipped: [], failure: null } as const;
  return afterInvocation(cursor, invocation, { ...plain, ...result }, { ...context, ...others });
}

const failing = (cause: RecordFailure["cause"]) => ({ failure: { error: "no", cause, delayMs: null } });
const atLastRetry = cursorAt(10, { retry: { ...failedAgain(null, "no", context), attempts: 20 } });

describe("the delay of a retry", () => {
  function delays(count: number, random = 0.5): readonly number[] {
    let retry: RetryState | null = null;
    return range(0, count).map(() => {
      retry = failedAgain(retry, "no", {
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
    const lost = afterLostCall(afterLostCall(atLastRetry, invocation, context), invocation, context);
    expect(lost).toEqual({ ...atLastRetry, lostCalls: 2 });
    expect(after(lost, { next: 14 })).toEqual(cursorAt(14));
  });
});

describe("dead letters", () => {
  it("have a copy of the right record", () => {
    const result = { ...failing("permanent"), next: 13, skipped: [{ seq: 11, error: "no" }] };
    expect(after(cursorAt(10), result).outbox?.letters.map(([, letter]) => letter)).toMatchObject([
      { seq: 11, timestamp: 1, record: batchOf([11]).records },
      { seq: 13, timestamp: 2, record: batchOf([13]).records },
    ]);
  });

  it("are bounded: beyond the limit a log waits and says why, until there is room", () => {
    const full = { ...context, openLetters: LETTERS_MAX };
    const retry = { error: expect.stringContaining("open dead letters"), backoff: { ms: 1_000 } };
    const waiting = after(cursorAt(10), failing("permanent"), full);
    for (const cursor of [waiting, afterGap(cursorAt(10), 20, "trimmed", full)])
      expect(cursor).toMatchObject({ position: 10, outbox: null, retry });
    expect(after(waiting, failing("permanent"), { openLetters: LETTERS_MAX - 1 }).position).toBe(11);
  });

  it("are not written for a gap with onFailure stop", () => {
    const cursor = afterGap(cursorAt(10), 20, "trimmed", {
      ...context,
      handler: { ...handler, onFailure: "stop" },
    });
    expect(cursor).toMatchObject({ position: 10, outbox: null, retry: { backoff: null } });
  });

  it("sort by log and position", () => {
    const ids = [letterPrefix("a", 9), letterPrefix("a", 10), letterPrefix("a-b", 0), letterPrefix("a/b", 0)];
    expect(ids.toSorted()).toEqual(ids);
  });
});

describe("the append of an output", () => {
  function appendsOf(others: Partial<ResultContext>): readonly AppendCommand[] {
    const output = { ...batchOf([1]), log: "out", isJson: true };
    const { outbox } = after(cursorAt(10), { next: 14, outputs: [output, output] }, others);
    return outbox?.outputs.map((one) => appendOf(outbox, one)) ?? [];
  }
  const sent = [...appendsOf({}), ...appendsOf({ lastIndex: 91 })];

  it("counts as delivered when it is sent again, even if its target is trimmed and closed by then", () => {
    const trim = { kind: "trim", name: "out", before: 4 } as const;
    const close = { kind: "close", name: "out", producer: null } as const;
    const repeats = sent.map((append) => whyUndelivered(outcomeAfter([...sent, trim, close], append)));
    expect(repeats).toEqual([null, null, null, null]);
  });

  it.each<[string, Partial<ResultContext>]>([
    ["a later outbox", { lastIndex: 92 }],
    ["another handler", { handler: { ...handler, name: "other" } }],
    ["a log with the same id in another shard", { incarnation: { ...context.incarnation, name: "in/b" } }],
  ])("of %s is not taken for a repeat", (_, others) => {
    expect(appendsOf(others).map((append) => outcomeAfter(sent, append))).toMatchObject([
      { start: 4 },
      { start: 4 },
    ]);
  });
});
