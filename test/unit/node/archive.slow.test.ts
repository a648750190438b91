import fc from "fast-check";
import { describe, expect, it, vi } from "vitest";
import { ITEM_BYTES } from "../../../src/log/metadata.ts";
import { createCommand, defaultSettings } from "../../../src/log/state.ts";
import type { MapReads } from "../../../src/log/state-machine/reads.ts";
import type { Command } from "../../../src/log/types.ts";
import { toSeq } from "../../../src/log/types.ts";
import { sumUsagePart } from "../../../src/node/reading/usage.ts";
import type { ArchiveOptions } from "../../../src/protocol/platform/node-options.ts";
import type { Answer, PageQuery, PageResult, PageStart } from "../../../src/protocol/transport/requests.ts";
import { Raft } from "../../../src/raft/raft.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { eagerStore } from "../../simulation/scripted/world.ts";
import { appendTo, forkOf } from "../../support/node/database/fixture.ts";
import { storedBatches } from "../../support/node/database/stored.ts";
import { Leader, options as plainOptions } from "../../support/node/leader.ts";
import { MemoryBucket } from "../../support/node/memory-bucket.ts";

const archive: ArchiveOptions = {
  rule: { afterBytes: 40, afterAgeMs: null },
  segmentBytes: 100,
  blockBytes: 60,
  scanMs: 0,
  retryMs: 500,
  orphanScanMs: 5_000,
};

/** A cluster of one node with an archive. */
class Archived {
  readonly bucket = new MemoryBucket();
  readonly leader: Leader;

  constructor(commands: readonly Command[], archiving: ArchiveOptions = archive, sleepAfterMs = 0) {
    this.leader = new Leader({
      options: { store: eagerStore, archive: archiving, sleepAfterMs },
      prepare: (machine) => machine.useArchive(this.bucket),
    });
    for (const command of commands) this.do(command);
  }

  do(command: Command): Answer | undefined {
    return this.leader.ask({ kind: "command", command });
  }

  /**
   * Time passes until there is nothing more to archive or to remove, or until that has failed for a while.
   */
  rest(): this {
    let calm = 0;
    for (let rounds = 0; rounds < 60 && calm < 4; rounds += 1) {
      this.leader.fireAlarm(500);
      calm = this.#work() ? 0 : calm + 1;
    }
    return this;
  }

  /** Carries out all calls to the bucket, and what follows from them. Returns false if there were none. */
  #work(): boolean {
    let rounds = 0;
    do {
      this.leader.flush();
      this.leader.pass(0);
      rounds += 1;
    } while (this.bucket.settle());
    return rounds > 1;
  }

  ask(
    name: string,
    from: PageStart = { at: "earliest" },
    parts: Partial<PageQuery> = {},
  ): Answer | undefined {
    const limits = { until: null, recordsMax: 1_000, bytesMax: 100_000, waitMs: 0 };
    const query = { kind: "page", name, from, ...limits, ...parts } as const;
    const answers = this.leader.send({
      kind: "query",
      query,
      consistency: "linearizable",
      minIndex: toIndex(0),
    });
    this.#work();
    return answers[0];
  }

  page(...asked: Parameters<Archived["ask"]>): PageResult {
    const answer = this.ask(...asked);
    if (answer?.kind !== "result" || answer.result.kind !== "page")
      throw new Error(`no page: ${JSON.stringify(answer)}`);
    return answer.result;
  }

  get view(): MapReads {
    return this.leader.node.deps?.storage.latest ?? expect.fail("no member");
  }

  archived(name: string): number {
    return this.view.incarnation(name)?.state.archived ?? 0;
  }
}

const batches = (name: string, count: number): Command[] =>
  Array.from({ length: count }, (_, fill) => appendTo(name, { count: 2, fill }));

/** A log of 40 records, most of them archived. */
const filled = (): Archived => new Archived([createCommand("a"), ...batches("a", 20)]).rest();

it("a leader without peers sets no alarm in the past while it waits for the bucket", () => {
  const options = { ...plainOptions, sleepAfterMs: 100, archive };
  const leader = new Leader({ options, prepare: (machine) => machine.useArchive(new MemoryBucket()) });
  for (const command of [createCommand("a"), ...batches("a", 20)]) leader.ask({ kind: "command", command });
  for (const ms of [options.heartbeatMs, 1_000]) leader.fireAlarm(ms);
  expect(leader.node.status()?.asleep).toBe(false);
  expect(leader.machine.alarm.at).toBeGreaterThan(leader.machine.now());
});

describe("old records", () => {
  it("are found at once among many logs", () => {
    const node = new Archived(Array.from({ length: 700 }, (_, at) => createCommand(`idle-${at}`)));
    node.leader.fireAlarm(500);
    for (const command of [createCommand("z"), ...batches("z", 20)]) node.do(command);
    expect(node.rest().archived("z")).toBeGreaterThan(0);
  });

  it("are found if they come of age while the leader sleeps and is evicted", () => {
    const byAge = { ...archive, rule: { afterBytes: null, afterAgeMs: 60_000 } };
    const node = new Archived([createCommand("a"), ...batches("a", 20)], byAge, 100).rest();
    expect([node.archived("a"), node.leader.node.status()?.asleep]).toEqual([0, true]);
    node.leader.pass(60_000);
    node.leader.restart();
    node.do(createCommand("b"));
    expect(node.rest().archived("a")).toBeGreaterThan(0);
  });

  it("go into segments of about the size that is set, also if their entries are far larger than they are", () => {
    const producer = (seq: number) => ({ id: "p".repeat(255), epoch: 0, seq });
    const appends = Array.from({ length: 60 }, (_, seq) =>
      appendTo("a", { bytes: 1, producer: producer(seq) }),
    );
    const cluster = new Archived([createCommand("a"), ...appends]).rest();
    const segments = cluster.view.segments(cluster.page("a").log, 0, 100);
    const sizes = segments.map(({ blocks }) => blocks.reduce((sum, { length }) => sum + length, 0));
    expect(sizes.length).toBeGreaterThan(0);
    expect(Math.max(...sizes)).toBeLessThan(1_000);
    expect(cluster.page("a")).toMatchObject({ from: 0, next: 60 });
  });

  it("count for their tenant while a fork reads a part of their segment", () => {
    const cluster = filled();
    const { bytes } = cluster.view.tail(cluster.page("a").log);
    cluster.do(forkOf("a", "a2"));
    cluster.do({ kind: "trim", name: "a2", before: 1 });
    cluster.do({ kind: "delete", name: "a" });
    const { view } = cluster.rest();
    const usage = sumUsagePart({ prefix: "a", after: null }, view);
    expect(usage.bytes).toBe(2 * ITEM_BYTES + bytes);
  });

  it("move to segments, and leave the map", () => {
    const cluster = filled();
    const [segments, archived] = [cluster.bucket.objects.size, cluster.archived("a")];
    expect([segments, archived]).toEqual([2, 24]);
    expect(storedBatches(cluster.leader.machine.database)).toHaveLength((40 - archived) / 2);
    expect(cluster.page("a")).toMatchObject({ from: 0, next: 40, tail: 40, complete: true });
  });

  it("stay where the cluster has no rule, unless the log has one", () => {
    const none = { ...archive, rule: { afterBytes: null, afterAgeMs: null } };
    const cluster = new Archived([createCommand("a"), ...batches("a", 20)], none).rest();
    expect(cluster.bucket.objects.size).toBe(0);
    const settings = { ...defaultSettings, archive: { afterBytes: null, afterAgeMs: 1 } };
    cluster.do(createCommand("a", { settings, existing: "set", sets: ["archive"] }));
    expect(cluster.rest().bucket.objects.size).toBeGreaterThan(2);
  });

  it("give the same pages as before, wherever a page begins and whatever cuts it", () => {
    const deed = fc.record({
      name: fc.constantFrom("a", "a", "a", "f"),
      count: fc.integer({ min: 1, max: 4 }),
      bytes: fc.integer({ min: 1, max: 50 }),
    });
    const start: fc.Arbitrary<PageStart> = fc.oneof(
      fc.record({ at: fc.constant("seq"), seq: fc.nat(60) }),
      fc.record({ at: fc.constant("last"), count: fc.nat(60) }),
      fc.record({ at: fc.constant("time"), timestamp: fc.integer({ min: 1_000_900, max: 1_001_600 }) }),
    );
    const query = fc.record({
      name: fc.constantFrom("a", "f"),
      start,
      recordsMax: fc.integer({ min: 1, max: 60 }),
      bytesMax: fc.integer({ min: 1, max: 600 }),
      until: fc.option(fc.integer({ min: 1, max: 60 })),
    });
    const deeds = fc.array(deed, { minLength: 15, maxLength: 30 });
    fc.assert(
      fc.property(deeds, fc.nat(10), fc.array(query, { minLength: 5, maxLength: 10 }), (done, at, asked) => {
        const cluster = new Archived([createCommand("a"), ...batches("a", 5)]);
        cluster.do(forkOf("a", "f", at));
        for (const { name, ...parts } of done) {
          cluster.leader.pass(10);
          cluster.do(appendTo(name, parts));
        }
        const see = () =>
          asked.map(({ name, start: from, ...limits }) => {
            const { state, ...page } = cluster.page(name, from, limits);
            return page;
          });
        const before = see();
        expect(cluster.archived("a")).toBe(0);
        cluster.rest();
        expect(cluster.archived("a")).toBeGreaterThan(0);
        expect(see()).toEqual(before);
      }),
      { numRuns: 40 },
    );
  });

  it("are read by a fork that begins in the middle of a segment, also once its source is deleted", () => {
    const cluster = filled();
    const before = cluster.page("a", { at: "earliest" }, { until: 11 });
    cluster.do(forkOf("a", "f", 11));
    cluster.do({ kind: "delete", name: "a" });
    cluster.rest();
    expect(cluster.ask("a")).toMatchObject({ result: { kind: "log-gone" } });
    expect(cluster.page("f").batches).toEqual(before.batches);
    // The fork shares nothing of the second segment.
    expect(cluster.bucket.objects.size).toBe(1);
    cluster.do({ kind: "delete", name: "f" });
    expect(cluster.rest().bucket.objects.size).toBe(0);
  });

  it("go with a trim, one segment after the other", () => {
    const cluster = filled();
    const trimmed = (before: number): number => {
      cluster.do({ kind: "trim", name: "a", before });
      return cluster.rest().bucket.objects.size;
    };
    expect([trimmed(11), trimmed(12), trimmed(39)]).toEqual([2, 1, 0]);
    expect(cluster.page("a")).toMatchObject({ from: 39, earliest: 39, next: 40 });
  });

  it("go with their log, and a new log of its name has segments of its own", () => {
    const cluster = filled();
    cluster.do({ kind: "delete", name: "a" });
    expect(cluster.rest().bucket.objects.size).toBe(0);
    for (const command of [createCommand("a"), ...batches("a", 20)]) cluster.do(command);
    expect(cluster.rest().archived("a")).toBe(64);
    expect(cluster.page("a")).toMatchObject({ from: 40, next: 80 });
  });
});

describe("while the archive is down", () => {
  it("appends and new records go on, old ones can't be read, and later all is well", () => {
    const cluster = filled();
    cluster.bucket.isDown = true;
    expect(cluster.do(appendTo("a"))).toMatchObject({ outcome: { kind: "appended", start: 40 } });
    expect(cluster.page("a", { at: "last", count: 3 })).toMatchObject({ from: 38, next: 41 });
    expect(cluster.ask("a")).toMatchObject({ kind: "failure", reason: "archive-unavailable" });
    for (const command of batches("a", 20)) cluster.do(command);
    expect(cluster.rest().archived("a")).toBe(24);
    cluster.bucket.isDown = false;
    expect(cluster.rest().archived("a")).toBeGreaterThan(50);
    expect(cluster.page("a")).toMatchObject({ from: 0, next: 81 });
  });
});

describe("damaged bytes in the archive", () => {
  it("are not taken for a copy, so the rows stay; and once it is right, they go", () => {
    const cluster = new Archived([createCommand("a")]);
    cluster.bucket.isDamaged = true;
    for (const command of batches("a", 20)) cluster.do(command);
    const before = cluster.page("a").batches;
    expect([cluster.rest().archived("a"), cluster.bucket.objects.size]).toEqual([0, 1]);
    expect(cluster.page("a").batches).toEqual(before);
    cluster.bucket.isDamaged = false;
    expect(cluster.rest().archived("a")).toBe(24);
  });

  it("are not given to a reader, who gets the records once they are right", () => {
    const logged = vi.spyOn(console, "error").mockReturnValue();
    const cluster = filled();
    cluster.bucket.isDamaged = true;
    expect(cluster.ask("a")).toMatchObject({ kind: "failure", reason: "archive-unavailable" });
    cluster.bucket.isDamaged = false;
    expect(cluster.page("a")).toMatchObject({ from: 0, next: 40 });
    expect(logged).toHaveBeenCalled();
    logged.mockRestore();
  });
});

describe("an object that no entry is about", () => {
  it("stays while the leader has diverged, because its map may have lost the segment", () => {
    const cluster = filled();
    const { divergence } = cluster.leader.node.deps ?? expect.fail("no member");
    vi.spyOn(divergence, "hasDiverged", "get").mockReturnValue(true);
    const [[name = "", bytes = new Uint8Array()] = []] = cluster.bucket.objects;
    cluster.bucket.objects.set(name.replace(/[0-9a-f]+$/, "0"), bytes);
    for (let scans = 0; scans < 4; scans += 1) {
      cluster.leader.pass(archive.orphanScanMs);
      cluster.rest();
    }
    expect(cluster.bucket.objects.size).toBe(3);
  });

  it("is removed, but not that of another kind", () => {
    const cluster = filled();
    const [[name = "", bytes = new Uint8Array()] = []] = cluster.bucket.objects;
    cluster.bucket.objects.set(name.replace(/[0-9a-f]+$/, "0"), bytes);
    cluster.bucket.objects.set("notes.txt", bytes);
    for (let scans = 0; scans < 4; scans += 1) {
      cluster.leader.pass(archive.orphanScanMs);
      cluster.rest();
    }
    expect(cluster.bucket.objects.size).toBe(3);
    expect(cluster.bucket.objects.has("notes.txt")).toBe(true);
    expect(cluster.page("a")).toMatchObject({ from: 0, next: 40 });
  });
});

it.each([true, false])(
  "segments freed while a member was absent go when it is back (evicted: %s)",
  (isEvicted) => {
    const bucket = new MemoryBucket();
    // No orphan scan comes to help.
    const options = { sleepAfterMs: 1, archive: { ...archive, orphanScanMs: 1e9 } };
    const cluster = new ScriptedCluster({ manual: true, options, archive: bucket });
    const work = (...commands: readonly Command[]): void => {
      for (const command of commands) cluster.ask(1, { kind: "command", command });
      for (let beats = 0; beats < 100; beats++) cluster.heartbeat(1);
      expect(cluster.node(1).status()?.asleep).toBe(true);
    };
    cluster.elect(1);
    work(createCommand("a"), ...batches("a", 20));
    cluster.stop(3);
    const { size } = bucket.objects;
    work({ kind: "trim", name: "a", before: toSeq(20) });
    work({ kind: "delete", name: "a" });
    expect(bucket.objects.size).toBe(size);
    if (isEvicted) cluster.restart(1);
    cluster.restart(3);
    work();
    expect(bucket.objects.size).toBe(0);
  },
);

it("a leader that is deposed and re-elected during an upload does not use that object", () => {
  const bucket = new MemoryBucket();
  const uploads = vi.spyOn(bucket, "put");
  const hanging = vi.spyOn(bucket, "settle").mockReturnValue(false);
  const cluster = new ScriptedCluster({ options: { sleepAfterMs: 0, archive }, archive: bucket });
  for (const command of [createCommand("a"), ...batches("a", 20)])
    cluster.ask(1, { kind: "command", command });
  cluster.until(() => uploads.mock.calls.length > 0);
  cluster.makeLeader(2);
  cluster.makeLeader(1);
  hanging.mockRestore();
  cluster.pass(10_000);
  const { storage, raft } = cluster.node(1).deps ?? expect.fail("no member");
  const logs = storage.latest;
  const { id } = logs.incarnation("a") ?? expect.fail("no log");
  expect(logs.segments(id, 0, Infinity)[0]?.term).toBe(raft.state.currentTerm);
});

it("segments that Raft keeps refusing don't keep the shard awake", ({ onTestFinished }) => {
  const options = { sleepAfterMs: 4 * archive.retryMs, archive };
  const cluster = new ScriptedCluster({ options, archive: new MemoryBucket() });
  for (const command of [createCommand("a"), ...batches("a", 20)])
    cluster.ask(1, { kind: "command", command });
  const propose = vi.spyOn(Raft.prototype, "propose").mockReturnValue("upgrade-in-progress");
  onTestFinished(() => propose.mockRestore());
  cluster.pass(2 * options.sleepAfterMs);
  expect(propose).toHaveBeenCalled();
  expect(cluster.node(1).status()?.asleep).toBe(true);
});
