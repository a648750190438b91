import { expect, test } from "vitest";
import type { Append, Attempt, Read } from "../history.ts";
import { judgeOrder } from "./judge-order.ts";

const logs = new Map([["log", ["a", "b", "c"]]]);

/** An append of one record, acknowledged at `start`, or never. */
const append = (text: string, sentMs: number, acknowledgedMs: number | null = null, start = 0): Append => {
  const attempt: Attempt =
    acknowledgedMs === null ? { kind: "unknown", why: "no answer" } : { kind: "acknowledged", start };
  const batch = { writer: text, log: "log", records: [text], isNumbered: false, isDoomed: false };
  return { ...batch, attempts: [attempt], sentMs, acknowledgedMs };
};
const read = (beganMs: number, endedMs: number, tail: number): Read => ({
  reader: "r",
  log: "log",
  tail,
  beganMs,
  endedMs,
});
const appends = [append("a", 0, 10, 0), append("b", 20, 30, 1), append("c", 40)];

test("reads that show what was acknowledged before them, and perhaps what came meanwhile, are in order", () => {
  const reads = [read(5, 6, 0), read(11, 12, 1), read(21, 29, 1), read(25, 29, 2), read(35, 99, 3)];
  expect(judgeOrder(appends, reads, logs)).toEqual([]);
});

test.each<[string, Read[]]>([
  ["less than was acknowledged before it", [read(31, 32, 1)]],
  ["less than another read before it", [read(45, 50, 3), read(51, 52, 2)]],
  ["what was sent after it", [read(35, 39, 3)]],
  ["more than there is in the end", [read(50, 60, 4)]],
])("a read that shows %s is a finding", (_, reads) => {
  expect(judgeOrder(appends, reads, logs)).toEqual([expect.stringContaining("log is not linearizable")]);
});

test("an append that comes before one that was acknowledged earlier is a finding", () => {
  const swapped = [append("b", 0, 10, 1), append("a", 20, 30, 0), append("c", 40)];
  expect(judgeOrder(swapped, [], logs)).toEqual([expect.stringContaining("R8")]);
});
