import { expect, it } from "vitest";
import { digestOf, forgottenEnd, type KeyWrite, nameWrites } from "../../../src/core/log/forgotten.ts";
import { FORGOTTEN_LOG } from "../../../src/core/log/limits.ts";
import { encodeManifestPage, manifestKey } from "../../../src/core/log/manifest.ts";
import { type LogEntry, toSeq } from "../../../src/core/log/types.ts";
import { type Entry, toIndex } from "../../../src/core/raft/types.ts";
import { SqliteStorage } from "../../../src/node/storage/sqlite.ts";
import { begun, command, everything, lastIndex, madeLog, persist } from "./fixture.ts";
import { UnsyncedDatabase } from "./unsynced-database.ts";

const [systemLog, log] = [toIndex(1), toIndex(2)];

function change(of: number, [key, value]: KeyWrite): LogEntry {
  return { kind: "metadata", log: toIndex(of), key, value, start: toSeq(0), bytes: 0, timestamp: 1 };
}

const set = change(log, ["k", Uint8Array.of(1)]);
const removal = change(log, ["k", null]);

/** A page that lists no row. */
function page(after: number, upTo: number, ...dropped: number[]): LogEntry {
  const range = { after: toIndex(after), upTo: toIndex(upTo) };
  const value = encodeManifestPage({ ...range, rows: [], dropped: dropped.map(toIndex) });
  return change(systemLog, [manifestKey(upTo), value]);
}

/** A storage with the log "a". The entries begin at index 3, and garbage collection has seen none. */
function stored(...entries: readonly LogEntry[]) {
  const database = new UnsyncedDatabase();
  const storage = begun(new SqliteStorage(database));
  const append = (entry: LogEntry): void =>
    storage.write(persist({ append: [command(lastIndex(storage) + 1, entry)] }));
  const install = (index: number, readableIndex: number, ...rows: readonly Entry[]): void => {
    const metadata = { index: toIndex(index), term: 1, readableIndex: toIndex(readableIndex) };
    storage.write(persist({ snapshot: { metadata, rows } }));
  };
  const indexes = () => storage.rows(toIndex(3), everything, 1e6, 100).map(({ index }) => index);
  for (const entry of [madeLog(FORGOTTEN_LOG, 0, 1), madeLog("a", 0, 1), ...entries]) append(entry);
  return { database, storage, view: storage.view(everything), append, install, indexes };
}

it("removes a value with its tombstone, although a snapshot has only the tombstone's page", () => {
  const { install, view } = stored(set, removal);
  install(9, 9, command(9, page(3, 4, 4)));
  expect(view.metadata(log, "k")).toBeNull();
});

it("applies a page that completes a snapshot as an ordinary entry, and leaves no gap among those", () => {
  const { install, append, indexes } = stored(set);
  install(5, 7);
  append(change(log, ["other", null]));
  append(page(2, 6, 6));
  expect(indexes()).toEqual([6, 7]);
});

it("removes what a page drops, if a snapshot removes that page before it was scanned", () => {
  const { install, indexes } = stored(set, removal, page(3, 4, 4));
  install(9, 9, command(9, page(4, 5)));
  expect(indexes()).toEqual([9]);
});

it("hides a dropped tombstone from its page on, before its row is removed", () => {
  const { storage, view } = stored({ ...madeLog("a", 0, 1), kind: "delete", log }, page(1, 3, 3));
  expect(storage.view(toIndex(3)).incarnation("a")).toMatchObject({ deleted: true });
  expect(view.incarnation("a")).toBeNull();
});

it.each(["key = NULL", "kind = 'append'", "run = -1", "log = 7"])(
  "never passes over a row with %s",
  (damage) => {
    const { storage, database } = stored(set);
    database.sql.exec(`UPDATE entries SET ${damage} WHERE idx = 3`);
    const { rows } = storage.scan(toIndex(0), everything, 10);
    expect(() => storage.inventory(rows, everything)).toThrow("entry 3 is damaged");
  },
);

it("finds the highest end of each of 1,500 forgotten names, and no other name", () => {
  const { view, append } = stored();
  const numbers = Array.from({ length: 1_500 }, (_, at) => at);
  const forget = (some: readonly number[], endOf: (number: number) => number): void => {
    const names = some.map((number) => ({ digest: digestOf(`log-${number}`), end: toSeq(endOf(number)) }));
    for (const write of nameWrites(names, view)) append(change(systemLog, write));
  };
  forget(numbers.slice(0, 700), () => 500);
  forget(numbers.toReversed(), (number) => number);
  const ends = numbers.map((number) => forgottenEnd(`log-${number}`, view));
  expect(ends).toEqual(numbers.map((number) => Math.max(number, 500)));
  expect(numbers.slice(0, 100).filter((number) => forgottenEnd(`new-${number}`, view) !== null)).toEqual([]);
});
