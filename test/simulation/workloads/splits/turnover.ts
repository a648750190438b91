import { isMember, votersOf } from "../../../../src/raft/configuration.ts";
import type { NodeId } from "../../../../src/raft/types.ts";
import type { Barrier, Cluster } from "../../cluster/cluster.ts";
import type { Ledger } from "../../cluster/ledger.ts";
import type { Machine } from "../../cluster/machine.ts";
import type { Operator } from "../../cluster/operator.ts";
import type { ClusterWorld } from "../../cluster/world.ts";

/** Replaces members while one of them is away, and lets former members lose their storage. */
export class Turnover {
  readonly #world: ClusterWorld;
  readonly #cluster: Cluster;
  readonly #operator: Operator;

  constructor(world: ClusterWorld, cluster: Cluster, operator: Operator) {
    this.#world = world;
    this.#cluster = cluster;
    this.#operator = operator;
  }

  start(): void {
    const world = this.#world;
    world.repeat(2 * world.timeoutMs, () => this.#wipeFormer());
    world.spawn(this.#run());
  }

  async #run(): Promise<void> {
    const world = this.#world;
    for (await this.#pause(6); !world.healed; await this.#pause(6)) {
      const ledger = world.random.pick(this.#cluster.oracle.ledgers);
      if (ledger.configuration.voters.length >= 3) await this.#leaveBehind(ledger);
      else
        for (const leader of this.#operator.leadersOf(ledger.shard))
          this.#operator.replace(leader, leader.id);
    }
  }

  /** A voter misses some changes. Then it is replaced. At its return it reaches the former members first. */
  async #leaveBehind(ledger: Ledger): Promise<void> {
    const { random } = this.#world;
    const { shard } = ledger;
    const away = this.#cluster.machine(shard, random.pick(ledger.configuration.voters));
    let isBack = false;
    const isFar = (one: Machine): boolean => !isBack || isMember(ledger.configuration, one.id);
    const barrier: Barrier = (from, to) => (from === away && isFar(to)) || (to === away && isFar(from));
    this.#world.coverage.count("fault: a voter is away while members change");
    this.#world.say(() => `${away.name} is away`);
    const rejoin = this.#cluster.cut(barrier);
    for (let left = random.pick([1, 1, 2]); left > 0; left -= 1) {
      const others = ledger.configuration.voters.filter((id) => id !== away.id);
      if (others.length > 0) await this.#replace(ledger, random.pick(others));
    }
    await this.#replace(ledger, away.id);
    isBack = true;
    await this.#pause(8);
    rejoin();
  }

  async #replace(ledger: Ledger, id: NodeId): Promise<void> {
    for (let tries = 0; tries < 12 && !this.#world.healed && isMember(ledger.configuration, id); tries += 1) {
      for (const leader of this.#operator.leadersOf(ledger.shard)) this.#operator.replace(leader, id);
      await this.#pause(1);
    }
    this.#wipeFormer();
  }

  /**
   * Strikes nodes that were removed, and tombstones. Their objects can be called again afterwards. A shard is
   * spared while a new node pulls from it: if all its sources are gone, such a node never hears of a
   * cancellation.
   */
  #wipeFormer(): void {
    const { machines, oracle } = this.#cluster;
    const pullers = machines.filter((one) => !one.isStarted && !one.isDead);
    for (const ledger of oracle.ledgers) {
      const { shard, configuration } = ledger;
      if (pullers.some(({ status }) => status?.identity.origin?.shard === shard)) continue;
      for (const machine of machines.filter((one) => one.shard === shard && one.isStarted)) {
        const { id } = machine;
        const isFormer = !isMember(configuration, id) && id < configuration.nextId;
        if (!isFormer || !this.#isFoundWithout(machine, ledger)) continue;
        if (this.#world.strikes("storage lost, former member")) machine.wipe();
      }
    }
  }

  /**
   * Whether a new Worker gets from the first nodes to the leader. Nothing helps a shard whose last pointer is
   * gone.
   */
  #isFoundWithout(gone: Machine, { shard, regions, configuration, configurationIndex }: Ledger): boolean {
    const known = new Set(regions.map((_, index) => index + 1));
    for (const id of known) {
      const one = this.#cluster.machine(shard, id);
      if (one === gone || one.status?.phase !== "started") continue;
      for (const member of votersOf(one.status.configuration)) known.add(member);
      // A leader that is away may have missed the last changes.
      const leads = one.status.role === "leader" && one.status.configurationIndex >= configurationIndex;
      if (leads && configuration.voters.includes(id)) return true;
    }
    return false;
  }

  #pause(timeoutsMax: number): Promise<void> {
    const { random, timeoutMs } = this.#world;
    return this.#world.sleep((0.2 + 0.8 * random.float()) * timeoutsMax * timeoutMs);
  }
}
