/** Whatever happens to one row, a store gives the right answer or reports damage. */

import { describe, expect, test } from "vitest";
import { toIndex } from "../../../src/raft/types.ts";
import type { Binding } from "../../../src/store/database.ts";
import { isFault } from "../../../src/store/errors.ts";
import { EXTENT_ROWS } from "../../../src/store/log-rows.ts";
import { StoreMemory } from "../../../src/store/memory.ts";
import { MapPage } from "../../../src/store/page.ts";
import { PageTable } from "../../../src/store/page-table.ts";
import { range } from "../../support/range.ts";
import { change, checkpoint, contents, entryOf, put, shortLog, textOf } from "../../support/store/changes.ts";
import { StoreDisk } from "./disk.ts";

const keys = range(100, 160).map((at) => `key ${at}`);

/** A store whose log has wrapped around, and that has entries after its checkpoint in two extents. */
function aged() {
  const disk = new StoreDisk();
  const store = disk.open(shortLog);
  for (const at of range(0, 150)) change(store, put(keys[at % keys.length] ?? "", `old ${at}`));
  checkpoint(store);
  for (const at of range(0, EXTENT_ROWS)) change(store, put("recent", `early ${at}`));
  checkpoint(store);
  const before = disk.rows("wal");
  for (const at of range(0, 60)) change(store, put("recent", `${at}`));
  const old = before.filter((row, at) => String(row) !== String(disk.rows("wal")[at]));
  return { disk, store, old };
}

function unlessDamaged<T>(read: () => T): T | "damaged" {
  try {
    return read();
  } catch (error) {
    if (isFault(error, "damaged")) return "damaged";
    throw error;
  }
}

const recovered = (disk: StoreDisk) =>
  unlessDamaged(() => {
    const store = disk.open(shortLog);
    store.commit(store.log.lastIndex);
    return contents(store.map);
  });

/** What `read` gives after a statement, which is then undone. */
function after<T>(disk: StoreDisk, read: (disk: StoreDisk) => T, query: string, ...bindings: Binding[]): T {
  disk.sql.exec("BEGIN");
  disk.sql.exec(query, ...bindings);
  const result = read(disk);
  disk.sql.exec("ROLLBACK");
  return result;
}

/** The statements that damage one column of a row. */
function* faultsOf(
  disk: StoreDisk,
  table: string,
  column: string,
  rowid: number,
): Generator<[string, ...Binding[]]> {
  const where = `WHERE rowid = ${rowid}`;
  const stored = disk.sql.exec<{ it: ArrayBuffer }>(`SELECT ${column} AS it FROM ${table} ${where}`).one().it;
  const bytes = new Uint8Array(stored);
  const flipped = bytes.map((byte, at) => (at === rowid % bytes.length ? byte ^ 1 : byte));
  yield [`DELETE FROM ${table} ${where}`];
  for (const value of [flipped, bytes.subarray(0, 3), null])
    yield [`UPDATE ${table} SET ${column} = ? ${where}`, value];
}

test.each([
  ["wal", "header"],
  ["wal", "data"],
  ["wal_directory", "data"],
  ["checkpoint", "data"],
  ["pages", "data"],
])("each needed row of %s is missed, and so is any change to its %s", (table, column) => {
  const { disk, store, old } = aged();
  expect(recovered(disk)).toEqual(contents(store.map));
  const rows = table === "wal" ? old : disk.rows(table);
  const faults = rows.flatMap(([rowid]) => [...faultsOf(disk, table, column, Number(rowid))]);
  expect(new Set(faults.map((fault) => after(disk, recovered, ...fault)))).toEqual(new Set(["damaged"]));
});

test.each(["DELETE FROM pages", "UPDATE pages SET start = start || '!'"])(
  "%s never makes a key absent",
  (query) => {
    const { disk, store } = aged();
    const lookUp = () => {
      const { map } = disk.open();
      return keys.map((key) => unlessDamaged(() => textOf(map.get(key))));
    };
    const right = keys.map((key) => textOf(store.map.get(key)));
    for (const [rowid] of disk.rows("pages")) {
      const found = after(disk, lookUp, `${query} WHERE rowid = ${rowid}`);
      expect(found).toContain("damaged");
      expect(found.map((value, at) => (value === "damaged" ? right[at] : value))).toEqual(right);
    }
  },
);

describe("the second page", () => {
  function firstPages() {
    const { disk } = aged();
    const open = () => new PageTable(disk.sql, new StoreMemory());
    const first = open().pageAt("");
    const second = open().pageAfter(first);
    return { open, first, second, third: open().pageAfter(second) };
  }

  test("is missed from behind, and by the scrubber", () => {
    const { open, second, third } = firstPages();
    const scrub = (pages = open()) => keys.map(() => pages.scrub(0));
    expect(unlessDamaged(scrub)).not.toBe("damaged");
    open().replace([second], []);
    expect(unlessDamaged(() => open().pageBefore(third))).toBe("damaged");
    expect(unlessDamaged(scrub)).toBe("damaged");
  });

  test("may not begin inside the first, even with a right checksum", () => {
    const { open, first, second } = firstPages();
    open().replace([second], [MapPage.of("a", second.until, [])]);
    expect(unlessDamaged(() => open().pageAfter(first))).toBe("damaged");
  });
});

test("a write fails if its row has vanished", () => {
  const { disk, store } = aged();
  disk.sql.exec("DELETE FROM wal");
  expect(unlessDamaged(() => change(store, put("a", "1")))).toBe("damaged");
});

describe("a stale row", () => {
  const revert = "UPDATE wal SET header = ?2, data = ?3 WHERE slot = ?1";

  test("of the log shows, except that the last write alone looks as if it had never happened", () => {
    const { disk, store, old } = aged();
    const results = old.map((row) => after(disk, recovered, revert, ...row.slice(1)));
    const beforeLast = contents(store.map).with(-1, ["recent", "58"]);
    expect([results.length, results.filter((result) => result !== "damaged")]).toEqual([60, [beforeLast]]);
  });

  test("of the log is found by the scrubber, without a restart", () => {
    const { disk, store, old } = aged();
    const scrub = () => unlessDamaged(() => store.scrub(0, disk.rows("wal").length, 0));
    expect(scrub()).not.toBe("damaged");
    const [row = []] = old;
    expect(after(disk, scrub, revert, ...row.slice(1))).toBe("damaged");
  });

  test("never brings back a replaced entry", () => {
    const disk = new StoreDisk();
    const store = disk.open(shortLog);
    store.write({ entries: [entryOf(1, [put("a", "replaced")])] });
    store.write({ truncateFrom: toIndex(1), entries: [entryOf(1, [put("a", "committed")], 2)] });
    const [, replaced = []] = disk.rows("wal");
    expect(after(disk, recovered, revert, 2, ...replaced.slice(2))).toBe("damaged");
    const term = () => unlessDamaged(() => disk.open().log.term(toIndex(1)));
    expect(after(disk, term, revert, 2, ...replaced.slice(2))).toBe("damaged");
  });

  test("never leaves half of a write", () => {
    const disk = new StoreDisk();
    const [, , blank = []] = disk.rows("wal");
    disk.open().write({ entries: [1, 2].map((index) => entryOf(index, [put("a", "x".repeat(600))])) });
    expect(after(disk, recovered, revert, ...blank.slice(1))).toBe("damaged");
  });

  test.each(["wal_directory", "checkpoint"])("of %s shows", (table) => {
    const disk = new StoreDisk();
    const store = disk.open(shortLog);
    const [[, first = null] = []] = disk.rows(table);
    for (const at of range(0, EXTENT_ROWS + 9)) change(store, put("a", `${at}`));
    if (table === "checkpoint") checkpoint(store);
    expect(after(disk, recovered, `UPDATE ${table} SET data = ?`, first)).toBe("damaged");
  });
});
