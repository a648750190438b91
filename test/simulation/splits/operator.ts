import type { Request } from "../../../src/protocol/transport/requests.ts";
import type { Status } from "../../../src/protocol/transport/status.ts";
import {
  bootstrapIdentity,
  type Identity,
  isJoint,
  isMember,
  isSameIdentity,
  membersOf,
  votersOf,
} from "../../../src/raft/configuration.ts";
import type { NodeId } from "../../../src/raft/types.ts";
import { inIdentity } from "../../../src/routing/shard.ts";
import type { Ledger } from "./ledger.ts";
import type { Machine } from "./machine.ts";
import type { Network } from "./network.ts";
import type { SplitWorld } from "./world.ts";

/**
 * The operator plans no split beyond this many shards, so that each shard still gets a good part of the
 * events.
 */
const shardsMax = 5;

type Indexed = Pick<Identity, "configuration" | "configurationIndex">;

/** Splits shards, cancels splits, moves leaders and changes members. */
export class Operator {
  readonly #world: SplitWorld;
  readonly #network: Network;
  /**
   * The shards in which the storage of a node may be lost or damaged, and those that may have too few voters
   * for that.
   */
  readonly #decayed = new Set<string>();
  readonly #shrunk = new Set<string>();

  constructor(world: SplitWorld, network: Network) {
    this.#world = world;
    this.#network = network;
  }

  start(): void {
    const world = this.#world;
    const { plan, random } = world;
    const atLeader = (everyMs: number, act: (leader: Machine) => void): void =>
      world.repeat(everyMs, () => {
        const leaders = this.#leaders;
        if (leaders.length > 0) act(random.pick(leaders));
      });
    atLeader(plan.splitEveryMs, (leader) => this.split(leader));
    atLeader(plan.transferEveryMs, (leader) => this.transfer(leader, this.#voter(leader)));
    atLeader(plan.changeEveryMs, (leader) => this.replace(leader, this.#voter(leader)));
  }

  transfer(leader: Machine, to: NodeId): void {
    this.#ask(leader, { kind: "transfer", to });
  }

  split(leader: Machine): void {
    if (this.#network.oracle.ledgers.length < shardsMax) this.#ask(leader, { kind: "split" });
  }

  cancel(leader: Machine, at: number): void {
    this.#ask(leader, { kind: "split", cancel: at });
  }

  leadersOf(shard: string): readonly Machine[] {
    return this.#leaders.filter((one) => one.shard === shard);
  }

  get #leaders(): readonly Machine[] {
    return this.#network.machines.filter((one) => one.status?.role === "leader");
  }

  /**
   * Whether a member may lose its storage or have a row damaged: its shard has at least three voters, and has
   * replaced all earlier such members. From then on the operator does not shrink the shard.
   */
  allowDecay({ shard, id, status }: Machine): boolean {
    if (status === null || status.identity.regions.length < 3 || this.#shrunk.has(shard)) return false;
    const members = membersOf(this.#ledgerOf(shard)?.configuration ?? status.configuration);
    if (!members.includes(id) || members.some((one) => this.#network.machine(shard, one).hasDecayed))
      return false;
    this.#decayed.add(shard);
    return true;
  }

  /** Does what `leaveRedirectors` does: it sets up each first node that is no member and has no storage. */
  #leaveRedirectors(shard: string, regions: readonly string[], indexed: Indexed): void {
    for (const redirector of regions.map((_, index) => this.#network.machine(shard, index + 1))) {
      if (isMember(indexed.configuration, redirector.id) || redirector.status !== null) continue;
      this.#world.coverage.count("reached: a redirector was left");
      redirector.hire(this.#identity(shard, redirector.id, regions, indexed));
    }
  }

  #identity(shard: string, id: NodeId, regions: readonly string[], indexed: Indexed): Identity {
    const { configuration, configurationIndex } = indexed;
    const first = { ...bootstrapIdentity(shard, id, regions), ...inIdentity(this.#world.plan.shards) };
    return { ...first, region: regions[id - 1] ?? "weur", configuration, configurationIndex };
  }

  #ledgerOf(shard: string): Ledger | undefined {
    return this.#network.oracle.ledgers.find((one) => one.shard === shard);
  }

  /** Replaces a voter, or only adds or removes one. No shard shrinks to one voter. */
  replace(leader: Machine, old: NodeId): void {
    if (leader.status === null) return;
    const { random } = this.#world;
    const { configuration, configurationIndex, commitIndex, identity } = leader.status;
    if (configurationIndex > commitIndex || isJoint(configuration) || configuration.learners.length > 0)
      return;
    const { length } = configuration.voters;
    const adds = length <= 2 || this.#decayed.has(leader.shard) || !random.chance(0.2);
    const remove = length < 3 || (length === 3 && adds && random.chance(0.1)) ? [] : [old];
    const add = adds ? [{ id: this.#hire(leader.status), region: "weur" }] : [];
    if (!adds) this.#shrunk.add(leader.shard);
    this.#leaveRedirectors(leader.shard, identity.regions, leader.status);
    this.#ask(leader, { kind: "members", change: { add, remove, expectedIndex: configurationIndex } });
  }

  /**
   * Sets up a node to add, and returns its number. With turnover it is the first one from `nextId` on that
   * has no other identity, as in `setUpEach`. In other runs no node has had the number.
   */
  #hire(status: Status): NodeId {
    const { shard, regions } = status.identity;
    const peers = this.#network.machines.filter((one) => one.shard === shard);
    const isTaken = ({ id, status: own }: Machine): boolean =>
      own !== null && !isSameIdentity(own.identity, this.#identity(shard, id, regions, status));
    let id = status.configuration.nextId;
    if (!this.#world.plan.hasTurnover) id = Math.max(id, ...peers.map((peer) => peer.id + 1));
    while (isTaken(this.#network.machine(shard, id))) id += 1;
    const machine = this.#network.machine(shard, id);
    machine.revive();
    machine.hire(this.#identity(shard, id, regions, status));
    return id;
  }

  #voter({ status }: Machine): NodeId {
    return this.#world.random.pick(status === null ? [1] : votersOf(status.configuration));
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
