/** How much of its log a node keeps. */

import { expect, test } from "vitest";
import { queryColumn } from "../../../src/store/database.ts";
import { put } from "../../support/store/changes.ts";
import { StoreShard } from "./shard.ts";

const snapshotsOf = ({ sent }: StoreShard): number =>
  new Set(sent.flatMap((message) => (message.type === "InstallSnapshot" ? message.base.index : []))).size;

function writeRows(shard: StoreShard, count: number): void {
  for (let at = 0; at < count; at += 1) shard.write(put(`k${at}`, "v"));
}

function takeCheckpoints(shard: StoreShard): void {
  for (const node of shard.nodes) {
    node.storage.requestCheckpoint();
    while (node.step());
  }
}

test("a member that lacks one entry needs no snapshot from the next leader", () => {
  const shard = new StoreShard();
  writeRows(shard, 70);
  shard.isolate(3);
  shard.write(put("z", "v"));
  takeCheckpoints(shard);
  shard.isolate(1);
  shard.pass(5_000);
  expect(shard.nodes[2].contents).toEqual(shard.nodes[1].contents);
  expect(snapshotsOf(shard)).toBe(0);
});

test("a leader that is evicted in its sleep still keeps the log for an absent member", () => {
  const shard = new StoreShard(500);
  const [leader, , absent] = shard.nodes;
  shard.isolate(3);
  writeRows(shard, 700);
  shard.pass(10_000);
  takeCheckpoints(shard);
  leader.restart();
  shard.pass(200);
  shard.isolate(null);
  shard.write(put("z", "v"));
  shard.pass(5_000);
  expect(absent.contents).toEqual(leader.contents);
  expect(snapshotsOf(shard)).toBe(0);
});

test("a lost message after the scan costs no second snapshot", () => {
  const shard = new StoreShard();
  const [leader, , receiver] = shard.nodes;
  shard.isolate(3);
  writeRows(shard, 200);
  leader.compact();
  shard.isLost = (message) => message.type === "InstallSnapshot" && message.chunk.start > "";
  shard.pass(1_500);
  shard.write(put("z", "v"));
  leader.compact();
  let sent = 0;
  shard.isLost = (one) =>
    one.type === "AppendEntries" && one.to === 3 && one.entries.length > 0 && ++sent === 1;
  shard.pass(5_000);
  expect(receiver.contents).toEqual(leader.contents);
  expect(snapshotsOf(shard)).toBe(1);
});

test("the log of a shard that only wakes and sleeps does not grow", () => {
  const shard = new StoreShard(100);
  const [leader] = shard.nodes;
  shard.write(put("a", "b"));
  for (let wakes = 0; wakes < 600; wakes += 1) {
    leader.raft.wake(shard.now);
    leader.endCycle();
    shard.pass(400);
    leader.storage.prepareSleep();
  }
  expect(queryColumn(leader.database.sql, "SELECT 1 FROM wal").length).toBeLessThan(800);
});
