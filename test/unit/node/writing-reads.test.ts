import { expect, test } from "vitest";
import type { Request } from "../../../src/protocol/transport/requests.ts";
import type { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import { asking, described, doing, filled, low, options } from "../../support/node/splitting.ts";

const writing = { ...options, writesForReads: true, sleepAfterMs: 0, readersMax: 100, requestsMax: 100 };

/** How many entries the leader appends for requests that arrive together. */
function entriesFor(cluster: ScriptedCluster, ...requests: readonly Request[]): number {
  const lastIndex = (): number => cluster.node("main/1").status()?.lastIndex ?? 0;
  const before = lastIndex();
  const answers = requests.map((request) => cluster.send("main/1", request));
  cluster.until(() => answers.every(([answer]) => answer !== undefined && answer.kind !== "failure"));
  return lastIndex() - before;
}

test("a read writes one entry, and the reads that come meanwhile share the next one", () => {
  const cluster = filled(writing);
  cluster.isolate("main/3");
  expect(entriesFor(cluster, described(low))).toBe(1);
  expect(entriesFor(cluster, ...Array<Request>(20).fill(described(low)))).toBe(2);
});

test.each([
  [1, 1],
  [3, 1],
  [4, 0],
])("behind %i appends in flight, reads write %i entries until those commit", (appends, entries) => {
  const cluster = filled(writing);
  const lastIndex = (): number => cluster.node("main/1").status()?.lastIndex ?? 0;
  const sendEach = (count: number, request: Request): void => {
    for (let sent = 0; sent < count; sent += 1) {
      cluster.send("main/1", request);
      cluster.pass(10);
    }
  };
  cluster.network.latencyMs = 100;
  sendEach(appends, doing(appendTo(low)));
  const before = lastIndex();
  sendEach(10, described(low));
  expect(lastIndex() - before).toBe(entries);
});

test("an anonymous read and a refusal write nothing", () => {
  const range = { from: { at: "earliest" }, until: null, recordsMax: 1, bytesMax: 1, waitMs: 0 } as const;
  const anonymous = asking({ kind: "page", name: low, ...range, onlyPublic: true });
  expect(entriesFor(filled(writing), anonymous, doing(appendTo("none")))).toBe(0);
});

test("a read writes nothing while the storage is full", () => {
  const cluster = filled({ ...writing, storageBytesMax: 400_000 });
  while (cluster.ask("main/1", doing(appendTo(low, { bytes: 3_000 }))).kind !== "failure");
  cluster.pass(1_000);
  expect(entriesFor(cluster, described(low))).toBe(0);
});

test("a follower confirms a read only by a new entry, which no old instance could write", () => {
  const cluster = filled(writing);
  cluster.network.passes = () => false;
  const { lastIndex = 0, currentTerm: term = 0 } = cluster.node("main/1").status() ?? {};
  const answer = cluster.ask("main/1", { kind: "read-index", asker: { id: 2, term }, mayWrite: true });
  expect(answer).toMatchObject({ kind: "provisional", index: lastIndex + 1 });
});

test("a read whose entry another leader replaces fails as a read, not as a write", () => {
  const cluster = filled(writing);
  // The leader still answers forwarded requests, but its entries reach nobody.
  cluster.network.passes = (from, _to, messages) => from !== "main/1" || messages.length === 0;
  expect(cluster.ask("main/2", described(low))).toMatchObject({ reason: "not-leader" });
});
