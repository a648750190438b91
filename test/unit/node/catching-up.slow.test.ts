/**
 * How fast a member catches up, in simulated time. This prints the figures of decision 54:
 * `NIGHTLY=1 npx vitest run test/unit/node/catching-up --silent=false`.
 */

import { describe, expect, test } from "vitest";
import { defaultStoreOptions } from "../../../src/base/store-options.ts";
import { hasHadSnapshot, ids, storeAt } from "../../support/node/compacting.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import { asking } from "../../support/node/splitting.ts";
import { isNightly, searchSize } from "../../support/suite/nightly.ts";
import { DistantShard, MB, MIB } from "./distant-shard.ts";

/** Times node 3 from its first burst until it has applied what it missed, while clients read and write. */
function expectSpeed(shard: DistantShard, bytes: number): void {
  const { lastIndex } = storeAt(shard, 1).log;
  shard.spread();
  shard.writeUntil(MB, () => shard.catchUpOf(3) !== undefined);
  expect((shard.catchUpOf(3)?.leftBytes ?? 0) / bytes).toBeCloseTo(1.1, 0);
  const seconds = shard.writeUntil(MB, () => {
    shard.send(1, asking({ kind: "describe", name: "a" }, "linearizable"));
    return shard.serves(3, lastIndex);
  });
  const speed = bytes / MIB / seconds;
  console.log(`${Math.round(bytes / MB)} MB in ${seconds} s: ${speed.toFixed(1)} MiB/s`);
  expect(speed).toBeGreaterThanOrEqual(12);
  expect(shard.callBytesMax).toBeLessThan(3.5 * MIB);
  expect([shard.outcomes(), shard.status?.currentTerm]).toEqual([["appended"], 1]);
  shard.until(() => shard.catchUpOf(3) === undefined, 5_000);
}

describe("a member gets 12 MiB/s over a round trip of 148 ms", () => {
  const bytes = searchSize({ usual: 50 * MB, nightly: 200 * MB });

  test("of a snapshot", () => {
    const shard = new DistantShard();
    shard.leaveBehind(bytes);
    expectSpeed(shard, bytes);
    expect(hasHadSnapshot(shard, 3)).toBe(true);
  });

  test("of large entries", () => {
    const shard = new DistantShard();
    shard.stop(3);
    shard.fill(bytes);
    shard.restart(3);
    expectSpeed(shard, bytes);
    expect(hasHadSnapshot(shard, 3)).toBe(false);
  });

  test.runIf(isNightly)("of 240,000 small entries", () => {
    const shard = new DistantShard();
    const { log } = storeAt(shard, 1);
    const before = log.lastIndex;
    shard.stop(3);
    for (let tail = 0; tail < 240_000; tail += 4) {
      // A condition keeps appends from sharing an entry.
      const commands = [0, 1, 2, 3].map((at) => appendTo("b", { bytes: 100, expectedSeq: tail + at }));
      shard.ask(1, { kind: "commands", commands });
      shard.pass(2);
    }
    expect(log.lastIndex).toBeGreaterThan(240_000);
    shard.restart(3);
    expectSpeed(shard, log.sizeOf(before, log.lastIndex).bytes);
    expect(hasHadSnapshot(shard, 3)).toBe(false);
  });
});

test("a node is replaced while clients write 1 MB/s, and no append is refused", () => {
  const bytes = searchSize({ usual: 20 * MB, nightly: 1_000 * MB });
  const shard = new DistantShard();
  shard.fill(bytes);
  shard.spread();
  shard.wipe(3);
  const seconds = shard.writeUntil(MB, () => {
    expect(shard.status?.writes?.reason).not.toBe("copy");
    return shard.status?.configuration.voters.includes(4) === true;
  });
  console.log(`${bytes / MB} MB in ${seconds} s: ${(bytes / MIB / seconds).toFixed(1)} MiB/s`);
  expect([shard.outcomes(), hasHadSnapshot(shard, 4)]).toEqual([["appended"], true]);
});

describe("a snapshot goes on where it was", () => {
  /** Node 3 has a part of a snapshot, and the others have taken a checkpoint since its base. */
  function halfInstalled(catchUpMax = defaultStoreOptions.catchUpMax) {
    const replayMax = { rows: 4, bytes: MB };
    const store = { ...defaultStoreOptions, chunkBytes: 100_000, replayMax, catchUpMax };
    const shard = new DistantShard({ store });
    shard.leaveBehind(6 * MB);
    shard.spread();
    shard.writeUntil(4 * MB, () => (shard.catchUpOf(3)?.doneBytes ?? 0) > 3 * MB);
    return shard;
  }

  function expectToGoOn(shard: DistantShard, fault: () => void): void {
    const { baseIndex = Infinity, next } = storeAt(shard, 3).stored.incomingSnapshot ?? {};
    const starts: string[] = [];
    shard.network.passes = (_from, _to, messages) => {
      for (const message of messages)
        if (message.type === "InstallSnapshot") starts.push(message.chunk.start);
      return true;
    };
    fault();
    shard.writeUntil(MB, () => shard.serves(3, baseIndex));
    expect(starts.sort()[0]).toBe(next);
  }

  test.each([1, 2])("after all nodes restart, if node %i leads next", (leader) => {
    // Only the pin keeps the log.
    const shard = halfInstalled({ rows: 1, bytes: 1 });
    expectToGoOn(shard, () => {
      shard.stop(3);
      shard.pass(500);
      for (const id of ids) shard.stop(id);
      shard.pass(500);
      for (const id of [1, 2]) shard.restart(id);
      shard.compact(1, 2);
      shard.until(() => shard.leader() !== null);
      if (shard.leader() !== leader) shard.makeLeader(leader);
      shard.pass(1_000);
      shard.compact(1, 2);
      shard.restart(3);
    });
    expect(shard.leader()).toBe(leader);
  });

  test("after its receiver was down for a minute", () => {
    const shard = halfInstalled();
    expectToGoOn(shard, () => {
      shard.stop(3);
      shard.pass(60_000);
      shard.fill(4 * MB);
      shard.restart(3);
    });
  });
});
