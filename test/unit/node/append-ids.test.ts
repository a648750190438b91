import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { outcomesById } from "../../../src/log/append-ids.ts";
import { encodeLogEntry } from "../../../src/log/entry-codec.ts";
import { createCommand } from "../../../src/log/state.ts";
import { type Command, type LogEntry, toSeq } from "../../../src/log/types.ts";
import { AppendIds, IDS_MAX, SCAN_MAX } from "../../../src/node/requests/append-ids.ts";
import type { Answer, CommandRequest } from "../../../src/protocol/transport/requests.ts";
import { createEntry } from "../../../src/raft/messages.ts";
import { type Entry, toIndex } from "../../../src/raft/types.ts";
import { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { appendTo } from "../../support/node/database/fixture.ts";

const copyOf = (command: Command, id = "x", afterIndex = 1): CommandRequest => ({
  kind: "command",
  command,
  id,
  afterIndex: toIndex(afterIndex),
});

const outcomeOf = (answer?: Answer) => (answer?.kind === "outcome" ? answer.outcome : undefined);

function withLog(): ScriptedCluster {
  const cluster = new ScriptedCluster();
  cluster.ask(1, { kind: "command", command: createCommand("a") });
  return cluster;
}

const upheavals: Record<string, (cluster: ScriptedCluster) => unknown> = {
  "another node leads": (cluster) => cluster.makeLeader(((cluster.leader() ?? 0) % 3) + 1),
  "all nodes restart": (cluster) => {
    for (const id of [1, 2, 3]) cluster.restart(id);
    cluster.until(() => cluster.leader() !== null);
  },
  "the log is recreated": (cluster) => {
    for (const command of [{ kind: "delete", name: "a" } as const, createCommand("a")])
      cluster.ask(cluster.leader() ?? 1, { kind: "command", command });
  },
};

test("each copy of a stored append gets the first answer, whatever has happened since", () => {
  const terms = fc.constantFrom({}, {}, {}, { expectedSeq: 0 }, { writerSeq: "1" }, { closes: true });
  const append = fc
    .tuple(fc.constantFrom("a", "b"), fc.integer({ min: 1, max: 3 }), terms)
    .map(([name, count, more]) => appendTo(name, { count, creates: "untyped", ...more }));
  const round = fc.tuple(fc.array(append), fc.constantFrom(...Object.keys(upheavals)));
  const property = fc.property(fc.array(round, { minLength: 1, maxLength: 4 }), (rounds) => {
    const cluster = new ScriptedCluster();
    const stored = new Map<CommandRequest, unknown>();
    for (const [number, [commands, upheaval]] of rounds.entries()) {
      const copies = commands.map((command, at) => copyOf(command, `${number}.${at}`));
      const answers = copies.map((copy) => cluster.send(cluster.leader() ?? 1, copy));
      cluster.until(() => answers.every(({ length }) => length > 0));
      for (const [at, copy] of copies.entries()) {
        const outcome = outcomeOf(answers[at]?.[0]);
        if (outcome?.kind === "appended") stored.set(copy, outcome);
      }
      upheavals[upheaval]?.(cluster);
      for (const [copy, first] of stored)
        expect(outcomeOf(cluster.ask(cluster.leader() ?? 1, copy))).toEqual(first);
    }
  });
  fc.assert(property, { numRuns: 40 });
});

test("two copies of an append get one answer, whether the first is queued, in flight or answered", () => {
  const cluster = withLog();
  const copy = copyOf(appendTo("a"));
  // While the leader writes this append, the next requests gather for one cycle.
  cluster.send(1, copyOf(appendTo("a"), "other"));
  const early = [cluster.send(1, copy), cluster.send(1, copy)];
  const later = [cluster.ask(2, copy), cluster.ask(1, copy)];
  expect([...early.flat(), ...later]).toMatchObject(
    Array(4).fill({ outcome: { start: 1, duplicate: false } }),
  );
});

test("a producer's hedge is not called a duplicate", () => {
  const cluster = withLog();
  const command = appendTo("a", { producer: { id: "p", epoch: 0, seq: 0 } });
  for (const node of [1, 2])
    expect(cluster.ask(node, { kind: "command", command, id: "x" })).toMatchObject({
      outcome: { start: 0, duplicate: false },
    });
});

test("a later copy waits for the commit of one that has timed out", () => {
  const cluster = withLog();
  const copy = copyOf(appendTo("a"));
  cluster.network.latencyMs = 50;
  for (const _ of [1, 2]) expect(cluster.ask(1, copy, 20)).toMatchObject({ reason: "outcome-unknown" });
  expect(cluster.ask(1, copy)).toMatchObject({ outcome: { start: 0 } });
});

test("a node that leads again has forgotten the id of its entry that was replaced", () => {
  const cluster = withLog();
  const copy = copyOf(appendTo("a"));
  cluster.isolate(1);
  cluster.send(1, copy);
  cluster.until(() => (cluster.leader() ?? 1) !== 1);
  cluster.ask(cluster.leader() ?? 1, copyOf(appendTo("a"), "other"));
  cluster.heal();
  cluster.pass(1_000);
  cluster.makeLeader(1);
  expect(cluster.ask(1, copy)).toMatchObject({ outcome: { start: 1 } });
});

test("a leader refuses an index beyond its log, and a deposed one leaves that to its successor", () => {
  const cluster = withLog();
  const copy = copyOf(appendTo("a"), "x", 3);
  expect(cluster.ask(1, copy)).toMatchObject({ reason: "unknown-ids", commit: { index: 2 } });
  cluster.isolate(1);
  expect(cluster.ask(1, copy)).toMatchObject({ reason: "not-leader" });
});

test("a follower that is catching up names its leader's commit index, not its own", () => {
  const cluster = withLog();
  cluster.network.latencyMs = 10;
  cluster.stop(3);
  cluster.ask(1, copyOf(appendTo("a")));
  cluster.compact(1, 2);
  cluster.restart(3);
  cluster.until(() => cluster.node(3).status()?.leader === 1);
  expect(cluster.ask(3, { kind: "leader" })).toMatchObject({ commitIndex: 3 });
  expect(cluster.node(3).status()?.commitIndex).toBeLessThan(3);
});

describe("the limits", () => {
  /** A leader with a log in memory. The entry at index 7 has the ids `7.0`, `7.1` and so on. */
  class Leader {
    readonly state = { currentTerm: 1, lastIndex: toIndex(0), snapshot: { index: toIndex(0) } };
    readonly #entries: Entry[] = [];
    reads = 0;
    readonly ids = new AppendIds(this, {
      entries: (from, to) => {
        this.reads += 1;
        return this.#entries.slice(from - 1, to);
      },
    });

    append(count: number, bytes: number): void {
      const index = toIndex(this.state.lastIndex + 1);
      const parts = Array.from({ length: count }, (_, offset) => ({
        id: `${index}.${offset}`,
        offset,
        count: 1,
      }));
      const position = { log: toIndex(1), start: toSeq(0), bytes: 0, timestamp: 0 };
      const batch = { count, records: new Uint8Array(bytes), producer: null };
      const logged: LogEntry = { kind: "append", ...position, ...batch, ids: { parts, tailEpoch: null } };
      const entry = createEntry(index, 1, "command", encodeLogEntry(logged));
      expect(this.ids.find(`${index}.0`, this.state.lastIndex)).toBe("absent");
      this.#entries.push(entry);
      this.state.lastIndex = index;
      for (const [id, outcome] of outcomesById(logged, entry)) this.ids.add(id, outcome);
    }

    /** How many entries it still knows. It must never deny an id that is in its log. */
    countKnown(): number {
      const found = this.#entries.map(({ index }) => this.ids.find(`${index}.0`, toIndex(index - 1)));
      expect(found).not.toContain("absent");
      return found.filter((one) => one !== "unknown").length;
    }
  }

  test("an evicted id counts as unknown", () => {
    const leader = new Leader();
    while (leader.state.lastIndex * 100 < 2 * IDS_MAX) leader.append(100, 1);
    expect(leader.countKnown() * 100).toBeLessThanOrEqual(IDS_MAX);
    expect(leader.countKnown() * 100).toBeGreaterThan(0.7 * IDS_MAX);
    expect(leader.reads).toBe(0);
  });

  test.each([
    ["entries", 1, 1, SCAN_MAX.entries],
    ["bytes", 1, SCAN_MAX.bytes / 16, 16],
    ["ids", 128, 1, IDS_MAX / 128],
  ])("a new leader reads each entry once, up to its limit of %s", (_, count, bytes, readsMax) => {
    const leader = new Leader();
    while (leader.state.lastIndex < readsMax + 2) leader.append(count, bytes);
    leader.state.currentTerm += 1;
    expect([leader.countKnown(), leader.reads]).toEqual([readsMax, readsMax]);
  });
});
