import { Timberline } from "../../../src/client/timberline.ts";
import { shardIdOf } from "../../../src/log/slot.ts";
import type { Request } from "../../../src/protocol/transport/requests.ts";
import { isJoint, membersOf } from "../../../src/raft/configuration.ts";
import type { NodeId } from "../../../src/raft/types.ts";
import { asProblem } from "../workloads/log/checker.ts";
import type { Cluster } from "./cluster.ts";
import { Edge } from "./edge.ts";
import type { Machine } from "./machine.ts";
import type { ClusterWorld } from "./world.ts";

/**
 * The operator plans no split beyond this many shards, so that each shard still gets a good part of the
 * events.
 */
const shardsMax = 5;

/** Splits shards, cancels splits, moves leaders and changes members. */
export class Operator {
  readonly edge: Edge;
  readonly #client: Timberline;
  readonly #world: ClusterWorld;
  readonly #cluster: Cluster;
  /**
   * The shards in which the storage of a node may be lost or damaged, and those that may have too few voters
   * for that.
   */
  readonly #decayed = new Set<string>();
  readonly #shrunk = new Set<string>();

  constructor(cluster: Cluster) {
    this.#world = cluster.world;
    this.#cluster = cluster;
    this.edge = new Edge(cluster);
    this.#client = new Timberline({ ...this.edge.clientOptions, retryForMs: 0 });
  }

  transfer(leader: Machine, to: NodeId): void {
    this.#ask(leader, { kind: "transfer", to });
  }

  split(leader: Machine): void {
    if (this.#cluster.oracle.ledgers.length < shardsMax) this.#ask(leader, { kind: "split" });
  }

  cancel(leader: Machine, at: number): void {
    this.#ask(leader, { kind: "split", cancel: at });
  }

  leadersOf(shard: string): readonly Machine[] {
    return this.#cluster.leaders.filter((one) => one.shard === shard);
  }

  /**
   * Whether a member may lose its storage or have a row damaged: its shard has at least three voters, and has
   * replaced all earlier such members. From then on the operator does not shrink the shard.
   */
  allowDecay({ shard, id, status }: Machine): boolean {
    if (status === null || status.identity.regions.length < 3 || this.#shrunk.has(shard)) return false;
    const members = membersOf(this.#cluster.ledgerOf(shard)?.configuration ?? status.configuration);
    if (!members.includes(id) || members.some((one) => this.#cluster.machine(shard, one).hasDecayed))
      return false;
    this.#decayed.add(shard);
    return true;
  }

  /** Replaces a voter, or only adds or removes one. No shard shrinks to one voter. */
  replace(leader: Machine, old: NodeId): void {
    if (leader.status === null) return;
    const random = this.#world.randomFor("operator");
    const { configuration, configurationIndex, commitIndex } = leader.status;
    if (configurationIndex > commitIndex || isJoint(configuration) || configuration.learners.length > 0)
      return;
    const { length } = configuration.voters;
    const adds = length <= 2 || this.#decayed.has(leader.shard) || !random.chance(0.2);
    const remove = length < 3 || (length === 3 && adds && random.chance(0.1)) ? [] : [old];
    const add = adds ? [{ region: "weur" } as const] : [];
    if (!adds) this.#shrunk.add(leader.shard);
    const change = { add, remove, expectedIndex: configurationIndex };
    const changed = this.#client.cluster().changeMembers(change, { shard: shardIdOf(leader.shard) });
    this.#world.spawn(changed.catch(asProblem));
  }

  #ask(machine: Machine, request: Request): void {
    const world = this.#world;
    machine.request(request, 4 * world.timeoutMs, true, (answer) => {
      const reason = "reason" in answer ? `, ${answer.reason}` : "";
      world.say(() => `operator → ${machine.name} ${JSON.stringify(request)}: ${answer.kind}${reason}`);
      if (request.kind === "split") world.coverage.count(`operator: ${answer.kind}${reason}`);
    });
  }
}
