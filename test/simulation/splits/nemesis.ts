import { shardNameAt } from "../../../src/log/slot.ts";
import { BaseNemesis } from "../world/base-nemesis.ts";
import type { Machine } from "./machine.ts";
import type { Barrier, Network } from "./network.ts";
import type { Operator } from "./operator.ts";
import type { SplitWorld } from "./world.ts";

/** Random faults are this many times rarer than with one shard. Otherwise few splits would get far. */
const calm = 2;

/** Causes faults in all shards: at random times, and at the worst moments of a split. */
export class Nemesis extends BaseNemesis<Machine> {
  readonly #world: SplitWorld;
  readonly #network: Network;
  readonly #operator: Operator;

  constructor(world: SplitWorld, network: Network, operator: Operator) {
    super(world, () => network.machines);
    this.#world = world;
    this.#network = network;
    this.#operator = operator;
  }

  start(): void {
    const world = this.#world;
    const { random, plan } = world;
    const { nemesis } = plan;
    this.startCrashes();
    this.startEvictions();
    this.startCrashesOfAll();
    this.startPartitions(0.35);
    this.every(nemesis.isolateLeaderEveryMs, "node cut off", () => this.#cutOff([this.anyone()]));
    this.every(nemesis.oneWayEveryMs, "one-way cut", () => {
      const deaf = this.anyone();
      this.cut((_, to) => to === deaf);
    });
    this.every(nemesis.ringEveryMs, "a region hangs", () => {
      this.#network.hang = {
        region: random.pick(plan.regions),
        way: random.pick(["in", "out", "both"] as const),
      };
      world.scheduler.after(random.float() * 6 * world.timeoutMs, () => {
        this.#network.hang = null;
      });
    });
    this.every(nemesis.bridgeEveryMs, "shards cut apart", () =>
      this.cut((from, to) => from.shard !== to.shard),
    );
    this.every(2 * world.timeoutMs, "logs compacted", () => {
      for (const machine of this.#network.machines)
        if (machine.status?.asleep === false && random.chance(0.5)) machine.compact();
    });
    this.startClockJumps();
    this.startSickness();
    if (plan.decay !== null) {
      this.startFullDisks();
      this.startOverlaps(world.timeoutMs);
      world.repeat((plan.decay === "wipe" ? 10 : 4) * world.timeoutMs, () => this.#decay(this.anyone()));
    }
    this.#network.onStep = (leader) => {
      if (!world.healed && plan.hasStragglers) this.#leaveBehind(leader);
      if (!world.healed && random.chance(plan.ambush)) this.#ambush(leader);
    };
  }

  /** The same node under each leader, so that the others stay a majority. */
  #leaveBehind({ shard, status }: Machine): void {
    if (status?.split?.step !== "bootstrapping" || status.split.regions.length < 3) return;
    const { at } = status.split;
    const ledger = this.#network.oracle.ledgers.find((one) => one.shard === shard);
    const late = this.#network.machine(shardNameAt("main", at), 1 + ((ledger?.openPlan ?? 0) % 3));
    this.#network.barriers.add((from, to) => (from === late || to === late) && !ledger?.step(at, "released"));
  }

  /** A leader has just written a step, or has learned of one. */
  #ambush(leader: Machine): void {
    const world = this.#world;
    const { random, timeoutMs } = world;
    const { at = 0, regions = [], step } = leader.status?.split ?? {};
    const heirs = regions.map((_, index) => this.#network.machine(shardNameAt("main", at), index + 1));
    const peers = this.#network.machines.filter((one) => one.shard === leader.shard && one !== leader);
    const soon = (timeouts: number, act: () => void) =>
      world.scheduler.after(random.float() * timeouts * timeoutMs, act);
    if (world.plan.decay !== null && random.chance(0.5))
      soon(random.pick([0.3, 3]), () => this.#decay(random.pick(heirs)));
    const deeds: Readonly<Record<string, () => void>> = {
      "leader crashed": () => soon(0.2, () => this.crash(leader)),
      "leader cut off from its shard": () => {
        this.cut((from, to) => from.shard === to.shard && (from === leader || to === leader));
        // Early alarms make the new nodes pull from one member after the other, while the step is not
        // committed.
        for (const heir of [...heirs, ...heirs, ...heirs]) soon(1, () => heir.step((node) => node.alarm()));
      },
      "follower left behind": () => this.#cutOff(peers.length === 0 ? [] : [random.pick(peers)], 8),
      "new node crashed": () => soon(1, () => this.crash(random.pick(heirs))),
      "new nodes cut off": () =>
        this.#cutOff(
          heirs.filter(() => random.chance(0.6)),
          12,
        ),
      "new node replaced": () => {
        const late = random.pick(heirs);
        this.#cutOff([late], 25);
        for (const heir of heirs)
          soon(
            12,
            () => heir.status?.role === "leader" && !world.healed && this.#operator.replace(heir, late.id),
          );
      },
      "split cancelled": () => soon(1, () => this.#operator.cancel(leader, at)),
    };
    const [fault, strike] = random.pick(Object.entries(deeds));
    world.coverage.count(`fault: at a step, ${fault}`);
    world.say(() => `${fault}, while ${leader.name} is ${step}`);
    strike();
  }

  #decay(machine: Machine): void {
    const world = this.#world;
    const isWipe = world.plan.decay === "wipe" || (world.plan.decay === "both" && world.random.chance(0.5));
    const fault = isWipe ? `storage lost, ${machine.status?.phase}` : "row damaged";
    if (!this.#operator.allowDecay(machine) || !world.strikes(1, fault)) return;
    if (isWipe) machine.wipe();
    else machine.damage();
    if (!isWipe && world.random.chance(0.3)) machine.crash(0);
  }

  protected every(everyMs: number, fault: string, strike: () => void): void {
    this.#world.repeat(calm * everyMs, () => this.#world.strikes(1, fault) && strike());
  }

  protected crash(machine: Machine): void {
    const { random, plan, healed } = this.#world;
    if (!healed) machine.crash(random.float() * plan.nemesis.downMsMax);
  }

  #cutOff(machines: readonly Machine[], timeouts?: number): void {
    this.#world.say(() => `cut off: ${machines.map(({ name }) => name)}`);
    this.cut((from, to) => machines.includes(from) || machines.includes(to), timeouts);
  }

  protected cut(barrier: Barrier, timeouts = 6): void {
    const { random, scheduler, timeoutMs } = this.#world;
    this.#network.barriers.add(barrier);
    scheduler.after((0.2 + random.float()) * timeouts * timeoutMs, () =>
      this.#network.barriers.delete(barrier),
    );
  }
}
