import { describe, expect, it } from "vitest";
import { CodecError } from "../../../src/base/packed.ts";
import { encodeLogEntry } from "../../../src/log/entry-codec.ts";
import {
  decodeSplits,
  encodeSplitPlan,
  encodeSplitStep,
  isSplitStep,
  NEVER,
  type SplitStep,
  splitStepKey,
} from "../../../src/log/splits.ts";
import { toSeq } from "../../../src/log/types.ts";
import type { MetadataEntry } from "../../../src/log/view.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { madeLog } from "../../support/node/database/fixture.ts";

const regions = ["weur", "enam", "apac"];
const planned = { regions, voters: [2, 3, 4] };
const plan = encodeSplitPlan(planned);
const none = {
  planned: NEVER,
  split: NEVER,
  released: NEVER,
  cleared: NEVER,
  cancelled: NEVER,
};

function stepAt(index: number, at: number, step: SplitStep, value = encodeSplitStep()): MetadataEntry {
  return { key: splitStepKey(at, step), value, version: toIndex(index), timestamp: 100 * index };
}

describe("the metadata entries of steps", () => {
  it("give the splits in the order of their plans, although they are listed by key", () => {
    const entries = [
      stepAt(9, 0x4000, "planned", plan),
      stepAt(8, 0x8000, "cleared"),
      stepAt(3, 0x8000, "planned", plan),
      stepAt(7, 0x8000, "released"),
      stepAt(5, 0x8000, "split", encodeSplitStep(2)),
    ];
    const steps = { ...none, planned: 3, split: 5, released: 7, cleared: 8 };
    expect(decodeSplits(entries)).toEqual([
      { ...planned, at: 0x8000, leader: 2, timestamp: 800, steps },
      { ...planned, at: 0x4000, leader: null, timestamp: 900, steps: { ...none, planned: 9 } },
    ]);
  });

  it("are refused if a step has no plan", () => {
    expect(() => decodeSplits([stepAt(5, 0x8000, "cancelled")])).toThrow(CodecError);
  });

  it("are told from all other entries", () => {
    const base = { log: toIndex(1), start: toSeq(0), bytes: 0, timestamp: 0, value: plan };
    const keys = [splitStepKey(0x8000, "planned"), "c:g:", "g:1"];
    const entries = [
      ...keys.map((key) => ({ kind: "metadata", key, ...base }) as const),
      madeLog("g:1", 0, 1),
    ];
    expect(entries.map(encodeLogEntry).map(isSplitStep)).toEqual([true, false, false, false]);
  });
});
