import { describe, expect, it } from "vitest";
import { TENANTS_LOG } from "../../../src/log/limits.ts";
import {
  allSlots,
  firstSlotOf,
  firstSlotsOf,
  maySplit,
  middleSlot,
  redirectSlot,
  SLOTS,
  type Slots,
  shardCounts,
  shardNameAt,
  slotOf,
  slotOfLog,
  slotsHoldLog,
  slotToStore,
} from "../../../src/log/slot.ts";
import { defaultLogState } from "../../../src/log/state.ts";
import { type LogState, toSeq } from "../../../src/log/types.ts";
import type { Incarnation } from "../../../src/log/view.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { Machine } from "../../support/log/state-machine/machine.ts";

/** How many of these names fall into each of the given number of equal ranges of slots. */
function spread(names: readonly string[], ranges: number): readonly number[] {
  const found = names.map((name) => Math.floor((slotOf(name) * ranges) / SLOTS));
  return Array.from({ length: ranges }, (_, range) => found.filter((one) => one === range).length);
}

describe("the slot of a name", () => {
  // Stored data has these numbers: a change that fails here is wrong.
  it.each([
    ["a", 0xead7],
    ["orders", 0x2d5f],
    ["Orders", 0x9159],
    ["123456789", 0xac70],
    ["acme/orders/2027", 0xf9a8],
    ["_clusters", 0x3b91],
    ["größe🌲", 0x3cba],
  ])("%s is %i for ever", (name, slot) => {
    expect(slotOf(name)).toBe(slot);
  });

  it("depends only on the part before the first ~", () => {
    for (const name of ["orders~", "orders~eu", "orders~eu/2027~1"])
      expect(slotOf(name)).toBe(slotOf("orders"));
  });

  it.each(["#", "orders-#", "tenant-#/events", "chat/#/messages"])("is spread evenly for %s", (pattern) => {
    const names = Array.from({ length: 16_000 }, (_, at) => pattern.replace("#", String(at)));
    // Four standard deviations.
    for (const count of spread(names, 16)) expect(Math.abs(count - 1_000)).toBeLessThan(125);
  });

  it("is not in the same half for names that differ in one digit, but by chance", () => {
    const tens = Array.from({ length: 200 }, (_, length) =>
      Array.from({ length: 10 }, (_, digit) => `log-${digit}${"x".repeat(length)}`),
    );
    // By chance one in 512. With a CRC alone, one in 16.
    expect(tens.filter((names) => spread(names, 2).includes(0)).length).toBeLessThan(4);
  });
});

describe("the slots of shards", () => {
  /**
   * How many shards come of these slots, if each splits as long as it may. `late` is the number of attempts
   * that were cancelled each time.
   */
  function shardsIn(slots: Slots, max: number, late: number): number {
    if (!maySplit(slots, max)) return 1;
    const at = middleSlot(slots) + late;
    return shardsIn({ ...slots, until: at }, max, late) + shardsIn({ ...slots, from: at }, max, late);
  }

  it.each(shardCounts)("can be halved until there are %i shards, also after cancelled splits", (max) => {
    expect([0, 1, 100].map((late) => shardsIn(allSlots, max, late))).toEqual([max, max, max]);
  });

  it.each([
    [0, "main"],
    [0x8000, "main~8"],
    [0x0800, "main~08"],
    [0x8001, "main~8001"],
    [0xc010, "main~c01"],
  ])("begin at %i in %s", (slot, name) => {
    expect([shardNameAt("main", slot), firstSlotOf(name)]).toEqual([name, slot]);
  });

  it("end at first where the share of the bootstrap ends", () => {
    expect(firstSlotsOf({ shard: "main" })).toEqual(allSlots);
    expect(firstSlotsOf({ shard: "main~4" })).toEqual({ from: 0x4000, until: SLOTS });
    expect(firstSlotsOf({ shard: "main~4", shards: 4 })).toEqual({ from: 0x4000, until: 0x8000 });
    expect(firstSlotsOf({ shard: "main~6001", shards: 4 })).toEqual({ from: 0x6001, until: 0x8000 });
  });
});

describe("the shard of a log", () => {
  const lower = { from: 0, until: 0x8000 };
  const upper = { from: 0x8000, until: SLOTS };
  const [id, start] = [toIndex(1), toSeq(0)];
  const fork = { source: id, sourceName: "a", anchor: start, subOffset: 0, lineage: [], slot: 0x9000 };
  const incarnationOf = (name: string, state: Partial<LogState> = {}): Incarnation => ({
    id,
    index: id,
    name,
    deleted: false,
    state: { ...defaultLogState(start, 0), ...state },
  });

  it("has the slot of its name, or the slot that it stores", () => {
    const incarnations = [
      incarnationOf("orders"),
      incarnationOf("orders", { slot: 0x8000 }),
      incarnationOf("orders", { fork }),
    ];
    expect(incarnations.map(slotOfLog)).toEqual([slotOf("orders"), 0x8000, 0x9000]);
    expect(incarnations.map((incarnation) => slotsHoldLog(lower, incarnation))).toEqual([true, false, false]);
    expect(incarnations.map((incarnation) => slotsHoldLog(upper, incarnation))).toEqual([false, true, true]);
  });

  it("is any shard for a system log", () => {
    expect([lower, upper].map((slots) => slotsHoldLog(slots, incarnationOf(TENANTS_LOG)))).toEqual([
      true,
      true,
    ]);
    expect(slotToStore(TENANTS_LOG, { slots: upper, slot: 0x9000 })).toEqual({});
  });

  it("is stored only if the name belongs to another shard", () => {
    expect(slotToStore("orders", { slots: upper, slot: 0x9000 })).toEqual({ slot: 0x9000 });
    expect(slotToStore("orders", { slots: lower, slot: 0x10 })).toEqual({});
    expect(slotToStore("orders", { slots: lower })).toEqual({});
  });

  it("is named by the other shard, also once the log is deleted there", () => {
    const { view } = new Machine();
    const incarnation = { ...incarnationOf("orders", { fork }), deleted: true };
    expect([lower, upper].map((slots) => redirectSlot("orders", incarnation, view, slots))).toEqual([
      0x9000,
      null,
    ]);
    expect(redirectSlot("orders", null, view, lower)).toBeNull();
  });
});
