import { expect, test } from "vitest";
import { FIRST_FORMAT } from "../../../src/raft/format.ts";
import { Cluster } from "../../support/raft/cluster.ts";
import { bytesOf } from "../../support/raft/entries.ts";

// In this harness, a command that ends with "+" continues its transaction.

const sentTo = (cluster: Cluster, to: number): number[][] =>
  cluster.inFlight("AppendEntries", { to }).map(({ entries }) => entries.map(({ index }) => index));

test.each([1, 4, 6])("a message of %i bytes grows to the end of its transaction, and no further", (bytes) => {
  const cluster = new Cluster({ size: 3, options: { appendBytesMax: bytes } });
  cluster.elect(1).propose("a+", "b+", "c+", "d+", "e", "f+", "g");
  expect(sentTo(cluster, 2)[0]).toEqual([2, 3, 4, 5, 6]);
});

test("a transaction may have more entries than a message usually does", () => {
  const cluster = new Cluster({ size: 3, options: { appendBytesMax: 1_000_000 } });
  cluster.elect(1).propose(...Array.from({ length: 8_999 }, () => "+"), "end", "other");
  expect(sentTo(cluster, 2)[0]).toHaveLength(9_000);
});

test("a follower that got one message commits the whole transaction as the next leader, and sends it whole", () => {
  const cluster = new Cluster({ size: 3, options: { appendBytesMax: 1 } });
  cluster.elect(1).propose("a+", "b+", "c");
  cluster.deliver(...cluster.take("AppendEntries", { to: 2 }).slice(0, 1));
  cluster.loseAll();
  cluster.node(1).crash();
  expect(cluster.elect(2).state.commitIndex).toBe(5);
  const writes = cluster.node(3).writes.map(({ append }) => append.map(({ index }) => index));
  expect(writes).toContainEqual([2, 3, 4]);
  expect(cluster.node(3).terms).toEqual([1, 1, 1, 1, 2]);
});

test("a transaction is not admitted by a follower, at the uncommitted cap, or during a transfer", () => {
  const cluster = new Cluster({ size: 3, options: { uncommittedBytesMax: 4 } });
  const leader = cluster.elect(1);
  expect(cluster.node(2).raft.admitsTransaction).toBe(false);
  leader.propose("full");
  expect(leader.raft.admitsTransaction).toBe(false);
  cluster.run();
  expect(leader.raft.admitsTransaction).toBe(true);
  leader.transfer(2);
  expect(leader.raft.admitsTransaction).toBe(false);
});

test("a transaction can't raise the format", () => {
  const { raft } = new Cluster({ size: 3 }).elect(1);
  expect(() => raft.proposeAdmitted(bytesOf("a"), FIRST_FORMAT + 1)).toThrow("needs a newer format");
});
