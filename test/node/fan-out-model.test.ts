import fc from "fast-check";
import { expect, it } from "vitest";
import { createCommand } from "../../src/core/log/state.ts";
import { type LogId, toSeq } from "../../src/core/log/types.ts";
import { type NodeId, toIndex } from "../../src/core/raft/types.ts";
import { FanOut } from "../../src/node/reading/fan-out.ts";
import { ScriptedCluster } from "../simulation/scripted/cluster.ts";
import { searchSize } from "../suite/nightly.ts";
import { Listener, recordsIn } from "./follower.ts";
import { appendTo } from "./storage/fixture.ts";

const options = {
  pageRecords: 3,
  pageBytes: 100,
  roundBytes: 50,
  stallMs: 1_000_000_000,
};
/** The node that they follow. */
const here = 2;

const id = fc.constantFrom(1, 2, 3);

/** What may happen between two checks of the live readers. */
const anyStep = fc.oneof(
  { weight: 6, arbitrary: fc.record({ append: id, count: fc.integer({ min: 1, max: 4 }) }) },
  { weight: 4, arbitrary: fc.record({ deliver: fc.boolean() }) },
  { weight: 2, arbitrary: fc.record({ forget: fc.constantFrom("object", "fanOut") }) },
  { weight: 2, arbitrary: fc.record({ elect: id, without: fc.option(id) }) },
  { weight: 4, arbitrary: fc.record({ grant: fc.nat(2), bytes: fc.integer({ min: 1, max: 300 }) }) },
  { weight: 3, arbitrary: fc.record({ pass: fc.nat(50) }) },
);
type Step = typeof anyStep extends fc.Arbitrary<infer T> ? T : never;

/** Three live readers of the log "a" at a node that may lead, lag behind, and lose its memory. */
class Scene {
  readonly cluster = new ScriptedCluster({ manual: true });
  readonly listeners: readonly Listener[];
  /** The fan-out has timers of its own, so that it can lose them while the node keeps running. */
  readonly #clock = new ScriptedCluster({ regions: [] });
  #fanOut: FanOut;
  #appends = 0;

  constructor() {
    this.cluster.elect(1);
    this.cluster.send(1, { kind: "command", command: createCommand("a") });
    this.cluster.deliver();
    this.cluster.heartbeat(1);
    const log: LogId = toIndex(this.cluster.node(here).status()?.commitIndex ?? 0);
    const minIndex = log;
    this.listeners = [
      new Listener(log, { minIndex }),
      new Listener(log, { minIndex, credit: 0 }),
      new Listener(log, { minIndex, next: toSeq(5), credit: 50 }),
    ];
    this.#fanOut = this.#opened();
  }

  take(step: Step): void {
    if ("append" in step) this.#append(step.append, step.count);
    else if ("deliver" in step) this.#deliver(() => step.deliver);
    else if ("forget" in step) this.#forget(step.forget === "object");
    else if ("elect" in step)
      this.cluster.elect(step.elect, (from, to) => ![from, to].includes(`main/${step.without}`));
    else if ("grant" in step) this.#grant(step.grant, step.bytes);
    else this.#clock.pass(step.pass);
    this.#fanOut.settled();
  }

  /** A leader serves and all nodes know what is committed; then the live readers get all that they want. */
  end(): void {
    // A node that lacks entries can't win.
    while (!this.#isServed()) for (const candidate of [1, 2, 3]) this.cluster.elect(candidate);
    for (let round = 0; round < 200; round += 1) {
      for (const listener of this.listeners.keys()) this.#grant(listener, 1_000);
      this.#fanOut.settled();
      this.#clock.pass(100);
    }
  }

  /** Whether a node leads, and all have heard of it. */
  #isServed(): boolean {
    const leader = this.cluster.leader() ?? 1;
    const answers = this.cluster.send(leader, { kind: "command", command: appendTo("a") });
    for (let round = 0; round < 3; round += 1) this.cluster.heartbeat(leader);
    const commits = [1, 2, 3].map((node) => this.cluster.node(node).status()?.commitIndex);
    return answers[0]?.kind === "outcome" && new Set(commits).size === 1;
  }

  /** What is committed in the end. */
  committed() {
    const { replica } = this.cluster.node(this.cluster.leader() ?? 1);
    const query = {
      name: "a",
      from: { at: "earliest" },
      until: null,
      recordsMax: 10_000,
      bytesMax: 1_000_000,
    } as const;
    const page = replica?.page(query, replica.readableIndex ?? toIndex(0));
    if (page?.kind !== "page") throw new Error("the log is gone");
    return recordsIn(page);
  }

  #append(at: NodeId, count: number): void {
    this.#appends += 1;
    this.cluster.send(at, { kind: "command", command: appendTo("a", { count, fill: this.#appends }) });
  }

  #deliver(passes: () => boolean): void {
    this.cluster.deliver(() => {
      this.#fanOut.settled();
      return passes();
    });
  }

  /** Only the positions of the live readers are left. */
  #forget(withNode: boolean): void {
    if (withNode) {
      this.cluster.restart(here);
    }
    this.#clock.restart(1);
    this.#fanOut = this.#opened();
  }

  #opened(): FanOut {
    const fanOut = new FanOut(() => this.cluster.node(here).replica, this.#clock.machine(1), options);
    for (const listener of this.listeners) {
      listener.position = structuredClone(listener.position);
      fanOut.join(listener);
    }
    return fanOut;
  }

  #grant(at: number, bytes: number): void {
    const listener = this.listeners[at];
    if (listener !== undefined) this.#fanOut.grant(listener, bytes);
  }
}

it("whatever happens to nodes and messages, a live reader sees what is committed, once and in order", () => {
  fc.assert(
    fc.property(fc.array(anyStep, { maxLength: 60 }), (steps) => {
      const scene = new Scene();
      for (const step of steps) scene.take(step);
      scene.end();
      const committed = scene.committed();
      for (const [at, { got, ended }] of scene.listeners.entries()) {
        expect(got.flat()).toEqual(committed.slice(at === 2 ? 5 : 0));
        expect(ended).toBeNull();
      }
    }),
    { numRuns: searchSize({ usual: 50, nightly: 200 }) },
  );
});
