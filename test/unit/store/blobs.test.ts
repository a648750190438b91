/** Large values are stored once (decision 59). The model test has random histories with them. */
import { describe, expect, test } from "vitest";
import { defaultStoreOptions } from "../../../src/base/store-options.ts";
import { toIndex } from "../../../src/raft/types.ts";
import type { StorageEngine } from "../../../src/store/engine.ts";
import { SalvagedStore } from "../../../src/store/salvaged-store.ts";
import { range } from "../../support/range.ts";
import {
  change,
  checkpoint,
  contents,
  entryOf,
  machine,
  put,
  remove,
  removePrefix,
  settle,
  tiny,
  vacuum,
} from "../../support/store/changes.ts";
import { StoreDisk } from "./disk.ts";

const large = (text: string): string => text.padEnd(10_000, ".");
const keys = range(10, 30).map((at) => `log/${at}`);

function filled(options = defaultStoreOptions) {
  const disk = new StoreDisk();
  const store = disk.open(options);
  for (const key of keys) change(store, put(key, large(key)));
  return { disk, store };
}

const entriesOf = ({ log }: StorageEngine) => [
  ...log.entries(toIndex(log.compacted.index + 1), log.lastIndex),
];

test("a large value is written once, and not read on its way into a page", () => {
  const { disk, store } = filled();
  vacuum(store);
  expect(disk.traffic).toBeLessThan(1.1 * keys.length * large("").length);
  expect(contents(disk.open().map)).toEqual(keys.map((key) => [key, large(key)]));
});

test("a blob goes with its page or with its row of the log, whichever is last", () => {
  const { disk, store } = filled();
  checkpoint(store);
  change(store, removePrefix("log/1"));
  checkpoint(store);
  expect(entriesOf(disk.open())).toHaveLength(21);
  vacuum(store);
  expect(disk.rows("blobs")).toHaveLength(10);
  change(store, removePrefix("log/2"));
  checkpoint(store);
  expect(disk.rows("blobs")).toHaveLength(0);
});

test("a vacuum leaves no replaced entry, and no other part of an entry whose blob stays", () => {
  const disk = new StoreDisk();
  const store = disk.open();
  store.write({ entries: [entryOf(1, [put("a", large("replaced"))])] });
  store.write({
    truncateFrom: toIndex(1),
    entries: [entryOf(1, [put("a", large("kept")), put("erika", "")], 2)],
  });
  change(store, remove("erika"));
  vacuum(store);
  expect(["replaced", "erika", "kept"].filter((text) => disk.has(text))).toEqual(["kept"]);
});

test("blobs go in bounded steps", () => {
  const { disk, store } = filled({ ...tiny, pageBytes: 400 });
  vacuum(store);
  change(store, removePrefix("log/"));
  store.requestCheckpoint();
  for (let before = keys.length; store.step(); before = disk.rows("blobs").length)
    expect(before - disk.rows("blobs").length).toBeLessThanOrEqual(4);
  expect(disk.rows("blobs")).toHaveLength(0);
});

test("a deletion counts its own blobs, and not those of its neighbors", () => {
  const { store } = filled();
  checkpoint(store);
  expect(store.duplicateBytes).toBeLessThan(store.trailingBytes / 50);
  change(store, removePrefix("log/15"));
  settle(store);
  expect(store.obsoleteBytes).toBe(large("").length);
});

test("a snapshot frees the blobs of the old map, and those of the old log once it has ended", () => {
  const { disk, store } = filled(tiny);
  vacuum(store);
  change(store, put("recent", large("")));
  while (!store.snapshotTarget.isEmpty()) store.snapshotTarget.dropSome(tiny.stepBytes);
  expect([disk.rows("blobs").length, entriesOf(disk.open()).length]).toEqual([1, 1]);
  store.restartAt({ index: toIndex(50), term: 1 });
  settle(store);
  expect(disk.rows("blobs")).toHaveLength(0);
});

describe.each([
  "DELETE FROM blobs",
  "UPDATE blobs SET data = NULL",
  "UPDATE blobs SET data = substr(data, 2)",
  "UPDATE blobs SET checksum = checksum + 1",
  "UPDATE blobs SET (checksum, data) = (SELECT checksum, data FROM blobs WHERE id = 0)",
])("%s is damage", (statement) => {
  const damaged = expect.objectContaining({ fault: "damaged" });

  function withDamage(prepare: (store: StorageEngine) => void) {
    const { disk, store } = filled();
    prepare(store);
    disk.sql.exec(`${statement} WHERE id = ?`, 5 * large("").length);
    disk.sql.exec("CREATE TABLE raft_metadata (data BLOB)");
    return { disk, store, salvaged: new SalvagedStore(disk.sql, machine) };
  }

  test("in the log, and costs a salvage one entry", () => {
    const { disk, store, salvaged } = withDamage(() => {});
    expect(() => entriesOf(disk.open())).toThrow(damaged);
    expect(() => store.scrub(0, 30, 0)).toThrow(damaged);
    expect([...salvaged.entries(toIndex(1), toIndex(20))]).toHaveLength(19);
  });

  test("in the map, and costs a salvage one key", () => {
    const { disk, store, salvaged } = withDamage(vacuum);
    expect(() => store.map.get("log/15")).toThrow(damaged);
    expect(() => store.scrub(10, 0, 0)).toThrow(damaged);
    expect(() => range(0, 20).map((wake) => disk.open().scrub(1, 0, 1_000 * wake))).toThrow(damaged);
    const found = Array.from(salvaged.scan(""), (item) => ("until" in item ? `lost ${item.from}` : item[0]));
    expect(found).toEqual(keys.with(5, "lost log/15"));
  });
});

test("the scrubber does not miss a blob that was deleted during its pass", () => {
  const { store } = filled();
  vacuum(store);
  const first = store.log.lastIndex + 1;
  store.write({ entries: keys.map((key, at) => entryOf(first + at, [put(key, large(key))])) });
  store.scrub(1, 2, 0);
  change(store, removePrefix("log/"));
  vacuum(store);
  expect(() => store.scrub(10, 10, 0)).not.toThrow();
});
