/** A log that is kept for hours costs each operation about as little as a short one (decision 53). */
import { beforeAll, describe, expect, test } from "vitest";
import { defaultStoreOptions } from "../../../src/base/store-options.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { type Binding, queryFirstValue } from "../../../src/store/database.ts";
import { appendExtent, extentAt, nextExtent, releaseFirstExtents } from "../../../src/store/log-directory.ts";
import { SalvagedStore } from "../../../src/store/salvaged-store.ts";
import { Random } from "../../simulation/world/random.ts";
import type { Rows } from "../../support/node/database/node-database.ts";
import { range } from "../../support/range.ts";
import {
  change,
  checkpoint,
  entryOf,
  machine,
  put,
  settle,
  shortLog,
  tiny,
} from "../../support/store/changes.ts";
import { searchSize } from "../../support/suite/nightly.ts";
import { StoreDisk } from "./disk.ts";

class CountingDisk extends StoreDisk {
  counted = 0;
  statements = 0;

  /** The rows that `work` reads or writes. */
  rowsOf(work: () => unknown): number {
    this.counted = 0;
    work();
    return this.counted;
  }

  protected override exec(query: string, bindings: readonly Binding[]): Rows {
    const rows = super.exec(query, bindings);
    this.statements += 1;
    this.counted += rows.rowsWritten + [...rows.raw()].length;
    return rows;
  }
}

const ROWS = searchSize({ usual: 20_000, nightly: 240_000 });
const memberDown = { members: [{ index: toIndex(0), isUp: false }] };

describe(`a log of ${ROWS} rows`, () => {
  const disk = new CountingDisk();
  const open = () => disk.open(defaultStoreOptions);
  const directoryBytes = () => Number(queryFirstValue(disk.sql, "SELECT length(data) FROM wal_directory"));

  beforeAll(() => {
    const store = open();
    for (const at of range(0, ROWS)) change(store, put("counter", `${at}`));
    checkpoint(store, memberDown);
    expect(store.log.compacted.index).toBe(0);
  }, 120_000);

  test("has a small directory", () => {
    expect(directoryBytes()).toBeLessThan(50);
  });

  test("costs a wake few rows, and later cycles hardly a read", () => {
    expect(disk.rowsOf(() => settle(open(), memberDown))).toBeLessThan(120);
    const store = open();
    const cycle = (): void => {
      change(store, put("counter", "more"));
      settle(store, memberDown);
    };
    cycle();
    // A log that grows inserts each row, and then fills it.
    expect(disk.rowsOf(() => range(0, 200).map(cycle)) / 200).toBeLessThan(2.2);
  });

  test("finds any entry in a few reads", () => {
    const random = new Random(1);
    for (const _ of range(0, 50)) {
      const [{ log }, index] = [open(), toIndex(random.between(1, ROWS))];
      const read = () => expect([...log.entries(index, index)]).toMatchObject([{ index }]);
      expect(disk.rowsOf(read)).toBeLessThan(2 * Math.log2(ROWS));
    }
  });

  test("is read in one pass, and does not keep all headers in memory", () => {
    const { log } = open();
    const readTerms = () => range(1, ROWS).map((index) => log.term(toIndex(index)));
    expect(disk.rowsOf(readTerms)).toBeLessThan(1.01 * ROWS);
    expect(disk.rowsOf(readTerms)).toBeGreaterThan(ROWS - 10_000);
  });

  test("shrinks in small steps, also across restarts", () => {
    for (let hasWorked = true; hasWorked; ) {
      const store = open();
      const step = (): void => {
        hasWorked = store.step();
      };
      expect(disk.rowsOf(step)).toBeLessThan(1_100);
      expect(directoryBytes()).toBeLessThan(350);
    }
    expect(disk.rows("wal").length).toBeLessThan(defaultStoreOptions.spareRows + 1_000);
  });
});

test("a checkpoint does not wait until a long log has shrunk", () => {
  const disk = new StoreDisk();
  const store = disk.open();
  for (const _ of range(0, 300)) change(store, put("a", "x".repeat(tiny.stepBytes)));
  checkpoint(store, memberDown);
  const later = disk.open(shortLog);
  change(later, put("a", "new"));
  later.requestCheckpoint();
  for (const _ of range(0, 100)) later.step();
  expect([disk.open().appliedIndex, later.step()]).toEqual([301, true]);
});

test.each([0.3, 0.5, 0.9])("the extents form few runs if a member frees %f for each new one", (share) => {
  const random = new Random(1);
  const ids = [0];
  let extents = appendExtent({ runs: [], spares: [] }, 0);
  for (const _ of range(0, 3_000)) {
    const id = nextExtent(extents);
    expect(ids.includes(id)).toBe(false);
    ids.push(id);
    const freed = ids.splice(0, Number(random.chance(share)));
    extents = releaseFirstExtents(appendExtent(extents, id), freed.length);
    expect(extents.runs.length).toBeLessThan(130);
  }
  expect(ids.map((_, at) => extentAt(extents, at))).toEqual(ids);
});

test.each(range(0, 4))("truncations of any depth leave the right entries, in history %i", (seed) => {
  const random = new Random(seed);
  const disk = new StoreDisk();
  const terms: number[] = [];
  let store = disk.open();
  for (const term of range(1, 600)) {
    if (random.chance(0.04)) terms.splice(-random.pick([1, 3, 10, 100]));
    const from = toIndex(terms.length + 1);
    const entries = range(from, from + random.below(4)).map((index) => entryOf(index, [], term));
    store.write({ truncateFrom: from, entries });
    terms.push(...entries.map(() => term));
    if (random.chance(0.05)) store = disk.open();
    if (!random.chance(0.1)) continue;
    const { log } = store;
    expect(Array.from(log.entries(toIndex(1), log.lastIndex), (entry) => entry.term)).toEqual(terms);
    expect(terms.map((_, at) => log.term(toIndex(at + 1)))).toEqual(terms);
  }
});

test("a damaged header costs a salvage only its row and the one before", () => {
  const disk = new StoreDisk();
  disk.sql.exec("CREATE TABLE raft_metadata (data BLOB)");
  const store = disk.open();
  for (const at of range(0, 300)) change(store, put("counter", `${at}`));
  for (const slot of [7, 64, 128, 192]) disk.sql.exec("UPDATE wal SET header = x'00' WHERE slot = ?", slot);
  expect([...new SalvagedStore(disk.sql, machine).entries(toIndex(1), toIndex(300))]).toHaveLength(292);
});

test("a restart reads the rows since its checkpoint with few statements, and each of them once", () => {
  const disk = new CountingDisk();
  const rows = 3_900;
  const before = disk.open(defaultStoreOptions);
  for (const at of range(0, rows)) change(before, put(`key ${at}`, "value"));

  disk.statements = 0;
  const store = disk.open(defaultStoreOptions);
  expect(disk.rowsOf(() => store.commit(store.log.lastIndex))).toBeLessThan(1.2 * rows);
  expect(disk.statements).toBeLessThan(rows / 5);
  expect([...store.map.scan("key", "kez")]).toHaveLength(rows);
});
