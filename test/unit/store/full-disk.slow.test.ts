/** Deleting frees a full disk. SQLite itself enforces the limit here, as it does in a Durable Object. */
import { describe, expect, test } from "vitest";
import { defaultStoreOptions } from "../../../src/base/store-options.ts";
import { toIndex } from "../../../src/raft/types.ts";
import type { LogPins } from "../../../src/store/compaction-limit.ts";
import type { StorageEngine } from "../../../src/store/engine.ts";
import { range } from "../../support/range.ts";
import {
  change,
  checkpoint,
  contents,
  noBlobs,
  put,
  removePrefix,
  settle,
} from "../../support/store/changes.ts";
import { StoreDisk } from "./disk.ts";

const options = { ...defaultStoreOptions, ...noBlobs };

const SQLITE_PAGE_BYTES = 4_096;

/** Limits the database to its present size and `bytes` more. */
function leaveRoom({ sql }: StoreDisk, bytes: number): void {
  sql.exec("VACUUM");
  sql.exec(`PRAGMA max_page_count = ${Math.floor((sql.databaseSize + bytes) / SQLITE_PAGE_BYTES)}`);
}

function fill(store: StorageEngine, prefix: string, count: number, valueBytes: number): void {
  for (const at of range(0, count)) change(store, put(`${prefix}${at}`, "x".repeat(valueBytes)));
}

/** Starts a store, and deletes the keys that sort last. So the checkpoint writes before it frees. */
function deleteOld(disk: StoreDisk, pins: LogPins = {}): void {
  const store = disk.open(options);
  change(store, removePrefix("old/"));
  store.requestVacuum();
  settle(store, pins);
}

describe.each([
  [300, 1_000],
  [20, 17_000],
  [2, 200_000],
])("with %i new values of %i bytes", (count, valueBytes) => {
  test.each(["applied", "in a checkpoint", "only in the log"])(
    "that are %s, a deletion needs the room that the store asks for",
    (stage) => {
      const disk = new StoreDisk();
      const store = disk.open(options);
      fill(store, "old/", 10, 100_000);
      store.requestVacuum();
      settle(store);
      fill(store, "new/", count, valueBytes);
      store.requestCheckpoint();
      if (stage === "in a checkpoint") store.step();
      const { roomBytes } = stage === "only in the log" ? disk.open(options) : store;
      const before = disk.sql.databaseSize;

      leaveRoom(disk, roomBytes / 4);
      expect(() => deleteOld(disk)).toThrow("database or disk is full");
      leaveRoom(disk, before + roomBytes - disk.sql.databaseSize);
      deleteOld(disk);
      expect(disk.sql.databaseSize).toBeLessThan(before - 900_000);
      expect(contents(disk.open().map)).toHaveLength(count);
    },
  );
});

test.each<[string, LogPins]>([
  ["unused rows", {}],
  ["entries for a member that is down", { members: [{ index: toIndex(0), isUp: false }] }],
])("the log gives up its %s before the checkpoint needs their room", (_, pins) => {
  const disk = new StoreDisk();
  const store = disk.open(options);
  fill(store, "old/", 300, 3_000);
  checkpoint(store, pins);
  fill(store, "new/", 3, 100_000);
  leaveRoom(disk, 2 * SQLITE_PAGE_BYTES);
  const before = disk.sql.databaseSize;
  deleteOld(disk, pins);
  expect(disk.sql.databaseSize).toBeLessThan(before - 2 * 900_000);
});

test("a deletion needs no room for the new values that are in blobs", () => {
  const disk = new StoreDisk();
  const store = disk.open(defaultStoreOptions);
  fill(store, "old/", 10, 100_000);
  checkpoint(store);
  fill(store, "new/", 10, 200_000);
  leaveRoom(disk, 2 * SQLITE_PAGE_BYTES);
  const before = disk.sql.databaseSize;
  deleteOld(disk);
  expect(disk.sql.databaseSize).toBeLessThan(before - 900_000);
  expect(contents(disk.open().map)).toHaveLength(10);
});
