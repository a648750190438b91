/**
 * The cases of a snapshot that `npm run sim -- --snapshots` seldom reaches, or can't tell from mere slowness.
 */

import { describe, expect, test } from "vitest";
import { copyStart, isCopyStart } from "../../../src/backup/changes.ts";
import { backupPart } from "../../../src/node/backup.ts";
import type { Message } from "../../../src/raft/messages.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { queryColumn } from "../../../src/store/database.ts";
import { defaults } from "../../support/raft/cluster.ts";
import { put, remove } from "../../support/store/changes.ts";
import { PIN_ROOM_BYTES, StoreShard, storeOptions } from "./shard.ts";

const isLaterChunk = (message: Message): boolean =>
  message.type === "InstallSnapshot" && message.chunk.start > "";
const chunksOf = ({ sent }: StoreShard) => sent.filter((message) => message.type === "InstallSnapshot");

/** Node 3 has a map of many pages. It is cut off, and lacks an entry that node 1 has compacted. */
function behind(sleepAfterMs = 0) {
  const shard = new StoreShard(sleepAfterMs);
  const [leader, other, receiver] = shard.nodes;
  shard.write(...Array.from({ length: 100 }, (_, at) => put(`k${100 + at}`, "v".repeat(20))));
  receiver.compact();
  shard.write(put("name", "Ada Lovelace"));
  shard.isolate(3);
  shard.write(remove("name"));
  leader.compact();
  return { shard, leader, other, receiver, baseIndex: leader.raft.state.commitIndex };
}

/** Node 3 has stored the first chunk, and later ones get lost. */
function halfInstalled(sleepAfterMs = 0) {
  const scene = behind(sleepAfterMs);
  scene.shard.isLost = isLaterChunk;
  scene.shard.pass(1_500);
  expect(scene.receiver.raft.state.incomingSnapshot).toMatchObject({
    baseIndex: scene.baseIndex,
    next: "k113",
  });
  return scene;
}

describe("a receiver", () => {
  test("drops its old map in bounded steps, with a restart after each", () => {
    const { shard, leader, receiver } = behind();
    const bytes = () => Number(queryColumn(receiver.database.sql, "SELECT sum(length(data)) FROM pages")[0]);
    receiver.isWorking = false;
    shard.isolate(null);
    shard.pass(200);
    const freed: number[] = [];
    for (let before = bytes(); receiver.step(); before = bytes()) {
      freed.push(before - bytes());
      receiver.restart();
      expect(receiver.contents).toBeNull();
    }
    expect(freed.length).toBeGreaterThan(3);
    expect(Math.max(...freed)).toBeLessThan(storeOptions.stepBytes + 2 * storeOptions.pageBytes);
    shard.pass(1_500);
    expect(receiver.contents).toEqual(leader.contents);
  });

  test("vacuums its old log, since the snapshot may have skipped a vacuum", () => {
    const { shard, receiver } = halfInstalled();
    const rowsWithName = () =>
      queryColumn(receiver.database.sql, "SELECT 1 FROM wal WHERE instr(data, ?)", Buffer.from("Lovelace"));
    expect(rowsWithName()).toHaveLength(1);
    shard.isolate(null);
    shard.pass(1_500);
    expect(rowsWithName()).toEqual([]);
  });

  test.each([
    [-1, false],
    [0, true],
  ])("votes with its old log: a candidate that is %i ahead of it", (ahead, granted) => {
    const { shard, receiver, baseIndex } = halfInstalled();
    receiver.restart();
    const log = { lastIndex: toIndex(baseIndex - 1 + ahead), lastTerm: 1, configurationIndex: toIndex(0) };
    shard.deliver({ type: "RequestVote", from: 2, to: 3, term: 2, isTransfer: false, ...log });
    expect(shard.inFlight).toMatchObject([{ type: "RequestVoteResponse", granted }]);
  });

  test("refuses the snapshot if its log has the base", () => {
    const { shard, leader, other, baseIndex } = halfInstalled();
    for (const chunk of chunksOf(shard).slice(0, 1)) shard.deliver({ ...chunk, to: other.id });
    expect(shard.inFlight).toMatchObject([{ type: "AppendEntriesAccepted", matchIndex: baseIndex }]);
    expect(other.contents).toEqual(leader.contents);
  });

  test("takes the snapshot if its log has another entry at the base", () => {
    const shard = new StoreShard();
    const [deposed, next] = shard.nodes;
    shard.isolate(1);
    for (const key of "abcde") shard.write(put(key, "lost"));
    shard.pass(3_000);
    shard.write(put("a", "kept"));
    next.compact();
    shard.isolate(null);
    shard.pass(500);
    expect(deposed.contents).toEqual([["a", "kept"]]);
  });

  test("refuses a chunk of an earlier snapshot, even one that starts at the right key", () => {
    const { shard, receiver, baseIndex } = halfInstalled();
    const late = chunksOf(shard).filter(isLaterChunk);
    shard.write(put("k120", "new"));
    shard.pass(12_000);
    expect(receiver.raft.state.incomingSnapshot).toMatchObject({ baseIndex: baseIndex + 1, next: "k113" });
    for (const chunk of late) shard.deliver(chunk);
    shard.isolate(null);
    shard.pass(1_500);
    expect(receiver.contents).toContainEqual(["k120", "new"]);
  });
});

describe("a sender", () => {
  test("repeats a lost chunk once in an election timeout", () => {
    const { shard } = halfInstalled();
    shard.pass(3_000);
    const lost = chunksOf(shard).filter(isLaterChunk);
    expect(lost.map(({ chunk }) => chunk.start)).toEqual(["k113", "k126", "k113", "k113", "k113"]);
  });

  test("that has received a snapshot applies its consistent index first, and needs no majority for that", () => {
    const { shard, leader, receiver } = halfInstalled();
    shard.write(put("k199", "new"));
    shard.isolate(null);
    shard.pass(1_500);
    receiver.restart();
    expect(receiver.contents).toBeNull();
    // Node 2 stands in for a member that lacks the base, as a fourth or fifth one could.
    shard.isolate(3);
    shard.pass(2_000);
    const answer = { from: 2, to: 3, term: 2 };
    const { index: baseIndex, consistentIndex } = receiver.raft.state.snapshot;
    shard.deliver({ ...answer, type: "PreVoteResponse", granted: true });
    shard.deliver({ ...answer, type: "RequestVoteResponse", granted: true });
    const { raft } = receiver;
    raft.step(
      { ...answer, type: "SnapshotProgress", round: 0, baseIndex, next: "", storageBytes: 0 },
      shard.now,
    );
    raft.replicate(shard.now);
    expect(raft.ready().afterPersist.messages).toEqual([]);
    receiver.endCycle();
    expect(shard.inFlight.at(-1)).toMatchObject({
      type: "InstallSnapshot",
      chunk: { asOf: consistentIndex },
    });
    expect(receiver.contents).toEqual(leader.contents);
  });

  test("continues the snapshot of its predecessor", () => {
    const { shard, other, receiver } = halfInstalled();
    shard.isolate(1);
    other.restart();
    shard.pass(3_000);
    expect(chunksOf(shard).find(({ from }) => from === other.id)?.chunk.start).toBe("k113");
    expect(receiver.contents).toHaveLength(100);
  });
});

describe("a pin", () => {
  test("moves on if the member answers but stores nothing", () => {
    const { shard, leader, receiver, baseIndex } = halfInstalled();
    // The log is not compacted in the moment between two pins.
    leader.isWorking = false;
    shard.write(put("large", "v".repeat(PIN_ROOM_BYTES)));
    expect(leader.storage.pins.isFull(leader.raft.state)).toBe(true);
    shard.pass(10_000);
    expect(leader.storage.pins.isFull(leader.raft.state)).toBe(false);
    expect(receiver.raft.state.incomingSnapshot?.baseIndex).toBe(baseIndex + 1);
  });

  test("outlasts the scan, for as long as the member keeps catching up", () => {
    const { shard, leader, receiver, baseIndex } = halfInstalled();
    for (let at = 0; at < 20; at += 1) shard.write(put(`large${at}`, "v".repeat(defaults.appendBytesMax)));
    leader.compact();
    // The member gets one more entry each second, and so does the leader.
    for (let last: number = baseIndex; last < baseIndex + 30; last += 1) {
      shard.isLost = (message) =>
        message.to === 3 &&
        message.type === "AppendEntries" &&
        message.entries.some(({ index }) => index > last);
      shard.write(put(`later${last}`, "v".repeat(defaults.appendBytesMax)));
      leader.compact();
      shard.pass(1_000);
      if (last < baseIndex + 20) expect(receiver.contents).toBeNull();
    }
    expect(leader.raft.state.snapshot.index).toBe(baseIndex);
    shard.isolate(null);
    shard.pass(500);
    expect([leader.raft.state.snapshot.index, receiver.contents]).toEqual([baseIndex + 50, leader.contents]);
  });

  test("ends before the shard sleeps without the member", () => {
    const { shard, leader } = halfInstalled(500);
    shard.isolate(3);
    shard.pass(7_000);
    leader.compact();
    expect(leader.raft.state.sleepState?.absent).toEqual([3]);
    expect(leader.storage.isVacuuming).toBe(false);
  });

  test("is not brought back by a late message to a node that sleeps", () => {
    const { shard, other } = halfInstalled(500);
    const late = shard.sent.findLast(({ to }) => to === other.id);
    expect(late).toHaveProperty("pinnedIndex");
    shard.isolate(null);
    shard.pass(3_000);
    if (late) shard.deliver(late);
    expect(other.raft.state).toMatchObject({ sleepState: { leader: 1 }, pinnedIndex: null });
  });

  test("ends at a follower that hears no leader", () => {
    const { shard, other } = halfInstalled();
    shard.write(put("name", "new"));
    shard.isolate(other.id);
    other.compact();
    expect(other.storage.isVacuuming).toBe(true);
    shard.pass(storeOptions.pinIdleMsMax);
    expect(other.storage.isVacuuming).toBe(false);
  });

  test.each([true, false])("of a backup survives restarts while its reader comes back: %s", (isRead) => {
    const { shard, other, baseIndex } = behind();
    const isKept = [true, isRead].map((asks) => {
      if (asks) other.storage.pins.addBackup(baseIndex, shard.now);
      shard.write(put("name", "new"));
      other.restart();
      shard.pass(200);
      other.compact();
      return other.storage.log.compacted.index <= baseIndex;
    });
    expect(isKept).toEqual([true, isRead]);
  });

  test("of a backup that is full gives way, and holds no writes back", () => {
    const { shard, leader, baseIndex } = behind();
    leader.storage.pins.addBackup(baseIndex, shard.now);
    shard.write(put("large", "v".repeat(PIN_ROOM_BYTES)));
    expect(leader.storage.pins.isFull(leader.raft.state)).toBe(false);
    leader.compact();
    expect(leader.storage.log.compacted.index).toBeGreaterThan(baseIndex);
  });

  test.each([true, false])("of a backup lasts only while its reader gets further: %s", (moves) => {
    const { shard, leader, baseIndex } = behind();
    const read = (from = copyStart) =>
      backupPart(leader.storage, { from, bytesMax: 200 }, shard.now, () => [])?.changes;
    let from = read()?.to;
    const restarts = [1, 2, 3, 4].map((turn) => {
      shard.write(put("name", `${turn}`));
      shard.pass(0.4 * storeOptions.pinIdleMsMax);
      leader.compact();
      const changes = read(from);
      if (moves) from = changes?.to;
      return changes && isCopyStart(changes.from);
    });
    expect(restarts).toEqual([false, false, !moves, !moves]);
    expect(leader.storage.log.compacted.index).toBeGreaterThan(baseIndex);
  });
});
