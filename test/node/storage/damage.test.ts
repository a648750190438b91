import { describe, expect, it } from "vitest";
import { createCommand } from "../../../src/core/log/state.ts";
import { toSeq } from "../../../src/core/log/types.ts";
import { toIndex } from "../../../src/core/raft/types.ts";
import { isFault, type Storage } from "../../../src/node/storage/contract.ts";
import { column } from "../../../src/node/storage/database.ts";
import { SqliteStorage } from "../../../src/node/storage/sqlite.ts";
import { archive, fill, segmentOf } from "./archived.ts";
import { appendTo, everything, forkOf, lastIndex, persist, run } from "./fixture.ts";
import { NodeDatabase } from "./node-database.ts";

/**
 * A database with a row of each sort: batches, a segment, a producer's batches, a fork, a metadata entry, a
 * trim and a deletion.
 */
function varied(): NodeDatabase {
  const database = new NodeDatabase();
  const storage = fill(new SqliteStorage(database));
  archive(storage, segmentOf(0, 4));
  run(storage, [
    createCommand("b"),
    ...[0, 1, 2].map((seq) => appendTo("b", { producer: { id: "p", epoch: 0, seq } })),
    forkOf("a", "fork"),
    { kind: "metadata", name: "b", key: "k", value: Uint8Array.of(1), expectedVersion: null },
    { kind: "trim", name: "b", before: toSeq(3) },
    createCommand("c"),
    { kind: "delete", name: "c" },
    appendTo("b"),
  ]);
  return database;
}

const sound = varied();
const end = lastIndex(new SqliteStorage(sound));
const indexes = Array.from({ length: end }, (_, at) => toIndex(at + 1));

const columnsOf = (table: string, ...without: readonly string[]): readonly string[] =>
  column<string>(sound.sql, "SELECT name FROM pragma_table_info(?)", table).filter(
    (name) => !without.includes(name),
  );

/** A copy of the database in which one value is another one of its type. */
function withWrong(table: string, name: string, where: string): SqliteStorage {
  const database = sound.copy();
  const [type] = column(sound.sql, "SELECT type FROM pragma_table_info(?) WHERE name = ?", table, name);
  const wrong =
    type === "INTEGER" ? `coalesce(${name}, 0) + 1` : `CAST(coalesce(${name}, '') || ' ' AS ${type})`;
  database.sql.exec("PRAGMA ignore_check_constraints = ON");
  database.sql.exec(`UPDATE ${table} SET ${name} = ${wrong} WHERE ${where}`);
  return new SqliteStorage(database);
}

/** What `read` gives, or "damaged". */
function outcomeOf<T>(read: () => T): T | "damaged" {
  try {
    return read();
  } catch (error) {
    if (isFault(error, "damaged")) return "damaged";
    throw error;
  }
}

const [a, b] = ["a", "b"].map(
  (name) => new SqliteStorage(sound).view(everything).incarnation(name)?.id ?? toIndex(0),
);
const range = { prefix: "", after: null, limit: 99, upTo: everything };

/** Reads that a node relies on. */
const reads: readonly ((storage: Storage) => unknown)[] = [
  ...indexes.map((index) => (storage: Storage) => storage.term(index)),
  ...[a, b].flatMap((log = toIndex(0)) => [
    (storage: Storage) => storage.view(everything).incarnationOf(log),
    (storage: Storage) => storage.view(everything).tail(log),
    (storage: Storage) => storage.view(everything).forksOf(log),
    (storage: Storage) => storage.view(everything).batchAt(log, 1),
    (storage: Storage) => storage.view(everything).segments(log, 0, 9),
    (storage: Storage) => storage.view(everything).lastBatch(log, "p"),
    (storage: Storage) => storage.view(everything).batch(log, "p", 0, 1),
    (storage: Storage) => storage.view(everything).metadataChangedAt(log, "k"),
    (storage: Storage) => storage.listMetadata({ ...range, log }),
  ]),
  (storage) => storage.names(range),
  (storage) => storage.heads(["a", "b", "c", "fork"], everything),
];

function compacted(storage: Storage): Storage {
  storage.write(
    persist({ snapshot: { metadata: { index: end, term: 1, readableIndex: toIndex(0) }, rows: [] } }),
  );
  storage.collectGarbage(1_000);
  return storage;
}

describe("a wrong value in an entry's row", () => {
  it.each(columnsOf("entries", "idx"))("is found by a check, in any row: %s", (name) => {
    for (const index of indexes) {
      const storage = withWrong("entries", name, `idx = ${index}`);
      expect(() => storage.check(toIndex(0), end, 1e6, 99)).toThrow(`entry ${index} is damaged`);
    }
  });

  it.each(["term", "checksum", "count", "bytes", "timestamp", "state", "data"])(
    "gives no read a wrong result: %s",
    (name) => {
      const right = reads.map((read) => read(new SqliteStorage(sound)));
      for (const index of indexes) {
        const storage = withWrong("entries", name, `idx = ${index}`);
        for (const [at, read] of reads.entries())
          expect([right[at], "damaged"]).toContainEqual(outcomeOf(() => read(storage)));
      }
    },
  );

  it.each(columnsOf("entries", "idx", "data"))("does not vanish in a compaction: %s", (name) => {
    for (const index of indexes) {
      const storage = withWrong("entries", name, `idx = ${index}`);
      expect(
        outcomeOf(() => compacted(storage).check(toIndex(0), end, 1e6, 99)),
        `row ${index}`,
      ).toBe("damaged");
    }
  });
});

it("a check takes a few rows at a time, and finds nothing in rows that a compaction has rewritten", () => {
  const storage = new SqliteStorage(sound.copy());
  expect([storage.check(toIndex(0), end, 1e6, 3), storage.check(toIndex(3), end, 1, 3)]).toEqual([3, 4]);
  expect(compacted(storage).check(toIndex(0), end, 1e6, 99)).toBe(end);
  expect(storage.rows(toIndex(1), end, 1e6, 99).length).toBeLessThan(end);
});

describe("a wrong value in the node's own row", () => {
  it.each(columnsOf("node", "one", "damage"))("stops the next start, and no write hides it: %s", (name) => {
    const storage = withWrong("node", name, "true");
    const vote = () => storage.write(persist({ hardState: { currentTerm: 9, votedFor: 1 } }));
    expect([outcomeOf(vote), outcomeOf(() => storage.load())]).toEqual(["damaged", "damaged"]);
  });
});

it("a storage that is marked as damaged loads, and takes no term from a damaged row", () => {
  const storage = withWrong("entries", "term", `idx = ${end}`);
  storage.markDamaged("why");
  expect(storage.load()).toMatchObject({ damage: "why", lastIndex: end, lastTerm: 1 });
});
