/** A large deletion holds up no other change (decision 59). */
import { describe, expect, test } from "vitest";
import { toIndex } from "../../../src/raft/types.ts";
import { DEFERRED_RANGES_MAX } from "../../../src/store/deferred-ranges.ts";
import { StoreMemory } from "../../../src/store/memory.ts";
import { readCheckpoint } from "../../../src/store/ordered-map.ts";
import { SalvagedStore } from "../../../src/store/salvaged-store.ts";
import { range } from "../../support/range.ts";
import {
  bytesOf,
  change,
  contents,
  entryOf,
  machine,
  noBlobs,
  put,
  removePrefix,
  settle,
  tiny,
  vacuum,
} from "../../support/store/changes.ts";
import { StoreDisk } from "./disk.ts";

/** A store that is deleting a log, with a later key inside of it. Any change fills its memory. */
function deleting(options = tiny, count = 200) {
  const disk = new StoreDisk();
  const first = disk.open(options);
  first.write({
    entries: range(0, count).map((at) => entryOf(at + 1, [put(`log/${1_000 + at}`, "erika".repeat(30))])),
  });
  first.commit(first.log.lastIndex);
  vacuum(first);
  const store = disk.open(options, new StoreMemory({ cacheBytes: 1e6, changeBytes: 1 }));
  /** Returns how many steps the next request has to wait. */
  const write = (...keys: readonly string[]): number => {
    change(store, ...keys.map((key) => put(key, "new")));
    let steps = 0;
    for (; store.lacksMemory || store.appliedIndex < store.log.lastIndex; steps += 1) store.step();
    return steps;
  };
  change(store, removePrefix("log/"), put("log/1100", "new"));
  return { disk, store, write, waited: write("other") };
}

describe.each([
  ["pages", { ...tiny, ...noBlobs }],
  ["blobs", { ...tiny, blobBytesMin: 1 }],
])("a large deletion of %s", (_, options) => {
  test.each([200, 800])("holds up requests for only a few steps, with %i keys", (count) => {
    const { disk, write, waited } = deleting(options, count);
    expect(Math.max(waited, write("a"), write("b"))).toBeLessThan(12);
    expect(disk.has("erika")).toBe(true);
  });

  test("stays deleted in a salvage and after a restart at any step, and spares later keys", () => {
    const { disk, write } = deleting(options);
    write("log/1150");
    write("other");
    const expected = ["log/1100", "log/1150", "other"];
    disk.sql.exec("CREATE TABLE raft_metadata (data BLOB)");
    expect([...new SalvagedStore(disk.sql, machine).scan("")]).toEqual(
      expected.map((key) => [key, bytesOf("new")]),
    );
    for (let store = disk.open(options); disk.has("erika"); store = disk.open(options)) {
      expect(contents(store.map)).toEqual(expected.map((key) => [key, "new"]));
      expect(store.step()).toBe(true);
    }
  });

  test("ends under load", () => {
    const { disk, write } = deleting(options);
    for (const _ of range(0, 100)) write("other");
    expect(disk.has("erika")).toBe(false);
  });

  test("ends before a vacuum does", () => {
    const { disk, store } = deleting(options);
    store.requestVacuum();
    while (!store.arePagesVacuumed) store.step();
    expect(disk.has("erika")).toBe(false);
    settle(store);
    expect(store.isVacuuming).toBe(false);
  });

  test("hides nothing of a snapshot that replaces the map", () => {
    const { disk, store } = deleting(options);
    while (store.snapshotTarget.dropSome(options.stepBytes));
    store.snapshotTarget.append([["log/1190", bytesOf("copied")]], options.pageBytes);
    store.restartAt({ index: toIndex(500), term: 1 });
    expect(contents(disk.open().map)).toEqual([["log/1190", "copied"]]);
  });
});

test("scattered puts cut a deferred range into a bounded number of parts", () => {
  const { disk, store } = deleting(tiny, 2_800);
  let most = 0;
  disk.afterWrite = () => {
    most = Math.max(most, readCheckpoint(disk.sql).deferred.length);
  };
  change(store, ...range(0, 300).map((at) => put(`log/${2_200 + 5 * at}`, "new")));
  settle(store);
  expect(most).toBeGreaterThan(DEFERRED_RANGES_MAX - 10);
  expect(most).toBeLessThan(DEFERRED_RANGES_MAX + 10);
  expect([contents(store.map).length, disk.has("erika")]).toEqual([302, false]);
});
