import { describe, expect, test } from "vitest";
import { BACKUPS_LOG } from "../../src/core/log/limits.ts";
import { slotOf } from "../../src/core/log/slot.ts";
import { NEVER, splitsIn } from "../../src/core/log/splits.ts";
import { createCommand } from "../../src/core/log/state.ts";
import type { Command } from "../../src/core/log/types.ts";
import { Node } from "../../src/node/node.ts";
import { answersOf } from "./fake-host.ts";
import { Fleet } from "./fleet.ts";
import { MemoryBucket } from "./memory-bucket.ts";
import {
  asking,
  batch,
  described,
  doing,
  filled,
  forkOf,
  high,
  listed,
  low,
  newNodes,
  options,
  otherHigh,
  otherLow,
  split,
  splitPoints,
  splitWithout,
  stepOf,
} from "./splitting.ts";
import { appendTo } from "./storage/fixture.ts";

describe("a split", () => {
  test("moves the upper half to a shard that is initialized asleep, and needs no election", () => {
    const fleet = filled();
    split(fleet);
    for (const node of newNodes)
      expect(fleet.node(node).status()).toMatchObject({ asleep: true, leader: 1, currentTerm: 2 });
    expect(fleet.ask("main/2", batch(high, 3))).toMatchObject({ reason: "moved", splitPoints });
    expect(fleet.ask("main~8/1", batch(high, 2))).toMatchObject({ outcome: { duplicate: true, start: 2 } });
    expect(fleet.ask("main~8/1", batch(high, 3))).toMatchObject({ outcome: { start: 3, term: 2 } });
    expect(fleet.ask("main~8/1", batch(low, 3))).toMatchObject({ reason: "moved" });
    expect(fleet.ask("main/3", listed)).toMatchObject({ result: { names: [low] } });
    expect(fleet.ask("main~8/3", listed)).toMatchObject({ result: { names: [high] } });
  });

  test("lets an append to a moved log wait about two round trips, where others wait for one", () => {
    const roomy = { appendBytesMax: 1e6, uncommittedBytesMax: 1e6, inflightMax: 64, requestsMax: 100 };
    const fleet = filled({ ...options, ...roomy, electionTimeoutMs: 2_000, heartbeatMs: 500 });
    const waitsMs = new Map([low, high].map((name) => [name, [] as number[]]));
    const now = () => fleet.host("main/1").now();
    const append = (name: string, node = "main/1", sentAt = now()): unknown =>
      fleet.node(node).request(doing(appendTo(name)), 5_000, true, (answer) => {
        if (answer.kind === "outcome") waitsMs.get(name)?.push(now() - sentAt);
        else if (node === "main/1") append(name, "main~8/1", sentAt);
      });
    fleet.latencyMs = 50;
    fleet.ask("main/1", { kind: "split" });
    let count = 0;
    for (; stepOf(fleet) !== undefined; count += 1) {
      for (const name of [low, high]) append(name);
      fleet.pass(20);
    }
    fleet.until(() => [...waitsMs.values()].every(({ length }) => length === count));
    const [stayed, moved] = [...waitsMs.values()].map((all) => Math.max(...all) / (2 * fleet.latencyMs));
    expect(stayed).toBe(1);
    expect(moved).toBeLessThan(2.5);
  });

  test("leaves no record of the other half in either shard, and then all nodes sleep", () => {
    const fleet = filled();
    split(fleet);
    fleet.ask("main~8/1", batch(high, 3));
    const nodes = ["main/1", "main/2", "main/3", ...newNodes];
    fleet.until(() => nodes.every((node) => fleet.node(node).status()?.asleep));
    const batches = (node: string) =>
      fleet.host(node).database.sql.exec("SELECT count(*) AS n FROM entries WHERE count > 0").one().n;
    expect(nodes.map(batches)).toEqual([3, 3, 3, 4, 4, 4]);
  });

  test("is completed by a new shard that gets no request, so that it can split too", () => {
    const fleet = filled();
    split(fleet);
    fleet.until(() => stepOf(fleet, "main~8/1") === undefined);
    expect(fleet.ask("main~8/1", { kind: "split" })).toMatchObject({ at: 0xc000 });
  });

  test("is named by a node that has started again and knows no commit index", () => {
    const fleet = filled({ ...options, trailingEntries: 1_000 });
    split(fleet);
    fleet.passes = () => false;
    const restarted = new Node(fleet.host("main/2"), options);
    expect(restarted.status()).toMatchObject({ commitIndex: 0, splitPoints });
  });

  test("ends a read that waits at the tail of a moved log", () => {
    const fleet = filled();
    const page = { from: { at: "tail" }, until: null, recordsMax: 1, bytesMax: 1, waitMs: 50_000 } as const;
    const answers = answersOf(fleet.node("main/2"), asking({ kind: "page", name: high, ...page }), 60_000);
    splitWithout(fleet, newNodes);
    fleet.pass(200);
    expect(answers).toMatchObject([{ reason: "moved", splitPoints }]);
  });

  test("keeps a fork with its source, and its name leads there", () => {
    const fleet = filled();
    fleet.ask("main/1", doing(forkOf(otherLow, high)));
    fleet.ask("main/1", doing(forkOf(otherHigh, low)));
    split(fleet);
    fleet.ask("main~8/1", batch(high, 3));
    fleet.pass(1_000);
    const slot = slotOf(high);
    expect(fleet.ask("main/1", described(otherLow))).toMatchObject({ result: { kind: "moved", slot } });
    expect(fleet.ask("main~8/1", doing(createCommand(otherHigh)))).toMatchObject({
      outcome: { refusal: { reason: "moved", slot: slotOf(low) } },
    });
    expect(fleet.ask("main~8/2", { ...described(otherLow), slot })).toMatchObject({ result: { tail: 3 } });
    fleet.ask("main~8/1", doing({ kind: "delete", name: otherLow }, slot));
    expect(fleet.ask("main~8/1", doing(createCommand(otherLow), slot))).toMatchObject({
      outcome: { fresh: true, state: { start: 3, slot } },
    });
  });

  test("lets the new shard refuse a late command that something has overtaken in the old one", () => {
    const fleet = filled();
    const consumer = {
      kind: "consumer",
      name: high,
      holder: null,
      leaseMs: null,
      expectedVersion: null,
    } as const;
    const moved = (name: string, position: number): Command => ({ ...consumer, consumer: name, position });
    const fenced = (token: string): Command => ({ kind: "fence", name: high, token });
    const deleted: Command = { kind: "delete", name: otherHigh };
    const removed: Command = {
      kind: "metadata",
      name: high,
      key: "c:gone",
      value: null,
      expectedVersion: null,
    };
    for (const command of [createCommand(otherHigh), moved("gone", 1)]) fleet.ask("main/1", doing(command));
    const beganAt = fleet.host("main/1").now();
    fleet.pass(10);
    for (const command of [fenced("new"), moved("kept", 3), removed, deleted, createCommand(otherHigh)])
      fleet.ask("main/1", doing(command));
    split(fleet);
    fleet.pass(1_000);
    for (const command of [fenced("old"), moved("kept", 1), moved("gone", 1), deleted, appendTo(otherHigh)])
      expect(fleet.ask("main~8/1", { kind: "command", command, beganAt })).toMatchObject({
        outcome: { refusal: { reason: "overtaken" } },
      });
  });

  test("keeps the rows for a node that is cut off, until that node is initialized", () => {
    const fleet = filled();
    splitWithout(fleet, ["main~8/3"]);
    for (let seq = 3; seq < 12; seq += 1) fleet.ask("main/1", batch(low, seq));
    expect(fleet.ask("main~8/1", batch(high, 3))).toMatchObject({ outcome: { start: 3 } });
    fleet.pass(3_000);
    expect(fleet.node("main/1").status()?.split).toMatchObject({ step: "bootstrapping", waitsFor: [3] });
    expect(fleet.node("main~8/3").start()).toBe(false);
    fleet.restart("main~8/3");
    fleet.passes = () => true;
    fleet.until(() => stepOf(fleet) === undefined);
    expect(fleet.ask("main~8/3", described(high))).toMatchObject({ result: { tail: 4 } });
  });

  test("is cancelled if a new node never answers, and the next one has another name", () => {
    const fleet = filled();
    fleet.passes = (_, to) => to !== "main~8/3";
    fleet.ask("main/1", { kind: "split" });
    expect(fleet.ask("main/1", { kind: "split" })).toMatchObject({ reason: "split-in-progress" });
    expect(fleet.ask("main/1", batch(high, 3))).toMatchObject({ outcome: { start: 3 } });
    fleet.until(() => stepOf(fleet) === undefined);
    fleet.until(
      () => fleet.host("main~8/1").database.sql.exec("SELECT 1 FROM entries").toArray().length === 0,
    );
    expect(fleet.ask("main/1", { kind: "split" })).toMatchObject({ at: 0x8001 });
    fleet.until(() => stepOf(fleet) === undefined);
    expect(fleet.ask("main~8001/1", described(high))).toMatchObject({ result: { tail: 4 } });
  });

  test("that is cancelled leaves a new node nothing to do, once it has heard of that", () => {
    const fleet = filled();
    fleet.passes = (_, to) => to !== "main~8/3";
    fleet.ask("main/1", { kind: "split" });
    const stored = () => fleet.host("main~8/1").storage.load();
    fleet.until(() => (stored()?.lastIndex ?? 0) > 0);
    fleet.until(() => stored()?.hardState.isRemoved === true);
    expect(stored()).toMatchObject({ lastIndex: 0, snapshot: { index: 0 } });
  });

  test("goes on while one new node copies slowly, and the others have nothing left to copy", () => {
    const fleet = filled();
    const host = fleet.host("main~8/3");
    const ask = host.ask.bind(host);
    host.ask = (...call) => host.after(0.8 * options.split.afterMs, () => ask(...call));
    split(fleet);
    expect(fleet.node("main/1").status()?.splitPoints).toEqual(splitPoints);
  });

  test("leaves an archived system log to the first shard, although its name has a slot of another one", () => {
    const archive = { ...options.archive, rule: { afterBytes: 0, afterAgeMs: null }, orphanScanMs: 500 };
    const bucket = new MemoryBucket();
    const fleet = new Fleet({ ...options, sleepAfterMs: 0, archive }, bucket);
    for (const _ of ["8", "4", "2", "1"]) {
      fleet.ask("main/1", { kind: "split" });
      fleet.until(() => stepOf(fleet) === undefined);
    }
    expect(slotOf(BACKUPS_LOG) >> 12).toBe(1);
    fleet.ask("main/1", doing(createCommand(BACKUPS_LOG)));
    for (let at = 0; at < 4; at += 1) fleet.ask("main/1", doing(appendTo(BACKUPS_LOG, { bytes: 60 })));
    fleet.until(() => bucket.objects.size > 0);
    const [segment = ""] = bucket.objects.keys();
    const orphan = segment.replace(/^\w+\/\d+/, `1fff/${"1".padStart(16, "0")}`);
    bucket.objects.set(orphan, new Uint8Array(1));
    for (let at = 0; at < 9; at += 1) fleet.ask("main~1/1", doing(createCommand(`log-${at}`), 0x1000));
    fleet.until(() => !bucket.objects.has(orphan));
    fleet.pass(4 * archive.orphanScanMs);
    expect(bucket.objects.has(segment)).toBe(true);
  });
});

describe("a shard by itself", () => {
  const growing = { ...options, split: { shardsMax: 2, writesPerSecond: 20, afterMs: 1_200 } };

  /** Appends 50 times a second, to the logs in turn. */
  function load(fleet: Fleet, logs: readonly string[], ms: number, bytes = 4): void {
    for (let at = 0; at < ms / 20; at += 1) {
      fleet.ask("main/1", doing(appendTo(logs[at % logs.length] ?? "", { bytes })));
      fleet.pass(20);
    }
  }

  test("splits when its load is over the threshold for long, and only up to the most shards", () => {
    const fleet = filled(growing);
    load(fleet, [low, high], 800);
    fleet.pass(1_000);
    load(fleet, [low, high], 800);
    expect(fleet.node("main/1").status()?.splitPoints).toBeUndefined();
    load(fleet, [low, high], 2_000);
    expect(fleet.node("main/1").status()?.splitPoints).toEqual(splitPoints);
    load(fleet, [low], 6_000);
    expect(fleet.node("main/1").status()).toMatchObject({ splitPoints, overload: { reason: "shards-max" } });
  });

  test("does not split for one busy log with its forks, and says so", () => {
    const fleet = filled(growing);
    fleet.ask("main/1", doing(forkOf(otherHigh, low)));
    load(fleet, [low, otherHigh], 4_000);
    expect(fleet.node("main/1").status()).toMatchObject({
      splitPoints: [],
      overload: { threshold: "load", reason: "uneven" },
    });
  });

  test("splits when half of its storage is used, but not for one large log", () => {
    const split = { ...growing.split, writesPerSecond: 1_000 };
    const fleet = filled({ ...growing, split, storageBytesMax: 4_000_000, appendBytesMax: 100_000 });
    load(fleet, [low], 6_000, 7_000);
    expect(fleet.node("main/1").status()).toMatchObject({
      splitPoints: [],
      overload: { threshold: "storage", reason: "uneven" },
    });
    fleet.ask("main/1", doing({ kind: "trim", name: low, before: 170 }));
    load(fleet, [high], 2_600, 7_000);
    load(fleet, [high], 3_000);
    expect(fleet.node("main/1").status()?.splitPoints).toEqual(splitPoints);
  });

  test("waits twice as long after each further split that was cancelled, because each copy is billed", () => {
    const fleet = filled({ ...growing, split: { ...growing.split, afterMs: 300 } });
    fleet.passes = (_, to) => !to.includes("~");
    load(fleet, [low, high], 8_000);
    // Attempts begin after about 0.6, 2, 4.5 and 8.5 s.
    const splits = splitsIn(fleet.host("main/1").storage.steps());
    expect(splits.filter(({ steps }) => steps.cancelled !== NEVER)).toHaveLength(3);
  });
});
