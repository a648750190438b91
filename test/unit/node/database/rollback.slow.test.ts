/** A rollback undoes a misreading, and nothing else (decision 56). */
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { CodecError } from "../../../../src/base/packed.ts";
import { Node } from "../../../../src/node/node.ts";
import { OTHER_FORMAT } from "../../../../src/protocol/transport/classes.ts";
import { headerCodec } from "../../../../src/store/row-header.ts";
import type { ScriptedCluster } from "../../../simulation/scripted/cluster.ts";
import { storedRows } from "../../../support/node/database/stored.ts";
import { batch, damageAt, described, filled, low, options } from "../../../support/node/splitting.ts";

beforeEach(() => void vi.spyOn(console, "error").mockReturnValue());
afterEach(() => void vi.restoreAllMocks());

const nodes = ["main/1", "main/2", "main/3"];

/** A sleeping shard with 20 records in one log. Some are in pages, and some only in the Raft log. */
function written(): ScriptedCluster {
  const cluster = filled({ ...options, store: { ...options.store, blobBytesMin: 1 } });
  cluster.untilAsleep();
  cluster.compact(...nodes);
  for (let seq = 3; seq < 20; seq += 1) cluster.ask(1, batch(low, seq));
  cluster.untilAsleep();
  for (const machine of cluster.machines) machine.hasDecayed = true;
  return cluster;
}

function scrub(cluster: ScriptedCluster, node: string): void {
  cluster.machine(node).step(({ deps }) => deps?.storage.store.scrub(100, 100, 0));
}

/** Restarts all nodes, lets them read all rows, and returns whether each is damaged. */
function deploy(cluster: ScriptedCluster): readonly boolean[] {
  for (const node of nodes) {
    cluster.machine(node).crash(0);
    scrub(cluster, node);
  }
  cluster.pass(5_000);
  return nodes.map((node) => damageAt(cluster, node) !== undefined);
}

function expectWhole(cluster: ScriptedCluster): void {
  expect(deploy(cluster)).toEqual([false, false, false]);
  const leader = cluster.leader() ?? 1;
  expect(cluster.ask(leader, described(low))).toMatchObject({ result: { tail: 20 } });
  expect(cluster.ask(leader, batch(low, 20))).toMatchObject({ outcome: { start: 20 } });
  expect(cluster.node(leader).configuration?.voters).toEqual([1, 2, 3]);
}

function swapFields() {
  const { read } = headerCodec;
  return vi.spyOn(headerCodec, "read").mockImplementation((field) => {
    const header = read(field);
    return { ...header, bytes: header.dataChecksum, dataChecksum: header.bytes };
  });
}

it("all nodes come back after a build that has swapped two fields", () => {
  const cluster = written();
  const build = swapFields();
  expect(deploy(cluster)).toEqual([true, true, true]);
  build.mockRestore();
  expectWhole(cluster);
});

it.each([
  ["node", "data"],
  ["wal_directory", "data"],
  ["checkpoint", "data"],
  ["raft_metadata", "data"],
  ["wal", "header"],
  ["wal", "data"],
  ["pages", "data"],
  ["blobs", "data"],
])("a node is out for exactly as long as %s.%s fails its checksum", (table, column) => {
  const cluster = written();
  const set = (value: string): void => {
    for (const node of nodes) cluster.damage(node, `UPDATE ${table} SET ${column} = ${value}`);
  };
  set(`unhex(hex(${column}) || '00')`);
  deploy(cluster);
  for (const node of nodes) {
    cluster.restart(node);
    expect(cluster.node(node).deps).toBeNull();
  }
  set(`substr(${column}, 1, length(${column}) - 1)`);
  expectWhole(cluster);
});

it("a row that still fails, or is gone, keeps its mark", () => {
  const cluster = written();
  const { storage, database } = cluster.machine(2).disk;
  cluster.damage(2, "UPDATE pages SET data = unhex(hex(data) || '00')");
  storage.markDamaged("why", {
    table: "pages",
    rowid: storedRows(cluster.machine(1).database)[0]?.rowid ?? 0,
  });
  expect(storage.recheck()).toBe(false);
  database.sql.exec("DELETE FROM pages");
  expect(storage.recheck()).toBe(false);
});

it.each(["the scrubber", "a read"])("a stale last row is final, if %s finds it", (finder) => {
  const cluster = written();
  cluster.ask(1, batch(low, 20));
  cluster.isolate("main/2", "main/4");
  const machine = cluster.machine(2);
  const last = storedRows(machine.database).at(-1)?.rowid ?? 0;
  const unused = "SELECT header, data FROM wal WHERE slot = ?";
  cluster.damage(2, `UPDATE wal SET (header, data) = (${unused}) WHERE slot = ?`, last + 1, last);
  machine.disk.storage.evictCache();
  const { log } = machine.disk.storage.store;
  if (finder === "a read") machine.step(() => [...log.entries(log.lastIndex, log.lastIndex)]);
  else scrub(cluster, "main/2");
  cluster.restart(2);
  expect(damageAt(cluster, "main/2")).toContain("stale");
  // By itself, the log looks valid.
  expect(machine.disk.reopen().store.log.lastIndex).toBe(log.lastIndex - 1);
});

it("a later misreading does not replace a final mark", () => {
  const { storage } = written().machine(2).disk;
  storage.markDamaged("a page is missing");
  storage.markDamaged("the checkpoint is damaged", { table: "checkpoint", rowid: 1 });
  expect([storage.recheck(), storage.load()?.damage]).toEqual([false, "a page is missing"]);
});

it("a build that can't decode an intact row refuses to start, and writes nothing", () => {
  const cluster = written();
  const machine = cluster.machine(2);
  machine.crash(0);
  const before = machine.database.written;
  const build = vi.spyOn(headerCodec, "read").mockImplementation(() => {
    throw new CodecError("expected a natural number");
  });
  expect(() => new Node(machine, options)).toThrow(OTHER_FORMAT);
  expect(machine.database.written).toBe(before);
  build.mockRestore();
  expectWhole(cluster);
});
