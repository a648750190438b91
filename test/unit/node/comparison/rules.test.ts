import fc from "fast-check";
import { expect, it, vi } from "vitest";
import { pack } from "../../../../src/base/packed.ts";
import { differencesIn, divergedMembers } from "../../../../src/node/comparison/divergence.ts";
import { hashRange } from "../../../../src/node/comparison/range-hash.ts";
import { bootstrapIdentity } from "../../../../src/raft/configuration.ts";
import { createEntry } from "../../../../src/raft/messages.ts";
import { toIndex } from "../../../../src/raft/types.ts";
import { Memtable } from "../../../../src/store/map/memtable.ts";
import { ScriptedCluster } from "../../../simulation/scripted/cluster.ts";

function hashOf(items: Readonly<Record<string, string>>): number {
  const map = new Memtable({ get: () => null, scan: () => [] });
  for (const [key, text] of Object.entries(items))
    map.apply({ kind: "put", key, value: new TextEncoder().encode(text) });
  return hashRange(map, { from: "", bytesMax: 100 }).hash;
}

it("a hash covers keys, values and the borders between them", () => {
  const maps = [{}, { a: "" }, { b: "" }, { a: "x" }, { a: "y" }, { a: "x", b: "" }, { a: "", b: "x" }];
  expect(new Set(maps.map(hashOf)).size).toBe(maps.length);
});

it("every build of this wire format has the same hash", () => {
  expect(hashOf({ a: "one", b: "two" })).toMatchInlineSnapshot(`3922282520`);
});

it("exactly the nodes outside of an agreeing majority are blamed, whatever their hashes are", () => {
  for (const size of [2, 3, 4, 5]) {
    const { configuration } = bootstrapIdentity("main", 1, Array(size).fill("weur"));
    const { voters } = configuration;
    for (let digits = 0; digits < 3 ** size; digits += 1) {
      const hashes = new Map(voters.map((id, at) => [id, Math.floor(digits / 3 ** at) % 3]));
      const others = [0, 1, 2].map((hash) => voters.filter((id) => hashes.get(id) !== hash));
      const minority = others.find(({ length }) => length < size / 2) ?? [];
      expect(divergedMembers(configuration, differencesIn(hashes, new Set()))).toEqual(minority);
    }
  }
});

it("a node is blamed only by an agreeing majority without unconfirmed copies", () => {
  const member = fc.record({ hash: fc.nat(2), isCopy: fc.boolean() });
  fc.assert(
    fc.property(fc.array(member, { minLength: 2, maxLength: 5 }), (drawn) => {
      const { configuration } = bootstrapIdentity("main", 1, Array(drawn.length).fill("weur"));
      const { voters } = configuration;
      const hashes = new Map(drawn.map(({ hash }, at) => [at + 1, hash]));
      const copies = new Set(voters.filter((id) => drawn[id - 1]?.isCopy));
      const votesFor = (hash: number) => drawn.filter((one) => one.hash === hash && !one.isCopy).length;
      const right = [0, 1, 2].find((hash) => votesFor(hash) > drawn.length / 2);
      const wrong = voters.filter((id) => right !== undefined && hashes.get(id) !== right);
      expect(divergedMembers(configuration, differencesIn(hashes, copies))).toEqual(wrong);
    }),
    { numRuns: 1_000 },
  );
});

it("a snapshot is not hashed before its replay has ended", () => {
  const machine = new ScriptedCluster({ manual: true }).machine(1);
  const { store } = machine.storage;
  const write = { hardState: null, sleep: null, truncateFrom: null, append: [] };
  const base = { index: toIndex(5), term: 1, configuration: null };
  store.write({ ...write, snapshot: { kind: "end", base, consistentIndex: toIndex(7), data: pack([]) } });
  const reads = [6, 7].map(toIndex).map((index) => {
    const read = vi.fn();
    store.watch(index, read);
    store.write({ ...write, append: [createEntry(index, 1, "noop", new Uint8Array(0))] });
    store.commit(index);
    return read.mock.calls.length;
  });
  expect(reads).toEqual([0, 1]);
});

it("a range is hashed at exactly its index, even if one commit goes past it", () => {
  const { store } = new ScriptedCluster({ manual: true }).machine(1).storage;
  const append = [1, 2, 3].map((index) => createEntry(toIndex(index), 1, "noop", new Uint8Array(0)));
  store.write({ hardState: null, sleep: null, truncateFrom: null, append });
  const readAt: number[] = [];
  store.watch(toIndex(2), () => readAt.push(store.appliedIndex));
  store.commit(toIndex(3));
  expect(readAt).toEqual([2]);
});
