/** A node's storage on the platform's own SQLite. */
import { runInDurableObject } from "cloudflare:test";
import { env } from "cloudflare:workers";
import { expect, it } from "vitest";
import { MapReads } from "../../../src/log/state-machine/reads.ts";
import { toSeq } from "../../../src/log/types.ts";
import type { NodeTables } from "../../../src/node/database/node-tables.ts";
import { OTHER_FORMAT } from "../../../src/protocol/transport/classes.ts";
import { requestAbort } from "../../../src/protocol/transport/rpcs.ts";
import { toIndex } from "../../../src/raft/types.ts";
import type { Database } from "../../../src/store/database.ts";
import { account } from "../../../src/tools/strict/account.ts";
import { type StorageAccess, strictStorage } from "../../../src/tools/strict/storage.ts";
import worker from "../../../src/worker.ts";
import {
  begun,
  command,
  deletedLog,
  madeLog,
  noop,
  persist,
  storageOn,
} from "../../support/node/database/fixture.ts";
import { atIndex, damageRows, isPage, lostRow, wrongBit } from "../../support/node/database/stored.ts";
import { inObject } from "./bare.ts";

/** Texts that SQLite would cut, or give back in another form. */
const keys = ["k", "k\u0000x", "b\ufffdc", "é😀"];
const log = toIndex(1);

/** Writes a log with these metadata keys, and a no-op at index 6. Each key gets a page of its own. */
function filled(database: Database): NodeTables {
  const storage = begun(storageOn(database), 3);
  const position = { log, start: toSeq(0), bytes: 0, timestamp: 0 };
  const value = new Uint8Array(40_000);
  const entries = keys.map((key, at) => command(at + 2, { kind: "metadata", ...position, key, value }));
  for (const entry of [command(1, madeLog("a", 0, 0)), ...entries, noop(6)])
    storage.write(persist({ append: [entry] }));
  checkpoint(storage);
  return storage;
}

function checkpoint({ store }: NodeTables): void {
  store.commit(store.log.lastIndex);
  store.requestCheckpoint();
  for (let steps = 0; steps < 10; steps += 1) store.stepAlone();
}

it("asks whether its object is current in a way that an old instance fails, and writes nothing for it", () =>
  inObject(({ id, storage }) => {
    const accesses: StorageAccess[] = [];
    storageOn(
      strictStorage(storage, account.placementOf(id), (access) => accesses.push(access)),
    ).assertCurrent();
    // The `SELECT` of an old instance succeeds.
    expect(accesses).toEqual(["other"]);
  }));

it("loading an untouched object writes nothing", () =>
  inObject(({ storage }) => {
    const before = storage.sql.databaseSize;
    expect(storageOn(storage).load()).toBeNull();
    expect(storage.sql.databaseSize).toBe(before);
    expect(storage.sql.exec("SELECT name FROM sqlite_master").toArray()).toEqual([]);
  }));

it("a new instance goes on where the old one stopped, whatever text its keys have", () =>
  inObject(({ storage }) => {
    const boot = filled(storage).load();
    const other = storageOn(storage);
    expect(other.load()).toEqual(boot);
    other.store.scrub(20, 20, 0);
    const view = other.store.map && new MapReads(other.store.map);
    expect(keys.map((key) => view?.metadata(log, key)?.version)).toEqual([2, 3, 4, 5]);
    other.write(persist({ append: [noop(7, 3)] }));
    expect(other.load()).toMatchObject({ lastIndex: 7, lastTerm: 3 });
  }));

it("finds pages and rows of the log by index, and sorts none", () =>
  inObject(({ storage }) => {
    filled(storage);
    const plan: string[] = [];
    const exec: SqlStorage["exec"] = (query, ...bindings) => {
      for (const { detail } of storage.sql.exec(`EXPLAIN QUERY PLAN ${query}`, ...bindings))
        plan.push(String(detail));
      return storage.sql.exec(query, ...bindings);
    };
    const transactionSync = storage.transactionSync.bind(storage);
    const explaining = storageOn({ sql: { exec, databaseSize: 0 }, kv: storage.kv, transactionSync });
    explaining.store.scrub(2, 2, 0);
    explaining.write(persist({ append: [command(7, deletedLog("a", log, 0, 0))] }));
    checkpoint(explaining);
    expect(plan.length).toBeGreaterThan(8);
    expect(plan.filter((step) => /SCAN (blobs|pages|wal)\b|TEMP B-TREE/.test(step))).toEqual([]);
  }));

it.each([
  ["a changed page", isPage, wrongBit],
  ["a lost page", isPage, lostRow],
  ["a changed row of the log", atIndex(4), wrongBit],
  ["a lost row of the log", atIndex(4), lostRow],
])("%s is damage", (_, which, change) =>
  inObject(({ storage }) => {
    const { store } = filled(storage);
    damageRows(storage, which, change);
    expect(() => store.scrub(20, 20, 0)).toThrow(expect.objectContaining({ fault: "damaged" }));
  }),
);

/** The first format had other tables, but kept its version in the same place. */
function writeFormat({ sql }: DurableObjectStorage, version: number): void {
  sql.exec("CREATE TABLE schema_version (version INTEGER)");
  sql.exec("INSERT INTO schema_version VALUES (?)", version);
}

it.each([1, 2, 3, 99])("storage of format %i is refused, and nothing is changed", (version) =>
  inObject(({ storage }) => {
    writeFormat(storage, version);
    const written = () => [storage.sql.databaseSize, storage.sql.exec("SELECT total_changes()").one()];
    const before = written();
    expect(() => storageOn(storage).load()).toThrow(expect.objectContaining({ fault: "other-format" }));
    expect(written()).toEqual(before);
  }),
);

it("a cluster of another format says so over HTTP", async () => {
  const nodes = env.TIMBERLINE_NODES;
  for (const id of [1, 2, 3]) {
    await runInDurableObject(nodes.getByName(`old/${id}`), (_, { storage }) => writeFormat(storage, 1));
    await requestAbort(nodes, { shard: "old", id, region: "" });
  }
  for (const [method, path] of [
    ["PUT", "logs/a"],
    ["GET", "logs/a"],
    ["GET", "cluster"],
  ] as const) {
    const request = new Request(`http://timberline.localhost/v1/${path}`, { method });
    const response = await worker.fetch(request, { ...env, TIMBERLINE_CLUSTER: "old" });
    expect(await response.json()).toMatchObject({
      type: expect.stringContaining("misconfigured"),
      detail:
        `${OTHER_FORMAT} The reason: the storage has format 1, and this version reads formats 6, 8, 11 and ` +
        "12. To upgrade, run the old version, and copy the cluster into a new one with " +
        'scripts/copy-cluster.ts: see "Upgrading" in CHANGELOG.md.',
    });
  }
});
