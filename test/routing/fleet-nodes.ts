import { expect } from "vitest";
import { slotOf } from "../../src/core/log/slot.ts";
import { toIndex } from "../../src/core/raft/types.ts";
import type { NodeOptions } from "../../src/protocol/platform/node-options.ts";
import { type AnswerOf, answerTo } from "../../src/protocol/transport/answers.ts";
import type { BootstrapRecord } from "../../src/protocol/transport/calls.ts";
import type { Answer, NodeAddress, Query, Reply, Request } from "../../src/protocol/transport/requests.ts";
import { TransportError } from "../../src/protocol/transport/transport-error.ts";
import type { AskOptions, Nodes, World } from "../../src/routing/world.ts";
import type { MemoryBucket } from "../node/memory-bucket.ts";
import { ScriptedCluster } from "../simulation/scripted/cluster.ts";
import { Harness, type Vars } from "../worker/api/harness.ts";

/** Something that happens once: just before the first matching call arrives, or while its answer is on the way. */
interface Event {
  readonly when: "before" | "after";
  readonly matches: (request: Request, shard: string) => boolean;
  /** If it throws `TransportError`, the call or its answer is lost. */
  readonly happen: () => unknown;
}

/** The nodes of a `ScriptedCluster`, as a Worker reaches them. They split as the deployed ones do. */
export class FleetNodes implements Pick<Nodes, "ask" | "status" | "prepare" | "start" | "bootstrapRecord"> {
  readonly cluster: ScriptedCluster;
  /** Nodes ("main/2") that nothing reaches. */
  readonly down = new Set<string>();
  /** Shards whose nodes tell the Worker that they have no leader. */
  readonly leaderless = new Set<string>();
  /** The bootstrap record of each shard. A cluster begins with `main` set up. */
  readonly bootstrapRecords = new Map<string, BootstrapRecord>();
  readonly asked: Request[] = [];
  readonly events: Event[] = [];
  readonly world: World = {
    nodes: () => this as unknown as Nodes,
    now: () => this.cluster.now,
    random: () => 0.5,
    sleep: async (ms) => this.cluster.pass(ms),
  };

  constructor(
    others: Partial<NodeOptions> = {},
    archive: MemoryBucket | null = null,
    regions = ["wnam", "enam", "weur"],
  ) {
    this.cluster = new ScriptedCluster({
      options: { sleepAfterMs: 200, ...others },
      archive: archive ?? undefined,
      regions,
    });
    this.bootstrapRecords.set("main", { shards: 1, lastId: regions.length });
    this.cluster.network.passes = (from, to) => !this.down.has(from) && !this.down.has(to);
  }

  /** The API in a new isolate, on the clock of the nodes. */
  isolate(vars?: Vars): Harness {
    return new Harness(vars, this as unknown as Harness["nodes"]);
  }

  async ask<R extends Request>(to: NodeAddress, request: R, asked: AskOptions): Promise<Reply<AnswerOf<R>>> {
    this.asked.push(request);
    await this.#happen("before", request, to.shard);
    const node = this.#reach(to);
    const answer: Answer = this.leaderless.has(to.shard)
      ? { kind: "failure", reason: "not-leader", leader: null }
      : this.cluster.ask(`${to.shard}/${to.id}`, request, asked.timeoutMs, asked.mayForward);
    const members = node.membersAfter(asked.knownIndex);
    await this.#happen("after", request, to.shard);
    return { answer: answerTo(request, answer), members, shards: undefined };
  }

  async status(to: NodeAddress) {
    return this.#reach(to).status();
  }

  async prepare(...[to, identity]: Parameters<Nodes["prepare"]>): Promise<boolean> {
    return this.#reach(to).prepare(identity);
  }

  async start(to: NodeAddress): Promise<boolean> {
    return this.#reach(to).start();
  }

  async bootstrapRecord(
    { shard }: NodeAddress,
    update: BootstrapRecord | null,
  ): Promise<BootstrapRecord | null> {
    if (this.down.has(`${shard}/0`)) throw new TransportError("down");
    if (update !== null && update.lastId > (this.bootstrapRecords.get(shard)?.lastId ?? 0))
      this.bootstrapRecords.set(shard, update);
    return this.bootstrapRecords.get(shard) ?? null;
  }

  /** Splits a shard, and waits until the step `split` is in the log of its leader. */
  beginSplit(shard = "main"): void {
    // A new shard must first delete the logs of the old one.
    this.cluster.ask(`${shard}/1`, { kind: "read-index" });
    this.cluster.until(() => this.stepAt(`${shard}/1`) === undefined);
    expect(this.cluster.ask(`${shard}/1`, { kind: "split" })).toMatchObject({ kind: "split" });
    this.cluster.until(() => this.stepAt(`${shard}/1`) === "bootstrapping");
  }

  /** Splits a shard, and waits until it has deleted the logs of the new shard. */
  split(shard = "main"): void {
    this.beginSplit(shard);
    this.cluster.until(() => this.stepAt(`${shard}/1`) === undefined);
  }

  stepAt(node: string) {
    return this.cluster.node(node).status()?.split?.step;
  }

  /** Nodes 1 and 2 of a shard are lost for good, and node 3 notices that. */
  loseMajority(shard = "main"): void {
    this.down.add(`${shard}/1`).add(`${shard}/2`);
    this.cluster.ask(`${shard}/3`, { kind: "read-index" });
    this.cluster.pass(3_000);
  }

  /** Asks a node behind the Worker's back. */
  query(node: string, query: Query): Answer {
    return this.cluster.ask(node, {
      kind: "query",
      query,
      consistency: "linearizable",
      minIndex: toIndex(0),
    });
  }

  #reach({ shard, id }: NodeAddress) {
    if (this.down.has(`${shard}/${id}`)) throw new TransportError("down");
    return this.cluster.node(`${shard}/${id}`);
  }

  #happen(when: Event["when"], request: Request, shard: string): unknown {
    const at = this.events.findIndex((event) => event.when === when && event.matches(request, shard));
    return at < 0 ? null : this.events.splice(at, 1)[0]?.happen();
  }
}

/** The names with a prefix whose slots are in one quarter of all slots, from 0. */
export const namesIn = (quarter: number, prefix = "log-"): readonly string[] =>
  Array.from({ length: 60 }, (_, at) => prefix + at).filter((name) => slotOf(name) >> 14 === quarter);

export const isCommand =
  (kind: string) =>
  (request: Request): boolean =>
    request.kind === "command" && request.command.kind === kind;

export const isQuery =
  (kind: string) =>
  (request: Request): boolean =>
    request.kind === "query" && request.query.kind === kind;
