import { shardNameAt } from "../../../src/log/slot.ts";
import { votersOf } from "../../../src/raft/configuration.ts";
import type { NodeId } from "../../../src/raft/types.ts";
import type { SimulatedObject } from "../platform/durable-object.ts";
import type { Place } from "../platform/io-context.ts";
import type { CutMode } from "../platform/network.ts";
import type { Random } from "../world/random.ts";
import type { Barrier, Cluster } from "./cluster.ts";
import { type Fault, type FaultName, faults } from "./faults.ts";
import type { Machine } from "./machine.ts";
import type { Operator } from "./operator.ts";

export function startFaults(cluster: Cluster, operator: Operator): void {
  const { world, machines, moments } = cluster;
  world.healed = false;
  if (world.plan.clock.drift > 0) world.coverage.count("fault: clock drift");
  for (const [name, fault] of Object.entries(faults) as [FaultName, Fault][]) {
    if (!("strike" in fault)) continue;
    const nemesis = new Nemesis(cluster, operator, world.randomFor(name));
    if ("at" in fault) moments.on(fault.at, (node) => world.strikes(name) && fault.strike(nemesis, node));
    else world.every(name, (random) => fault.strike?.(nemesis, random.pick(machines)));
  }
}

/** What one row of `faults.ts` works with. Times are upper bounds, in seconds. */
export class Nemesis {
  readonly cluster: Cluster;
  readonly operator: Operator;
  /** That fault's own random numbers. */
  readonly random: Random;

  constructor(cluster: Cluster, operator: Operator, random: Random) {
    this.cluster = cluster;
    this.operator = operator;
    this.random = random;
  }

  /** A random one of those in memory. */
  get runner(): SimulatedObject | undefined {
    return this.random.pick([...this.cluster.runners.values()].filter(({ isInMemory }) => isInMemory));
  }

  peersOf(node: Machine): readonly Machine[] {
    return this.cluster.machines.filter((one) => one.shard === node.shard && one !== node);
  }

  /** The nodes of the shard that a leader is splitting off. */
  heirsOf({ status }: Machine): readonly Machine[] {
    const { at = 0, regions = [] } = status?.split ?? {};
    return regions.map((region, index) => this.cluster.machine(shardNameAt("main", at), index + 1, region));
  }

  /** Acts on a random leader and one of its voters. Returns false if nobody leads. */
  atLeader(act: (leader: Machine, voter: NodeId) => unknown): unknown {
    const leader: Machine | undefined = this.random.pick(this.cluster.leaders);
    return leader?.status ? act(leader, this.random.pick(votersOf(leader.status.configuration))) : false;
  }

  /** How long a fault lasts, at the seed's pace. */
  drawMs(seconds: number): number {
    return (0.15 + 0.85 * this.random.float()) * seconds * 1_000 * this.cluster.world.stretch;
  }

  drawMode(): CutMode {
    return this.random.pick(["drop", "fail", "hang", "hang", "hang"] as const);
  }

  soon(seconds: number, strike: () => void): void {
    const { world } = this.cluster;
    world.after(this.random.float() * seconds * 1_000, () => world.healed || strike());
  }

  endWithin(seconds: number, end: () => void): void {
    const { world } = this.cluster;
    world.after(this.drawMs(seconds), () => world.healed || end());
  }

  crash(node: Machine): void {
    node.crash(this.drawMs(this.random.pick([0.2, 4, 10])));
  }

  pauseClients(seconds: number): void {
    const { world } = this.cluster;
    world.quietUntil = world.scheduler.now + this.drawMs(seconds);
  }

  cut(barrier: Barrier, seconds = 14): void {
    this.endWithin(seconds, this.cluster.cut(barrier, this.drawMode()));
  }

  cutOff(nodes: readonly Machine[], seconds?: number): void {
    this.cut((from, to) => nodes.includes(from) || nodes.includes(to), seconds);
  }

  /** It still reaches the other shards. */
  cutFromPeers(node: Machine, seconds: number): void {
    this.cut((from, to) => from.shard === to.shard && (from === node || to === node), seconds);
  }

  /**
   * The leader and a follower stay in their term, one of them as an old instance that still reads. Its new
   * instance can elect a leader with the rest. Reads are safe from one such instance at a time, in a shard of
   * more than one voter (decision 21).
   */
  splitInstances(leader: Machine): boolean {
    const peers = this.peersOf(leader);
    const { voters = [], outgoing = [] } = leader.status?.configuration ?? {};
    const follower = this.random.pick(peers.filter(({ id, isStarted }) => isStarted && voters.includes(id)));
    if (!follower || outgoing.length === 1 || [leader, ...peers].some(({ old }) => old)) return false;
    const [twice, partner] = this.random.chance(0.7) ? [leader, follower] : [follower, leader];
    if (!twice.supersede(this.drawMs(16), true)) return false;
    const { old } = twice;
    const places: readonly Place[] = [leader, ...peers];
    for (const node of this.peersOf(twice))
      node.isHiddenFrom = (caller) => {
        const isOnOldSide = caller === old?.instance || caller.place === partner;
        return twice.old === old && places.includes(caller.place) && isOnOldSide !== (node === partner);
      };
    return true;
  }

  wipe(node: Machine): unknown {
    return this.operator.allowDecay(node) && node.wipe();
  }

  damage(node: Machine): boolean {
    const isDamaged = this.operator.allowDecay(node) && node.damage(this.random);
    if (isDamaged && this.random.chance(0.3)) node.crash(0);
    return isDamaged;
  }
}
