import { describe, expect, it } from "vitest";
import { encodeManifestPage, manifestKey } from "../../src/core/log/manifest.ts";
import { createCommand } from "../../src/core/log/state.ts";
import { toSeq } from "../../src/core/log/types.ts";
import { toIndex } from "../../src/core/raft/types.ts";
import { StorageError, type StorageFault } from "../../src/node/storage/contract.ts";
import { SqliteStorage } from "../../src/node/storage/sqlite.ts";
import { account } from "../../src/tools/strict/account.ts";
import { type StorageAccess, strictStorage } from "../../src/tools/strict/storage.ts";
import { storageContract } from "../node/storage/contract.ts";
import { appendTo, begun, command, everything, noop, persist, run } from "../node/storage/fixture.ts";
import { dump } from "../node/storage/random.ts";
import { inObject } from "./bare.ts";

storageContract("sqlite", (body) => inObject(({ storage }) => body(new SqliteStorage(storage))));

const batchesOfA = {
  log: toIndex(2),
  from: toSeq(0),
  until: toSeq(9),
  recordsMax: 9,
  bytesMax: 9_000,
  upTo: everything,
};

/** Runs `body` on a node that holds a no-op, a log and three of its batches. */
function withNode(
  body: (storage: SqliteStorage, sql: SqlStorage, disk: DurableObjectStorage) => void,
): Promise<void> {
  return inObject(({ storage: disk }) => {
    const storage = begun(new SqliteStorage(disk), 3);
    storage.write(persist({ append: [noop(1)] }));
    run(storage, [createCommand("a"), appendTo("a"), appendTo("a"), appendTo("a")], { term: 2 });
    body(storage, disk.sql, disk);
  });
}

function faultOf(body: () => unknown): { fault: StorageFault; index: number | null } | null {
  try {
    body();
    return null;
  } catch (error) {
    if (!(error instanceof StorageError)) throw error;
    return { fault: error.fault, index: error.index };
  }
}

describe("sqlite", () => {
  it("lists a log for the manifest, and removes it when a snapshot's page leaves it out", () =>
    withNode((storage) => {
      const [after, upTo, index] = [toIndex(0), toIndex(5), toIndex(9)];
      expect(storage.inventory(storage.scan(after, upTo, 9).rows, upTo).rows).toEqual([2]);
      const value = encodeManifestPage({ after, upTo, rows: [], dropped: [] });
      const position = { log: toIndex(8), start: toSeq(0), bytes: 0, timestamp: 0 };
      const rows = [command(index, { kind: "metadata", ...position, key: manifestKey(upTo), value }, 2)];
      storage.write(persist({ snapshot: { metadata: { index, term: 2, readableIndex: index }, rows } }));
      expect(storage.view(index).incarnation("a")).toBeNull();
    }));

  it("asks whether its object is current in a way that an old instance fails, and writes nothing for it", () =>
    inObject(({ id, storage }) => {
      const accesses: StorageAccess[] = [];
      const watched = strictStorage(storage, account.placementOf(id), (access) => accesses.push(access));
      new SqliteStorage(watched).assertCurrent();
      // The `SELECT` of an old instance succeeds.
      expect(accesses).toEqual(["other"]);
    }));

  it("loading an untouched object writes nothing", () =>
    inObject(({ storage }) => {
      const before = storage.sql.databaseSize;
      expect(new SqliteStorage(storage).load()).toBeNull();
      expect(storage.sql.databaseSize).toBe(before);
      expect(storage.sql.exec("SELECT name FROM sqlite_master").toArray()).toEqual([]);
    }));

  it("a new instance goes on where the old one stopped", () =>
    withNode((storage, _sql, disk) => {
      const other = new SqliteStorage(disk);
      expect(dump(other)).toEqual(dump(storage));
      other.write(persist({ append: [noop(6, 3)] }));
      expect(other.load()).toMatchObject({ lastIndex: 6, lastTerm: 3 });
    }));

  it("takes no text for damage that SQLite gives back in another form", () =>
    withNode((storage) => {
      const keys = ["a\u0000b", "\ud800", "b\udfffc", "é😀"];
      const value = Uint8Array.of(1);
      const commands = keys.map(
        (key) => ({ kind: "metadata", name: "a", key, value, expectedVersion: null }) as const,
      );
      run(storage, commands, { term: 2 });
      expect(storage.check(toIndex(0), toIndex(9), 9_000, 99)).toBe(9);
      expect(storage.load()?.lastIndex).toBe(9);
    }));

  it("does not add a key to the run of a key that differs only after a NUL", () =>
    withNode((storage, _sql, disk) => {
      const set = (key: string) =>
        ({ kind: "metadata", name: "a", key, value: Uint8Array.of(1), expectedVersion: null }) as const;
      run(storage, [set("k\u0000x"), set("k\u0000x")], { term: 2 });
      run(new SqliteStorage(disk), [set("k")], { term: 2 });
      expect(storage.view(everything).metadata(toIndex(2), "k")?.version).toBe(8);
    }));

  it("finds rows by index, and sorts none", () =>
    withNode((_storage, _sql, disk) => {
      const plan: string[] = [];
      const explaining = new SqliteStorage(explained(disk, plan));
      const view = explaining.view(everything);
      view.incarnation("a");
      view.tail(toIndex(2));
      view.lastBatch(toIndex(2), "p");
      view.batch(toIndex(2), "p", 0, 0);
      view.segments(toIndex(2), 0, 9);
      explaining.names({ prefix: "a", after: "a", limit: 9, upTo: everything });
      explaining.heads(["a"], everything);
      explaining.entries(toIndex(1), toIndex(5), 9_000);
      explaining.batchEntries(batchesOfA);
      explaining.keySizes({ log: toIndex(2), prefix: "k", after: "k", limit: 9, upTo: everything });
      explaining.presentKeys({ log: toIndex(2), prefix: "k", after: "k", limit: 9, upTo: everything });
      explaining.changes({ after: toIndex(1), upTo: everything, limit: 9 });
      explaining.due({ prefix: "timers ", after: null, limit: 9, upTo: everything });
      explaining.endAt(toIndex(2), everything);
      explaining.term(toIndex(3));
      expect(plan.length).toBeGreaterThan(8);
      for (const step of plan)
        expect(step).toMatch(
          /^(SEARCH|CO-ROUTINE|LIST SUBQUERY|SCAN \(subquery|SCAN (asked|page)|COMPOUND QUERY|LEFT-MOST SUBQUERY|UNION ALL|SETUP|RECURSIVE STEP|CORRELATED SCALAR SUBQUERY|SCALAR SUBQUERY)/,
        );
    }));
});

/** A storage that also writes down how SQLite means to run each statement. */
function explained(disk: DurableObjectStorage, plan: string[]): DurableObjectStorage {
  const exec: SqlStorage["exec"] = (query, ...bindings) => {
    for (const step of disk.sql.exec(`EXPLAIN QUERY PLAN ${query}`, ...bindings))
      plan.push(String(step.detail));
    return disk.sql.exec(query, ...bindings);
  };
  return Object.create(disk, { sql: { value: { exec } } });
}

describe("sqlite refuses to start with", () => {
  const impossible: readonly (readonly [what: string, sql: string, fault: StorageFault])[] = [
    ["a gap in the log", "DELETE FROM entries WHERE idx = 3", "damaged"],
    ["a log that begins late", "DELETE FROM entries WHERE idx < 3", "damaged"],
    ["a term that decreases", "UPDATE entries SET term = 1 WHERE idx = 4", "damaged"],
    ["a last term above the current one", "UPDATE node SET current_term = 1", "damaged"],
    ["no identity", "DELETE FROM node", "damaged"],
    ["an identity that can't be read", "UPDATE node SET identity = '{'", "damaged"],
    ["no version", "DELETE FROM schema_version", "damaged"],
    ["a schema of a later version", "UPDATE schema_version SET version = 99", "newer-schema"],
  ];

  it.each(impossible)("%s", (_what, damage, fault) =>
    withNode((_storage, sql, disk) => {
      sql.exec(damage);
      expect(faultOf(() => new SqliteStorage(disk).load())?.fault).toBe(fault);
    }),
  );
});

describe("sqlite refuses to read", () => {
  const damaged = { fault: "damaged", index: 4 };
  it.each(["data = x'00'", "data = zeroblob(length(data))", "term = 3", "checksum = checksum + 1"])(
    "an entry whose row was changed: %s",
    (change) =>
      withNode((storage, sql) => {
        sql.exec(`UPDATE entries SET ${change} WHERE idx = 4`);
        expect(faultOf(() => storage.entries(toIndex(3), toIndex(5), 9_000))).toEqual(damaged);
        expect(faultOf(() => storage.batchEntries(batchesOfA))).toEqual(damaged);
        expect(storage.entries(toIndex(5), toIndex(5), 9_000)).toHaveLength(1);
      }),
  );

  it("past an entry that is missing", () =>
    withNode((storage, sql) => {
      sql.exec("DELETE FROM entries WHERE idx = 4");
      expect(faultOf(() => storage.entries(toIndex(3), toIndex(5), 9_000))).toEqual(damaged);
    }));
});
