import { expect, test } from "vitest";
import type { Output } from "../worker/chain.ts";
import { judgeOutputs } from "./judge-outputs.ts";

const log = "in";

function output(seq: number, fields: Partial<Output> = {}): Output {
  return { log, seq, attempts: 1, call: "x", nth: 0, count: 1, ...fields };
}

/** What became of records 6 to 8, in the logs `a` and `b`. Record 7 is fragile. */
interface Case {
  readonly a: readonly Output[];
  readonly b?: readonly Output[];
  readonly letters?: readonly number[];
  readonly replayed?: readonly string[];
}

function judged({ a, b = [], letters = [], replayed = [] }: Case): readonly string[] {
  const before = Array.from({ length: 6 }, (_, seq) => output(seq));
  return judgeOutputs({
    inputs: new Map([[log, 9]]),
    outputs: new Map(Object.entries({ a: [...before, ...a], b })),
    openLetters: letters.map((seq) => ({ log, seq })),
    replayed: new Set(replayed),
  });
}

const [six, seven, eight] = [output(6), output(7), output(8)];
const [half, rest] = [output(8, { count: 2 }), output(8, { count: 2, nth: 1 })];
const retried = output(7, { attempts: 2 });

test.for<[string, Case]>([
  ["a set in two logs", { a: [six, seven, rest], b: [half] }],
  ["a letter instead of outputs", { a: [six, eight], letters: [7] }],
  ["the late outputs of a retried letter", { a: [six, eight, retried] }],
  ["a letter from a replay", { a: [six, seven, eight], letters: [7], replayed: [log] }],
])("accepts %s", ([, results]) => {
  expect(judged(results)).toEqual([]);
});

test.for<[string, Case, string]>([
  ["a skipped record", { a: [six, eight] }, "neither"],
  ["an output that was delivered twice", { a: [six, seven, eight, eight] }, "not one set"],
  ["a part of a set", { a: [six, seven, half] }, "not one set"],
  ["a mix of two calls", { a: [six, seven, half], b: [{ ...rest, call: "y" }] }, "not one set"],
  ["a letter that its retry left open", { a: [six, eight, retried], letters: [7] }, "both"],
  ["two letters", { a: [six, eight], letters: [7, 7] }, "too many"],
  ["a letter for a good record", { a: [six, seven], letters: [8] }, "too many"],
  ["the outputs of an uncommitted record", { a: [six, seven, eight, output(9)] }, "does not exist"],
  ["a late first attempt", { a: [six, eight, seven] }, "out of order"],
  ["a late retry that was no letter", { a: [seven, { ...six, attempts: 2 }, eight] }, "out of order"],
  ["the early outputs of a retried letter", { a: [retried, six, eight] }, "out of order"],
  ["a set in the wrong order", { a: [six, seven, rest, half] }, "out of order"],
])("finds %s", ([, results, finding]) => {
  expect(judged(results)).toEqual([expect.stringContaining(finding)]);
});
