import { expect, test } from "vitest";
import { queryFirstValue } from "../../../src/store/database.ts";
import { Random } from "../../simulation/world/random.ts";
import { range } from "../../support/range.ts";
import { change, put, settle, tiny } from "../../support/store/changes.ts";
import { StoreDisk } from "./disk.ts";

test.each(range(0, 3))("a store counts all rows, although it is evicted whenever it rests: %i", (seed) => {
  const random = new Random(seed);
  let earlier = 0;
  const all = (): number => Number(queryFirstValue(disk.sql, "SELECT total_changes()"));
  const disk: StoreDisk = Object.assign(new StoreDisk(), { rowsWritten: () => all() - earlier });
  for (const at of range(0, 300)) {
    const store = disk.open({ ...tiny, catchUpMax: { rows: 1_000, bytes: 1e9 } });
    change(store, put(`key ${random.below(100)}`, `${at}`));
    if (random.chance(0.1)) store.requestCheckpoint();
    if (random.chance(0.01)) store.requestVacuum();
    // A restart in the middle of the work must not lower the count.
    for (const _ of range(0, random.below(4))) store.step();
    expect(disk.open().rowsWritten).toBe(store.rowsWritten);
    settle(store);
    earlier = all();
    expect(disk.open().rowsWritten).toBe(earlier);
  }
});
