import { describe, expect, it } from "vitest";
import {
  isObsoleteSegment,
  nextSegment,
  parseSegmentName,
  segmentObjectName,
} from "../../../src/log/archive.ts";
import type { ArchiveRule } from "../../../src/log/settings.ts";
import { createCommand, defaultSettings } from "../../../src/log/state.ts";
import type { Command, Segment } from "../../../src/log/types.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { type Machine, run } from "../../support/log/state-machine/machine.ts";
import { forkOf } from "../../support/node/database/fixture.ts";
import { archive, batchBytes, filled, segmentOf } from "./state-machine/archived.ts";

const none: ArchiveRule = { afterBytes: null, afterAgeMs: null };
const log = toIndex(1);

/** Matches what `fill` writes. */

describe("the next segment", () => {
  const next = (machine: Machine, rule: ArchiveRule, segmentBytes = 3 * batchBytes, now = 200) => {
    const view = machine.view;
    const incarnation = view.incarnation("a");
    const span =
      incarnation && nextSegment({ incarnation, tail: view.tail(log), view, now }, rule, segmentBytes);
    return span && [span.from, span.until];
  };

  it.each<[string, ArchiveRule, number, readonly number[] | null]>([
    ["nothing without a rule", none, 3, null],
    ["the oldest batches, as many as fill it", { ...none, afterBytes: 1 }, 3, [0, 6]],
    ["nothing if too few are old by bytes", { ...none, afterBytes: 8 * batchBytes }, 3, null],
    ["just enough that are old by bytes", { ...none, afterBytes: 7 * batchBytes }, 3, [0, 6]],
    ["nothing if too few are old by age", { ...none, afterAgeMs: 175 }, 3, null],
    ["just enough that are old by age", { ...none, afterAgeMs: 165 }, 3, [0, 6]],
    ["not the newest batch", { ...none, afterAgeMs: 1 }, 9, [0, 18]],
    ["nothing if only with the newest batch there are enough", { ...none, afterAgeMs: 1 }, 10, null],
  ])("has %s", (_, rule, batches, expected) => {
    expect(next(filled(), rule, batches * batchBytes)).toEqual(expected);
  });

  it("follows the log's own rule, if it has one", () => {
    const settings = { ...defaultSettings, archive: { ...none, afterBytes: 8 * batchBytes } };
    expect(next(filled(createCommand("a", { settings })), { ...none, afterBytes: 1 })).toBeNull();
  });

  it("begins after the last one, or after what is trimmed, but for what a fork needs", () => {
    const rule = { ...none, afterBytes: 1 };
    const machine = filled();
    archive(machine, segmentOf(0, 4));
    expect(next(machine, rule)).toEqual([4, 10]);
    run(machine, [forkOf("a", "f", 8), { kind: "trim", name: "a", before: 9 }]);
    expect(next(machine, rule)).toEqual([4, 10]);
    run(machine, [{ kind: "delete", name: "f" }]);
    expect(next(machine, rule)).toEqual([8, 14]);
  });
});

describe("a segment becomes a part of its log", () => {
  it("once, and stands for its batches", () => {
    const machine = filled();
    expect(archive(machine, segmentOf(0, 6))).toBe(true);
    const view = machine.view;
    expect(view.incarnation("a")).toMatchObject({ id: 1, state: { archived: 6 } });
    expect(view.tail(log)).toMatchObject({ seq: 20, timestamp: 100 });
    expect(view.segments(log, 0, 9)).toEqual([segmentOf(0, 6)]);
    expect(archive(machine, segmentOf(0, 6, 2))).toBe(false);
    expect(archive(machine, segmentOf(0, 8, 2))).toBe(false);
    expect(archive(machine, segmentOf(6, 8))).toBe(true);
    expect([5, 6, 8].map((seq) => machine.view.segments(log, seq, 9).length)).toEqual([2, 1, 0]);
  });

  it.each<[string, readonly Command[], number?]>([
    ["its first records were trimmed meanwhile", [{ kind: "trim", name: "a", before: 3 }]],
    ["the log was deleted meanwhile", [{ kind: "delete", name: "a" }]],
    ["its name belongs to a new log", [{ kind: "delete", name: "a" }, createCommand("a")]],
  ])("but not if %s", (_, commands) => {
    const machine = filled();
    run(machine, commands);
    expect(archive(machine, segmentOf(0, 6))).toBe(false);
  });

  it("but not if the log's time is over", () => {
    const timed = createCommand("a", { settings: { ...defaultSettings, ttlS: 1 } });
    expect(archive(filled(timed), segmentOf(0, 6), 1_190)).toBe(true);
    expect(archive(filled(timed), segmentOf(0, 6), 1_300)).toBe(false);
  });
});

describe("the object of a segment", () => {
  it("has a name that tells what it holds, and is another one for other contents", () => {
    const segment = segmentOf(4, 8, 3);
    expect(parseSegmentName(segmentObjectName(log, segment))).toEqual({
      slot: segment.slot,
      log,
      from: 4,
      until: 8,
      term: 3,
    });
    const other = { ...segment, blocks: segment.blocks.map((block) => ({ ...block, checksum: 8 })) };
    expect(segmentObjectName(log, other)).not.toBe(segmentObjectName(log, segment));
    expect(parseSegmentName("notes.txt")).toBeNull();
  });

  it("has a name that begins with its slot, and then its log", () => {
    const name = segmentObjectName(log, { ...segmentOf(4, 8, 3), slot: 0xab });
    expect(name).toMatch(/^00ab\/0000000000000001\/0000000000000004-0000000000000008-3-[0-9a-f]+$/);
    expect(parseSegmentName(name.slice("00ab/".length))).toBeNull();
  });

  /** As the committed entries say, the last of them of `term`. */
  const judged = (machine: Machine, segment: Segment, term: number, of = log) =>
    isObsoleteSegment(segmentObjectName(of, segment), machine.view, {
      index: machine.lastIndex,
      term,
    });

  it("is needed as long as readers of its log or of a fork can ask for a record", () => {
    const machine = filled();
    const segment = segmentOf(0, 6);
    archive(machine, segment);
    const isObsoleteAfter = (...commands: readonly Command[]): boolean => {
      run(machine, commands);
      return judged(machine, segment, 9);
    };
    expect(isObsoleteAfter()).toBe(false);
    expect(isObsoleteAfter({ kind: "trim", name: "a", before: 5 })).toBe(false);
    expect(isObsoleteAfter(forkOf("a", "f", 7), { kind: "trim", name: "a", before: 9 })).toBe(false);
    expect(isObsoleteAfter({ kind: "delete", name: "a" })).toBe(false);
    expect(isObsoleteAfter({ kind: "delete", name: "f" })).toBe(true);
  });

  it("may get its entry until one of a later term, or another segment in its place, is committed", () => {
    const machine = filled();
    expect(judged(machine, segmentOf(0, 6), 1)).toBe(false);
    // Entries of this term that the node has not applied may have archived further.
    expect(judged(machine, segmentOf(6, 8), 1)).toBe(false);
    expect(judged(machine, segmentOf(0, 6), 2)).toBe(true);
    archive(machine, segmentOf(0, 4));
    expect(judged(machine, segmentOf(0, 6), 1)).toBe(true);
    expect(judged(machine, segmentOf(4, 6), 1)).toBe(false);
  });

  it("is left alone if its term is newer, whatever was trimmed: a shard that has split off may have it", () => {
    const machine = filled();
    run(machine, [{ kind: "trim", name: "a", before: 9 }]);
    expect(judged(machine, segmentOf(0, 6, 5), 4)).toBe(false);
    expect(judged(machine, segmentOf(0, 6, 5), 5)).toBe(true);
  });

  it("is left alone if its log is not known yet", () => {
    expect(judged(filled(), segmentOf(0, 6, 1), 9, toIndex(50))).toBe(false);
  });
});
