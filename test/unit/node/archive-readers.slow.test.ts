import { expect, it, vi } from "vitest";
import { costMs } from "../../../src/isolate/rate-limiter.ts";
import { createCommand } from "../../../src/log/state.ts";
import { BlockCache, type BlockLocation } from "../../../src/node/archive/block-cache.ts";
import { FanOut } from "../../../src/node/reading/fan-out.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import { Leader, page } from "../../support/node/leader.ts";
import { MemoryBucket } from "../../support/node/memory-bucket.ts";
import { Listener } from "./follower.ts";

const blockBytes = 200_000;

/** A node whose log "a" begins with a small record, in a large block of a segment. */
function archived() {
  const bucket = new MemoryBucket();
  const times = { scanMs: 0, retryMs: 500, orphanScanMs: 1_000_000 };
  const sizes = { segmentBytes: 2 * blockBytes, blockBytes: 2 * blockBytes };
  const archive = { rule: { afterBytes: 1, afterAgeMs: null }, ...sizes, ...times };
  const node = new Leader({
    options: { requestsMax: 100, readersMax: 100, archive },
    prepare: (machine) => machine.useArchive(bucket),
  });
  const batches = [1, blockBytes, blockBytes].map((bytes) => appendTo("a", { bytes }));
  for (const command of [createCommand("a"), ...batches]) node.ask({ kind: "command", command });
  for (let round = 0; round < 10; round += 1) {
    node.fireAlarm(500);
    node.flush();
    bucket.settle();
  }
  const incarnation = node.node.deps?.storage.latest.incarnation("a");
  if (incarnation?.state.archived !== 2) throw new Error("the records are not archived");
  const bounds = { pageRecords: 1, pageBytes: 1, roundBytes: 1_000_000, stallMs: 30_000 };
  const fanOut = new FanOut(() => node.node.replica, node.machine, bounds);
  const read = (tenant: string, timeoutMs?: number) => {
    const request = page({ at: "earliest" });
    const query = { ...request.query, recordsMax: 1 };
    return node.send({ ...request, query, tenant }, timeoutMs);
  };
  return { node, bucket, fanOut, read, log: incarnation.id, gets: vi.spyOn(bucket, "get") };
}

it("ten thousand live readers that wait for the same block of the archive all get it", () => {
  const { node, bucket, fanOut, log } = archived();
  const listeners = Array.from({ length: 10_000 }, () => new Listener(log, { credit: 1 }));
  for (const listener of listeners) fanOut.join(listener);
  fanOut.settled();
  bucket.settle();
  for (let ms = 0; ms < 2_000; ms += 1) node.pass(1);
  expect(listeners.filter(({ seqs }) => seqs.length !== 1)).toHaveLength(0);
});

it("a live reader waits for the archive once, however often it gets credit", () => {
  const { fanOut, log, gets } = archived();
  const listener = new Listener(log);
  fanOut.join(listener);
  for (let times = 0; times < 10; times += 1) {
    fanOut.grant(listener, 1);
    fanOut.settled();
  }
  expect(gets).toHaveBeenCalledOnce();
});

it("tenants take turns at the archive", () => {
  const { bucket, read } = archived();
  // So each read needs a call of its own.
  bucket.isDown = true;
  const many = Array.from({ length: 40 }, () => read("a"));
  const other = read("b");
  while (other.length === 0 && bucket.settle());
  expect([other.length, many.flat().length]).toEqual([1, 7]);
});

it("nothing is fetched from the archive for a read whose time is over", () => {
  const { node, bucket, read, gets } = archived();
  bucket.isDown = true;
  for (let times = 0; times < 40; times += 1) read("a", 10);
  node.pass(10);
  while (bucket.settle());
  expect(gets).toHaveBeenCalledTimes(4);
});

it("a tenant pays for the whole block that is fetched for one small record", () => {
  const { node, bucket, read } = archived();
  const answers = read("a");
  bucket.settle();
  expect(answers).toMatchObject([{ result: { next: 1 } }]);
  const used = node.node.measures?.tenants.find(({ tenant }) => tenant === "a");
  expect(used?.workMs).toBeGreaterThan(2 * costMs.request + blockBytes * costMs.byteSent);
});

it("a reader that has paid for a block gets it at once, before other blocks can take its place", () => {
  const { node, bucket, fanOut, log, read } = archived();
  const listener = Object.assign(new Listener(log), { tenant: "a" });
  fanOut.join(listener);
  fanOut.settled();
  const reads = Array.from({ length: 10 }, () => read("a"));
  node.node.replica?.limiter.charge({ tenant: "a" }, 1_000);
  bucket.settle();
  expect([listener.seqs, reads.flat().length]).toEqual([[0], 3]);
});

it("a busy user's live reader also gets the block that it has paid for at once", () => {
  const { node, bucket, fanOut, log } = archived();
  const listener = Object.assign(new Listener(log), { tenant: "a", subject: "anna" });
  fanOut.join(listener);
  fanOut.settled();
  node.node.replica?.limiter.charge(listener, 1_000);
  bucket.settle();
  expect(listener.seqs).toEqual([0]);
});

it("the users of a tenant take turns at the archive", () => {
  const pending: (() => void)[] = [];
  const cache = new BlockCache({ get: (_name, _offset, _length, done) => pending.push(() => done(null)) });
  const location = { name: "segment", offset: 0, block: { length: 1 } } as BlockLocation;
  const served: string[] = [];
  for (const subject of [...new Array(50).fill("eve"), "anna"])
    cache.fetch([location], {
      tenant: "a",
      subject,
      isWaiting: () => true,
      done: () => served.push(subject),
    });
  for (const answer of pending) answer();
  expect([served.indexOf("anna"), served.length]).toEqual([5, 51]);
});
