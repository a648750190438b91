import { beforeEach, describe, expect, it, vi } from "vitest";
import { defaultStoreOptions } from "../../../src/base/store-options.ts";
import { Comparison } from "../../../src/node/comparison/comparison.ts";
import { AFTER_KEYS } from "../../../src/store/map/keys.ts";
import type { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { ids, run, shardWith, times } from "../../support/node/compacting.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import {
  atIndex,
  damageRows,
  extraByte,
  isLogIntact,
  lostRow,
  type Which,
} from "../../support/node/database/stored.ts";
import { options } from "../../support/node/leader.ts";

beforeEach(() => void vi.spyOn(console, "error").mockClear().mockReturnValue());

// The comparison of replicas reads the disk too, and would hide a scrubber that finds nothing.
beforeEach(() => {
  const rounds = vi.spyOn(Comparison.prototype, "beforeReplication").mockReturnValue();
  return () => rounds.mockRestore();
});

/** A damaged node is soon replaced and emptied, so only the Worker's log still tells what it found. */
function expectFound(what: string): void {
  expect(console.error).toHaveBeenCalledWith(expect.stringMatching(`replaced: ${what}`));
}

/** Each batch of "a" has a page. The log has 20 batches of "b". All of them are in the cache. */
function filled(pages: number, sleepAfterMs = 0): ScriptedCluster {
  const cluster = shardWith({ sleepAfterMs, store: { ...defaultStoreOptions, pageBytes: 600 } });
  run(cluster, ...times(pages, appendTo("a", { bytes: 400 })));
  cluster.pass(options.heartbeatMs);
  cluster.compact(...ids);
  run(cluster, ...times(20, appendTo("b")));
  for (const id of ids) Array.from(cluster.node(id).deps?.storage.committed.map.scan("", AFTER_KEYS) ?? []);
  return cluster;
}

const nthPage =
  (nth: number): Which =>
  (_, at) =>
    at === nth;

describe.each([
  ["damaged", extraByte],
  ["missing", lostRow],
])("a node finds a row that is %s, although nobody reads it:", (how, change) => {
  it.each([
    [1, 0],
    [2, 10],
    [3, 19],
  ])("node %i, page %i", (id, nth) => {
    const cluster = filled(20);
    cluster.machine(id).hasDecayed = true;
    damageRows(cluster.machine(id).database, nthPage(nth), change);
    cluster.pass(20 * options.heartbeatMs);
    expectFound(`a page is ${how}`);
  });

  it.each([
    [1, 24],
    [2, 43],
  ])("node %i, entry %i", (id, index) => {
    const cluster = filled(20);
    cluster.machine(id).hasDecayed = true;
    damageRows(cluster.machine(id).database, atIndex(index), change);
    cluster.pass(20 * options.heartbeatMs);
    expectFound(`row \\d+ of the log is ${how}`);
  });
});

// Chaos relies on `isLogIntact`. If it missed such a row, it would damage a second node, and so a majority.
it("a node also finds a damaged row of the log that has no entry", () => {
  const cluster = shardWith({ sleepAfterMs: 0 });
  const { database } = cluster.machine(1);
  expect(isLogIntact(database)).toBe(true);
  cluster.damageRows(1, ({ table, entries }) => table === "wal" && entries.length === 0, extraByte);
  expect(isLogIntact(database)).toBe(false);
  cluster.pass(20 * options.heartbeatMs);
  expectFound("row \\d+ of the log is damaged");
});

it("a pass is faster while the shard grows fast", () => {
  for (const nth of [20, 70]) {
    vi.mocked(console.error).mockClear();
    const cluster = filled(100);
    cluster.damageRows(2, nthPage(nth), extraByte);
    for (let checks = 0; checks < 10; checks += 1) {
      run(cluster, ...times(50, appendTo("b")));
      cluster.pass(2 * options.heartbeatMs);
    }
    expectFound("a page is damaged");
  }
});

it("short-lived instances reach all pages between them", () => {
  const cluster = filled(10, 20);
  cluster.damageRows(2, nthPage(6), lostRow);
  for (let wakes = 0; wakes < 40; wakes += 1) {
    cluster.pass(1_000 + wakes);
    cluster.restart(2);
    run(cluster, appendTo("b"));
  }
  expectFound("a page is missing");
});
