import fc from "fast-check";
import { expect, it } from "vitest";
import { createCommand, defaultSettings, keepAll } from "../../../src/log/state.ts";
import { type Command, toSeq } from "../../../src/log/types.ts";
import { FanOut } from "../../../src/node/reading/fan-out.ts";
import type { PageResult } from "../../../src/protocol/transport/requests.ts";
import { type NodeId, toIndex } from "../../../src/raft/types.ts";
import { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { appendTo, forkOf } from "../../support/node/database/fixture.ts";
import { options } from "../../support/node/leader.ts";
import { range } from "../../support/range.ts";
import { searchSize } from "../../support/suite/nightly.ts";
import { Listener, recordsIn } from "./follower.ts";

/** A node that lags behind soon gets a snapshot, and obsolete rows are removed bit by bit. */
const compacting = {
  ...options,
  requestsMax: 1_000,
  readersMax: 1_000,
  trailingEntries: 3,
  obsoleteRowsMax: 5,
};
const fanOutOptions = {
  pageRecords: 3,
  pageBytes: 100,
  roundBytes: 60,
  stallMs: 1_000_000_000,
};
/** The node that serves the live readers. */
const here = 2;
const everyNode: readonly NodeId[] = [1, 2, 3];
const names = ["a", "b", "c"];

const id = fc.constantFrom(...everyNode);
const name = fc.constantFrom(...names);

const settings = fc.record({ ttlS: fc.constantFrom(null, 5), records: fc.constantFrom(null, 4) });

/** A command for one of the logs. `#ask` later gives each append its own content. */
const anyCommand = fc.oneof(
  {
    weight: 10,
    arbitrary: fc.tuple(name, fc.integer({ min: 1, max: 4 })).map(([log, count]) => appending(log, count)),
  },
  { weight: 2, arbitrary: fc.tuple(name, fc.nat(15)).map(([log, before]) => trimming(log, before)) },
  { weight: 1, arbitrary: name.map((log): Command => ({ kind: "delete", name: log })) },
  { weight: 1, arbitrary: name.map((log): Command => ({ kind: "close", name: log, producer: null })) },
  { weight: 2, arbitrary: name.map((log): Command => ({ kind: "renew", name: log, touch: false })) },
  { weight: 3, arbitrary: fc.tuple(name, settings).map(([log, drawn]) => making(log, drawn)) },
  {
    weight: 3,
    arbitrary: fc.tuple(name, name, fc.option(fc.nat(12))).map(([from, to, at]) => forkOf(from, to, at)),
  },
);

const appending = (log: string, count: number): Command => appendTo(log, { count });
const trimming = (log: string, before: number): Command => ({ kind: "trim", name: log, before });
const making = (
  log: string,
  { ttlS, records }: { readonly ttlS: number | null; readonly records: number | null },
): Command =>
  createCommand(log, { settings: { ...defaultSettings, ttlS, retention: { ...keepAll, records } } });

const anyStep = (command: fc.Arbitrary<Command>) =>
  fc.oneof(
    { weight: 22, arbitrary: fc.record({ ask: id, command }) },
    { weight: 6, arbitrary: fc.constant({ deliver: true }) },
    { weight: 3, arbitrary: fc.constant({ lose: true }) },
    { weight: 3, arbitrary: fc.constant({ beat: true }) },
    { weight: 2, arbitrary: fc.record({ elect: id, without: fc.option(id) }) },
    { weight: 2, arbitrary: fc.record({ restart: id }) },
    { weight: 1, arbitrary: fc.constant({ forget: true }) },
    { weight: 5, arbitrary: fc.record({ grant: fc.nat(11), bytes: fc.integer({ min: 1, max: 300 }) }) },
    {
      weight: 4,
      arbitrary: fc.record({ follow: name, share: fc.nat(100), credit: fc.constantFrom(0, 50, 9_999) }),
    },
    { weight: 2, arbitrary: fc.record({ pass: fc.constantFrom(10, 50, 6_000) }) },
  );
type Step = ReturnType<typeof anyStep> extends fc.Arbitrary<infer T> ? T : never;

/** A live reader of one incarnation of a log at a node, and where it began. */
class Reader extends Listener {
  readonly start = this.position.next;
}

/** A cluster with live readers at one node, which may lead, lag behind, and lose its memory. */
class FollowedCluster {
  readonly readers: Reader[] = [];
  readonly #cluster = new ScriptedCluster({ manual: true, options: compacting });
  /** The fan-out has timers of its own, so that it can lose them while the node keeps running. */
  readonly #clock = new ScriptedCluster({ regions: [] });
  #fanOut = this.#opened();
  #appends = 0;
  /** Every committed record that a node has ever shown, by incarnation and sequence number. */
  readonly #shown = new Map<string, number | undefined>();

  constructor() {
    this.#cluster.elect(1);
    for (const log of ["a", "b"]) this.#ask(1, createCommand(log));
    this.#cluster.deliver();
    this.#cluster.heartbeat(1);
  }

  take(step: Step): void {
    if ("ask" in step) this.#ask(step.ask, step.command);
    else if ("deliver" in step) this.#cluster.deliver(() => this.#look());
    else if ("lose" in step) this.#cluster.deliver(() => false);
    else if ("beat" in step) this.#beat();
    else if ("elect" in step)
      this.#cluster.elect(step.elect, (from, to) => ![from, to].includes(`main/${step.without}`));
    else if ("restart" in step) this.#restart(step.restart);
    else if ("forget" in step) this.#fanOut = this.#opened();
    else if ("grant" in step) this.#grant(this.readers[step.grant], step.bytes);
    else if ("follow" in step)
      this.follow(step.follow, step.credit, (count) => Math.floor((count * step.share) / 100));
    else this.#pass(step.pass);
    this.#look();
  }

  /** Lets the cluster recover, and then gives the live readers enough credit to catch up. */
  end(): void {
    while (!this.#isServed()) for (const candidate of everyNode) this.#cluster.elect(candidate);
    this.#look();
    for (let round = 0; round < 100; round += 1) {
      // A live reader with credit must have got everything by itself.
      for (const reader of this.readers) if (reader.position.credit <= 0) this.#grant(reader, 1_000);
      this.#fanOut.settled();
      this.#clock.pass(200);
    }
  }

  /** The committed records of a reader's incarnation, or null if it has been deleted. */
  present({ position: { name, log } }: Reader): PageResult | null {
    const page = this.#page(here, name);
    return page?.log === log ? page : null;
  }

  shown({ position: { log } }: Reader, seq: number): number | undefined {
    return this.#shown.get(`${log}:${seq}`);
  }

  #ask(at: NodeId, command: Command): void {
    this.#appends += 1;
    const fill = this.#appends % 250;
    const own = command.kind === "append" ? appendTo(command.name, { count: command.count, fill }) : command;
    this.#cluster.send(at, { kind: "command", command: own });
  }

  /** Checks that no node shows a record that differs from what any node has shown before. */
  #look(): boolean {
    this.#fanOut.settled();
    for (const page of everyNode.flatMap((node) => names.map((log) => this.#page(node, log)))) {
      for (const { seq, byte } of page === null ? [] : recordsIn(page)) {
        const key = `${page?.log}:${seq}`;
        expect([key, this.#shown.get(key) ?? byte]).toEqual([key, byte]);
        this.#shown.set(key, byte);
      }
    }
    return true;
  }

  #page(node: NodeId, log: string): PageResult | null {
    const { replica } = this.#cluster.node(node);
    const index = replica?.readableIndex ?? null;
    if (replica === null || index === null) return null;
    const all = { until: null, recordsMax: 10_000, bytesMax: 1_000_000 };
    const page = replica.page({ name: log, from: { at: "earliest" }, ...all });
    return page?.kind === "page" ? page : null;
  }

  /** Adds a live reader. `skipped` gets the number of records in the log, and says how many to skip. */
  follow(log: string, credit: number, skipped: (count: number) => number): void {
    const page = this.#page(here, log);
    if (page === null || this.readers.length > 11) return;
    const next = toSeq(page.earliest + skipped(page.tail - page.earliest));
    const minIndex = toIndex(this.#cluster.node(here).status()?.commitIndex ?? 0);
    const reader = new Reader(page.log, { name: log, next, credit, minIndex });
    this.readers.push(reader);
    this.#fanOut.join(reader);
  }

  #grant(reader: Reader | undefined, bytes: number): void {
    if (reader?.ended === null) this.#fanOut.grant(reader, bytes);
  }

  #beat(): void {
    const leader = this.#cluster.leader();
    if (leader !== null) this.#cluster.heartbeat(leader);
  }

  #pass(ms: number): void {
    this.#clock.pass(ms);
    this.#cluster.pass(ms);
  }

  #restart(node: NodeId): void {
    this.#cluster.restart(node);
    if (node === here) this.#fanOut = this.#opened();
  }

  /** Starts a new fan-out that knows only the readers' positions, as after hibernation. */
  #opened(): FanOut {
    this.#clock.restart(1);
    const fanOut = new FanOut(() => this.#cluster.node(here).replica, this.#clock.machine(1), fanOutOptions);
    for (const reader of this.readers.filter(({ ended }) => ended === null)) {
      reader.position = structuredClone(reader.position);
      fanOut.join(reader);
    }
    return fanOut;
  }

  /** Whether a node leads, and all have heard of it. */
  #isServed(): boolean {
    const leader = this.#cluster.leader() ?? 1;
    const answers = this.#cluster.send(leader, { kind: "command", command: createCommand("z") });
    for (let round = 0; round < 3; round += 1) this.#cluster.heartbeat(leader);
    const commits = everyNode.map((node) => this.#cluster.node(node).status()?.commitIndex);
    return answers[0]?.kind === "outcome" && new Set(commits).size === 1;
  }
}

/** Checks that a reader has either caught up, or has ended for the right reason. */
function expectRightEnd(reader: Reader, incarnation: PageResult | null): void {
  const { position, ended } = reader;
  switch (ended?.kind) {
    case undefined:
      expect(incarnation).toMatchObject({ tail: position.next, state: { closed: false } });
      break;
    case "closed":
      if (incarnation !== null)
        expect(incarnation).toMatchObject({ tail: position.next, state: { closed: true } });
      break;
    case "trimmed":
      expect(ended).toMatchObject({ earliest: expect.any(Number) });
      if (incarnation !== null) expect(incarnation.earliest).toBeGreaterThan(position.next);
      break;
    default:
      expect([ended, incarnation]).toEqual([{ kind: "deleted" }, null]);
  }
}

it("whatever happens to logs and nodes, a live reader of an incarnation sees its records once and in order, and hears of its end", () => {
  fc.assert(
    fc.property(fc.array(anyStep(anyCommand), { minLength: 10, maxLength: 100 }), (steps) => {
      const cluster = new FollowedCluster();
      for (const step of steps) cluster.take(step);
      cluster.end();
      for (const reader of cluster.readers) {
        const { start, got, seqs, position } = reader;
        expect(seqs).toEqual(range(0, seqs.length).map((at) => start + at));
        expect(position.next).toBe(start + seqs.length);
        for (const { seq, byte } of got.flat())
          expect([seq, byte]).toEqual([seq, cluster.shown(reader, seq)]);
        expectRightEnd(reader, cluster.present(reader));
      }
    }),
    { numRuns: searchSize({ usual: 25, nightly: 100 }) },
  );
});

it("a live reader of a log that only grows gets all committed records, even if it starts beyond the tail", () => {
  const anyAppend = fc.integer({ min: 1, max: 4 }).map((count) => appending("a", count));
  fc.assert(
    fc.property(fc.array(anyStep(anyAppend), { maxLength: 60 }), (steps) => {
      const cluster = new FollowedCluster();
      cluster.follow("a", 9_999, () => 0);
      cluster.follow("a", 0, () => 0);
      cluster.follow("a", 50, () => 5);
      expect(cluster.readers).toHaveLength(3);
      for (const step of steps) cluster.take(step);
      cluster.end();
      for (const reader of cluster.readers) {
        const page = cluster.present(reader);
        expect(reader.got.flat()).toEqual(page && recordsIn(page).slice(reader.start));
        expect(reader.ended).toBeNull();
      }
    }),
    { numRuns: searchSize({ usual: 50, nightly: 200 }) },
  );
});
