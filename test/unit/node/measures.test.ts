import { expect, test } from "vitest";
import type { MemberMeasures } from "../../../src/protocol/transport/status.ts";
import { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import { append, create, Leader, once, page } from "../../support/node/leader.ts";
import { searchSize } from "../../support/suite/nightly.ts";

function measuresOf({ node }: Pick<Leader, "node">): MemberMeasures {
  const { measures } = node;
  if (measures === null) throw new Error("the node is no member");
  return measures;
}

const total = (counts: readonly number[]): number => counts.reduce((sum, count) => sum + count, 0);

/** A cluster of one, with the log "a". */
function alone(): Leader {
  const leader = new Leader();
  leader.send(create);
  leader.flush();
  return leader;
}

test("an append is measured from its arrival until it is durable, with its records and bytes", () => {
  const leader = alone();
  leader.send(append(100));
  leader.pass(60);
  expect(total(measuresOf(leader).appends.counts)).toBe(0);
  leader.flush();
  const { appends, records, recordBytes } = measuresOf(leader);
  expect(appends.counts[appends.boundsMs.indexOf(75)]).toBe(1);
  expect([total(appends.counts), appends.sumMs, records]).toEqual([1, 60, 1]);
  expect(recordBytes).toBeGreaterThanOrEqual(100);
});

test("a retry adds no records, and a refusal is no append", () => {
  const leader = alone();
  for (const request of [once, once]) {
    leader.send(request);
    leader.flush();
  }
  leader.send({ kind: "command", command: appendTo("b", {}) });
  leader.flush();
  const { appends, records, refusals } = measuresOf(leader);
  expect([total(appends.counts), records, refusals]).toEqual([2, 1, { "log-not-found": 1 }]);
});

test("a read is measured, and one that may wait for the next record is not", () => {
  const leader = alone();
  leader.send(page({ at: "earliest" }));
  leader.send(page({ at: "tail" }, 1_000));
  leader.pass(1_000);
  expect(total(measuresOf(leader).reads.counts)).toBe(1);
});

test("requests that a full node refuses, or that time out, are failures", () => {
  const leader = new Leader({ voters: 3 });
  for (let sent = 0; sent < 9; sent += 1) leader.send(create, 500);
  expect(measuresOf(leader).failures).toMatchObject({ "too-many-requests": 1, "outcome-unknown": 0 });
  leader.pass(500);
  expect(measuresOf(leader).failures).toMatchObject({
    "too-many-requests": 1,
    // The first was proposed. The others waited for the disk.
    "outcome-unknown": 1,
    timeout: 7,
  });
});

test("a command that is forwarded counts at the leader only, and a lost one is a lost call", () => {
  const cluster = new ScriptedCluster({ manual: true });
  cluster.elect(1);
  cluster.ask(2, create);
  cluster.heartbeat(1);
  cluster.ask(2, once);
  cluster.heartbeat(1);
  expect([1, 2, 3].map((id) => cluster.node(id).measures?.records)).toEqual([1, 0, 0]);
  cluster.node(1).unreachable(3);
  expect(cluster.node(1).measures?.lostCalls).toEqual({ 2: 0, 3: 1 });
});

test("elections, new leaders and the time without one are counted as the node sees them", () => {
  const cluster = new ScriptedCluster({ manual: true });
  cluster.elect(1);
  cluster.heartbeat(1);
  expect(cluster.node(1).measures).toMatchObject({ elections: 1, leaderChanges: 0 });
  expect(cluster.node(2).measures).toMatchObject({ elections: 0, leaderChanges: 0, leaderlessMs: 2_000 });
  cluster.stop(1);
  cluster.elect(2);
  cluster.heartbeat(2);
  expect(cluster.node(2).measures).toMatchObject({ elections: 1, leaderChanges: 1 });
  expect(cluster.node(3).measures).toMatchObject({ elections: 0, leaderChanges: 1 });
});

test.each([1, 3])("the totals of records survive an eviction after each append, with %i nodes", (nodes) => {
  const cluster = new ScriptedCluster({ options: { sleepAfterMs: 200 }, regions: Array(nodes).fill("weur") });
  const command = appendTo("a", { count: 2 });
  const appends = searchSize({ usual: 30, nightly: 1_000 });
  cluster.ask(1, create);
  for (let at = 0; at < appends; at += 1) {
    cluster.ask(1, { kind: "command", command });
    cluster.untilAsleep();
    cluster.restart(1);
  }
  const totals = { records: 2 * appends, recordBytes: appends * command.records.byteLength };
  expect(cluster.node(1).measures).toMatchObject(totals);
});
