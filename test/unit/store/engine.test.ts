import { describe, expect, test } from "vitest";
import { toIndex } from "../../../src/raft/types.ts";
import type { StorageEngine } from "../../../src/store/engine.ts";
import { StoreMemory } from "../../../src/store/memory.ts";
import { range } from "../../support/range.ts";
import {
  change,
  checkpoint,
  contents,
  entryOf,
  more,
  noBlobs,
  put,
  remove,
  removePrefix,
  settle,
  shortLog,
  tiny,
} from "../../support/store/changes.ts";
import { StoreDisk } from "./disk.ts";

const numbered = (prefix: string, count: number) =>
  range(10_000, 10_000 + count).map((at) => `${prefix}${at}`);
const puts = (keys: readonly string[]) => keys.map((key) => put(key, "a value"));

function cycles(store: StorageEngine, count: number): void {
  for (const at of range(0, count)) change(store, put("counter", `${at}`));
}

/** Takes all steps of the running checkpoint, and returns the most bytes that one of them moved. */
function largestStep(disk: StoreDisk, store: StorageEngine): number {
  let largest = 0;
  for (disk.traffic = 0; store.step({ copy: toIndex(0) }); disk.traffic = 0)
    largest = Math.max(largest, disk.traffic);
  return largest;
}

/** After this, only writes count as traffic. */
function fillCache(store: StorageEngine): void {
  contents(store.map);
}

test("the log knows a term without reading the entry, unless its row has several terms", () => {
  const disk = new StoreDisk();
  const store = disk.open(tiny, new StoreMemory({ cacheBytes: 1, changeBytes: 1e9 }));
  store.write({ entries: [entryOf(1, [], 2), entryOf(2, [], 2)] });
  store.write({ entries: [entryOf(3, [], 2), entryOf(4, [], 5)] });
  const termOf = (index: number) => store.log.term(toIndex(index));
  disk.traffic = 0;
  expect([1, 2].map(termOf)).toEqual([2, 2]);
  expect(disk.traffic).toBe(0);
  expect([3, 4].map(termOf)).toEqual([2, 5]);
});

describe("a checkpoint", () => {
  test("takes small steps, to fill one range and to delete it", () => {
    const disk = new StoreDisk();
    const store = disk.open(tiny, new StoreMemory({ cacheBytes: 1, changeBytes: 1e9 }));
    for (const changes of [puts(numbered("log/", 2_000)), [removePrefix("log/")]]) {
      change(store, ...changes);
      store.requestCheckpoint();
      expect(largestStep(disk, store)).toBeLessThan(6 * tiny.stepBytes);
    }
    expect(disk.rows("pages")).toHaveLength(1);
  });

  test("rewrites only a few scattered pages in a step, however small they are", () => {
    const disk = new StoreDisk();
    const store = disk.open({ ...tiny, stepBytes: 100_000 });
    const keys = numbered("key ", 500);
    change(store, ...puts(keys));
    checkpoint(store);
    fillCache(store);
    change(store, ...keys.map((key) => put(key, "another")));
    store.requestCheckpoint();
    expect(largestStep(disk, store)).toBeLessThan(10 * tiny.pageBytes);
  });

  test("leaves the newest entries in the cache, although it writes more pages than fit there", () => {
    const disk = new StoreDisk();
    const memory = new StoreMemory({ cacheBytes: 100_000, changeBytes: 1e9 });
    const store = disk.open({ ...tiny, stepBytes: 5_000 }, memory);
    change(store, ...puts(numbered("log/", 1_000)));
    store.write({ entries: [entryOf(2, [put("next", "a value")])] });
    checkpoint(store);
    disk.traffic = 0;
    store.commit(toIndex(2));
    expect(disk.traffic).toBe(0);
  });

  test("goes on deleting a range after a restart, and spares later keys in it", () => {
    const disk = new StoreDisk();
    const first = disk.open();
    change(first, ...puts(numbered("log/", 500)));
    checkpoint(first);
    change(first, removePrefix("log/"), put("log/10400", "before the checkpoint"));
    first.requestCheckpoint();
    for (const _ of range(0, 4)) first.step();
    change(first, put("log/10450", "during it"));
    expect(disk.rows("pages").length).toBeGreaterThan(20);

    const store = disk.open();
    store.commit(store.log.lastIndex);
    disk.traffic = 0;
    const expected = [
      ["log/10400", "before the checkpoint"],
      ["log/10450", "during it"],
    ];
    expect(contents(store.map)).toEqual(expected);
    expect(disk.traffic).toBeLessThan(3 * tiny.pageBytes);
    settle(store);
    expect(contents(disk.open().map)).toEqual(expected);
    expect(disk.rows("pages").length).toBeLessThanOrEqual(expected.length);
  });

  test("joins the pages that scattered deletions have left nearly empty", () => {
    const disk = new StoreDisk();
    const store = disk.open();
    const keys = numbered("key ", 1_000);
    change(store, ...puts(keys));
    checkpoint(store);
    const before = disk.rows("pages").length;
    change(store, ...keys.filter((_, at) => at % 10 > 0).map(remove));
    checkpoint(store);
    expect(disk.rows("pages").length).toBeLessThan(before / 3);
  });

  test("does not write a large value again when its neighbors change", () => {
    const disk = new StoreDisk();
    const store = disk.open();
    change(store, put("a", "long value"), put("b", "x".repeat(10_000)), put("c", "long value"));
    checkpoint(store);
    fillCache(store);
    change(store, put("a", "short"), put("c", "short"));
    store.requestCheckpoint();
    expect(largestStep(disk, store)).toBeLessThan(tiny.stepBytes);
  });

  test("comes before a sleep if the last write alone is too much to replay", () => {
    const disk = new StoreDisk();
    for (const value of ["x".repeat(600), "small"]) {
      const awake = disk.open({ ...tiny, replayAsleepMax: { rows: 100, bytes: 500 } });
      change(awake, put("a", value));
      awake.prepareSleep();
      settle(awake);
      expect(disk.open().appliedIndex).toBe(1);
    }
  });

  test("begins when the stores of an isolate have too many changes together", () => {
    const memory = new StoreMemory({ cacheBytes: 1e6, changeBytes: 40_000 });
    const stores = [new StoreDisk().open(tiny, memory), new StoreDisk().open(tiny, memory)];
    for (const store of stores) change(store, ...puts(numbered("key ", 100)));
    expect(stores.map((store) => [store.lacksMemory, store.step(), store.lacksMemory])).toEqual([
      [true, true, false],
      [false, false, false],
    ]);
  });
});

describe("a commit", () => {
  /** A log of 60 transactions with three entries each. Memory has room for ten entries. */
  function withBacklog() {
    const disk = new StoreDisk();
    const open = (changeBytes: number) => disk.open(tiny, new StoreMemory({ cacheBytes: 1e6, changeBytes }));
    const store = open(2_600);
    const changes = puts(numbered("key ", 180));
    store.write({ entries: changes.map((one, at) => entryOf(at + 1, at % 3 < 2 ? [one, more] : [one])) });
    return { store, open };
  }

  test("inside a transaction shows none of it", () => {
    const { store } = withBacklog();
    const shown = range(1, 7).map((index) => {
      store.commit(toIndex(index));
      return contents(store.map).length;
    });
    expect(shown).toEqual([0, 0, 3, 3, 3, 6]);
  });

  test("of more than fits into memory is applied between checkpoints, in whole transactions", () => {
    const { store } = withBacklog();
    store.commit(store.log.lastIndex);
    const shown = new Set([contents(store.map).length]);
    while (store.step()) shown.add(contents(store.map).length);
    expect([...shown]).toEqual(range(1, 16).map((at) => 12 * at));
  });

  test("that a checkpoint has begun to write is applied at a restart, even without memory", () => {
    const { store, open } = withBacklog();
    store.commit(store.log.lastIndex);
    store.step();
    expect(contents(open(1).map)).toHaveLength(12);
  });
});

describe("the log", () => {
  const options = { ...tiny, catchUpMax: { rows: 300, bytes: 1e9 } };

  test("grows within a limit for a member that is behind, and shrinks afterwards", () => {
    const disk = new StoreDisk();
    const store = disk.open(options);
    const members = [{ index: toIndex(100), isUp: false }];
    cycles(store, 350);
    checkpoint(store, { members });
    expect(store.log.compacted.index).toBe(100);
    cycles(store, 100);
    checkpoint(store, { members });
    expect(store.log.compacted.index).toBe(440);
    expect(disk.rows("wal").length).toBeLessThanOrEqual(tiny.spareRows + 128);
  });

  test.each([{}, noBlobs])("frees the bytes of large entries, although it keeps their rows: %o", (blobs) => {
    const disk = new StoreDisk();
    const store = disk.open({ ...shortLog, ...blobs });
    for (const _ of range(0, 10)) change(store, put("a", "x".repeat(300_000)));
    change(store, remove("a"));
    checkpoint(store);
    expect(disk.sql.databaseSize).toBeLessThan(100_000);
  });

  test("refuses to replace a committed entry", () => {
    const store = new StoreDisk().open();
    cycles(store, 2);
    expect(() => store.write({ truncateFrom: toIndex(2), entries: [] })).toThrow("committed");
  });
});

describe("a vacuum", () => {
  /** The customer's name is in keys, in bounds, and in rows of the log, both used and unused. */
  function withCustomer(options = tiny) {
    const disk = new StoreDisk();
    const store = disk.open(options);
    for (const key of numbered("customer/erika/", 200)) change(store, put(key, "erika's order"));
    change(store, ...puts(numbered("customer/zoe/", 20)));
    checkpoint(store);
    return { disk, store };
  }

  test("leaves the name in no row, and waits for a copy but not for a member that is down", () => {
    const { disk, store } = withCustomer();
    const pinned = store.appliedIndex;
    change(store, removePrefix("customer/erika/"));
    store.requestVacuum();
    settle(store, { copy: pinned });
    expect([store.isVacuuming, store.log.compacted.index, disk.has("erika")]).toEqual([true, pinned, true]);
    settle(store, { members: [{ index: pinned, isUp: false }] });
    expect([store.isVacuuming, disk.has("erika"), disk.has("zoe")]).toEqual([false, false, true]);
  });

  test.each([
    ["it has caught up", 1, false],
    ["time runs out", 0, true],
  ])("waits for a member that is up, until %s", (_, progress, isVacuumOverdue) => {
    const { disk, store } = withCustomer();
    const index = store.appliedIndex;
    change(store, removePrefix("customer/erika/"));
    store.requestVacuum();
    cycles(store, 3);
    settle(store, { members: [{ index, isUp: true }] });
    expect([store.isVacuuming, store.log.compacted.index]).toEqual([true, index]);
    settle(store, {
      members: [{ index: toIndex(index + progress), isUp: true }],
      vacuumWaitsFor: isVacuumOverdue ? "nobody" : "members-up",
    });
    expect([store.isVacuuming, disk.has("erika")]).toEqual([false, false]);
    expect(store.log.compacted.index).toBe(index + 1);
  });

  test("keeps later entries for a member that is down, if it has the erased ones", () => {
    const { store } = withCustomer();
    change(store, removePrefix("customer/erika/"));
    const index = store.appliedIndex;
    store.requestVacuum();
    cycles(store, 100);
    settle(store, { members: [{ index, isUp: false }] });
    expect([store.isVacuuming, store.log.compacted.index]).toEqual([false, index]);
  });

  test("survives a restart after any step", () => {
    for (let steps = 0, hasEnded = false; !hasEnded; steps += 1) {
      const { disk, store: first } = withCustomer();
      change(first, removePrefix("customer/erika/"));
      first.requestVacuum();
      for (const _ of range(0, steps)) hasEnded = !first.step();
      const store = disk.open();
      expect(store.isVacuuming).toBe(first.isVacuuming);
      store.commit(store.log.lastIndex);
      settle(store);
      expect([store.isVacuuming, disk.has("erika")]).toEqual([false, false]);
    }
  });

  test("waits for the commit of a later entry in the same row", () => {
    const { disk, store } = withCustomer();
    const index = toIndex(store.appliedIndex + 1);
    store.write({ entries: [entryOf(index, [removePrefix("customer/erika/")]), entryOf(index + 1, [])] });
    store.commit(index);
    store.requestVacuum();
    settle(store);
    expect(store.isVacuuming).toBe(true);
    store.commit(store.log.lastIndex);
    settle(store);
    expect([store.isVacuuming, disk.has("erika")]).toEqual([false, false]);
  });

  test("ends although new entries and vacuums keep coming", () => {
    const { disk, store } = withCustomer(shortLog);
    change(store, removePrefix("customer/erika/"));
    for (const _ of range(0, 40)) {
      cycles(store, 1);
      store.requestVacuum();
      store.step();
    }
    expect(disk.has("erika")).toBe(false);
  });
});
