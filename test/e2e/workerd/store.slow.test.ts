/** The store with its default options on a Durable Object's SQLite, which counts rows as they are billed. */
import { expect, it } from "vitest";
import { defaultStoreOptions } from "../../../src/base/store-options.ts";
import { ENTRY_BYTES_MAX } from "../../../src/log/limits.ts";
import type { Binding, Database } from "../../../src/store/database.ts";
import { StorageEngine } from "../../../src/store/engine.ts";
import { StoreMemory } from "../../../src/store/memory.ts";
import {
  bytesOf,
  change,
  checkpoint,
  entryOf,
  machine,
  noBlobs,
  put,
  settle,
  textOf,
} from "../../support/store/changes.ts";
import { inObject } from "./bare.ts";

/** Creates a store. `billed` returns the rows since its last call. */
function metered(storage: DurableObjectStorage) {
  const cursors: SqlStorageCursor<never>[] = [];
  const exec = (query: string, ...bindings: Binding[]) => {
    const cursor = storage.sql.exec<never>(query, ...bindings);
    cursors.push(cursor);
    return cursor;
  };
  const database: Database = {
    sql: { exec, databaseSize: 0 },
    kv: storage.kv,
    transactionSync: (body) => storage.transactionSync(body),
  };
  const billed = () =>
    cursors
      .splice(0)
      .reduce((sum, one) => ({ read: sum.read + one.rowsRead, written: sum.written + one.rowsWritten }), {
        read: 0,
        written: 0,
      });
  StorageEngine.create(storage, bytesOf("first"));
  return {
    billed,
    open: (options = defaultStoreOptions) => new StorageEngine(database, machine, new StoreMemory(), options),
  };
}

it("a cycle costs one row, once the log has its length", () =>
  inObject(({ storage }) => {
    const { billed, open } = metered(storage);
    const store = open();
    const { rows } = defaultStoreOptions.replayMax;
    const rowsPerCycle = (): number => {
      for (let at = 0; at < rows + 200; at += 1) {
        change(store, put("counter", `${at}`));
        store.step();
      }
      return billed().written / (rows + 200);
    };
    // The log reaches its length in the second round, because it keeps some rows behind a checkpoint.
    rowsPerCycle();
    rowsPerCycle();
    expect(rowsPerCycle()).toBeLessThan(1.05);
  }));

it("a wake replays little, and a lone append seldom pays for a checkpoint", () =>
  inObject(({ storage }) => {
    const { billed, open } = metered(storage);
    const wakes = Array.from({ length: 1_000 }, (_, at) => {
      const store = open();
      store.commit(store.log.lastIndex);
      expect(textOf(store.map.get("counter"))).toBe(at === 0 ? null : `${at - 1}`);
      const { read } = billed();
      change(store, put("counter", `${at}`));
      store.prepareSleep();
      settle(store);
      store.write({ entries: [], state: bytesOf("asleep") });
      return { read, written: billed().written };
    });
    expect(Math.max(...wakes.map(({ read }) => read))).toBeLessThan(300);
    // By then the log has its length, and reuses its rows.
    expect(wakes.slice(-300).filter(({ written }) => written > 2).length).toBeLessThan(20);
  }));

it.each([{}, noBlobs])(
  "the largest entries, keys and values stay within Cloudflare's limit on a row: %o",
  (blobs) =>
    inObject(({ storage }) => {
      const { open } = metered(storage);
      const store = open({ ...defaultStoreOptions, ...blobs });
      const keys = ["a", "b", "c"].map((last) => last.padStart(2_048, "k"));
      const value = "x".repeat(ENTRY_BYTES_MAX - 3_000);
      const entries = keys.map((key, at) => entryOf(at + 1, [put(key, value)]));
      const largest = (bytes: string, table: string) =>
        storage.sql.exec(`SELECT max(${bytes} + length(data)) AS it FROM ${table}`).one().it;
      store.write({ entries, state: new Uint8Array(200_000) });
      expect(largest("length(header)", "wal")).toBeLessThan(2_000_000);
      expect(Number(largest("16", "blobs"))).toBeLessThan(2_000_000);
      store.commit(store.log.lastIndex);
      checkpoint(store);
      expect(largest("length(start)", "pages")).toBeLessThan(2_000_000);
      expect(keys.map((key) => textOf(open().map.get(key)) === value)).toEqual([true, true, true]);
    }),
);
