import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { canCoalesce, coalesce, groupAppends, sliceOutcome } from "../../../src/log/decide-append.ts";
import { BATCH_RECORDS_MAX } from "../../../src/log/limits.ts";
import { decodeRecords, encodeRecords } from "../../../src/log/records.ts";
import { appendCommand } from "../../../src/log/state.ts";
import { toSeq } from "../../../src/log/types.ts";
import { toIndex } from "../../../src/raft/types.ts";

/** `count` records that hold this number, for a log of this name. */
function append(name: string, number: number, count: number, contentType: string | null) {
  const record = { format: "binary", headers: [], value: Uint8Array.of(number) } as const;
  const records = encodeRecords(Array.from({ length: count }, () => record));
  return { command: appendCommand(name, { count, records }, { contentType }) };
}

const anyAppends = fc
  .array(
    fc.tuple(
      fc.constantFrom("a", "b"),
      fc.oneof(fc.integer({ min: 1, max: 5 }), fc.constant(BATCH_RECORDS_MAX)),
      fc.constantFrom(null, "application/json"),
    ),
    { maxLength: 12 },
  )
  .map((shapes) => shapes.map(([name, count, type], number) => append(name, number, count, type)));

describe("appends that share entries", () => {
  it("keep their order within a log, and stay within the limits of a batch", () => {
    fc.assert(
      fc.property(anyAppends, (appends) => {
        const groups = groupAppends(appends);
        for (const name of ["a", "b"]) {
          const ofLog = <T extends { command: { name: string } }>(all: readonly T[]): readonly T[] =>
            all.filter(({ command }) => command.name === name);
          expect(ofLog(groups.flat())).toEqual(ofLog(appends));
        }
        for (const group of groups) {
          const { count, records, name, contentType } = coalesce(group);
          expect(count).toBeLessThanOrEqual(BATCH_RECORDS_MAX);
          expect(decodeRecords(records)).toHaveLength(count);
          for (const { command } of group) expect(command).toMatchObject({ name, contentType });
        }
      }),
    );
  });

  it("are each acknowledged at their own position", () => {
    const [start, end] = [toSeq(10), toSeq(15)];
    const timed = { timestamp: 7, index: toIndex(3), term: 2 };
    const whole = { kind: "appended", start, end, tail: end, ...timed } as const;
    const outcome = { ...whole, duplicate: false, producerSeq: null, closed: false };
    expect(sliceOutcome(outcome, 2, 1)).toEqual({ ...outcome, start: 12, end: 13, tail: 13 });
    const refused = { kind: "refused", refusal: { reason: "log-not-found" } } as const;
    expect(sliceOutcome(refused, 2, 1)).toBe(refused);
  });

  it.each([
    { producer: { id: "p", epoch: 0, seq: 0 } },
    { expectedSeq: 0 },
    { fencingToken: "t" },
    { writerSeq: "1" },
    { closes: true },
  ])("have no conditions, unlike one with %j", (condition) => {
    const { command } = append("a", 0, 1, null);
    expect(canCoalesce(command)).toBe(true);
    expect(canCoalesce({ ...command, ...condition })).toBe(false);
  });
});
