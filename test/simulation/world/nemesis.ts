/**
 * Injects faults at the random intervals that the plan sets. For faults that are timed to a step of the
 * protocol, see `adversary.ts`.
 */

import type { Message } from "../../../src/raft/messages.ts";
import type { NodeId } from "../../../src/raft/types.ts";
import type { Machine } from "./machine.ts";
import type { Network } from "./network.ts";
import { interfere } from "./non-member.ts";
import { sicken, sicknessesAt } from "./sickness.ts";
import type { World } from "./world.ts";

/** Breaks things at random moments. */
export class Nemesis {
  readonly #world: World;
  readonly #machines: readonly Machine[];
  readonly #network: Network;
  /**
   * The node that last stayed in its term with an old instance of another node; that term; and until when, in
   * milliseconds.
   */
  #split = { partner: 0, term: 0, until: Number.NEGATIVE_INFINITY };

  constructor(world: World, machines: readonly Machine[], network: Network) {
    this.#world = world;
    this.#machines = machines;
    this.#network = network;
  }

  /** Starting a fault draws a random number, so another order would give all known seeds another meaning. */
  start(): void {
    const { random, plan } = this.#world;
    const { nemesis, disk, clock } = plan;
    this.#every(nemesis.crashEveryMs, "crash", () => this.crash(this.#anyone()));
    this.#every(nemesis.crashAllEveryMs, "crash of all", () => {
      for (const machine of this.#machines) this.crash(machine);
    });
    this.#every(nemesis.evictEveryMs, "eviction", () => this.#anyone().crash(0, Number.POSITIVE_INFINITY));
    this.#every(nemesis.supersedeEveryMs, "overlap of two instances", () =>
      this.#anyone().supersede(random.float() * nemesis.overlapMsMax),
    );
    this.#every(disk.fullEveryMs, "disk full", () =>
      this.#anyone().faults.fill(random.float() * disk.fullMsMax),
    );
    this.#every(clock.jumpEveryMs, "clock jump", () =>
      this.#anyone().clock.jump((2 * random.float() - 1) * clock.jumpMsMax),
    );
    this.#every(nemesis.sickEveryMs, "sick node", () => this.#sicken());
    this.#every(nemesis.nonMemberEveryMs, "a non-member's message", () => interfere(this.#anyone(), random));
    const isAlone = this.#machines.length === 1 && this.#world.plan.clients.changers === 0;
    if (isAlone) return;
    this.#every(nemesis.partitionEveryMs, "partition", () => this.#partition());
    this.#every(nemesis.bridgeEveryMs, "bridge between two halves", () => this.#partition(this.#anyone().id));
    this.#every(nemesis.oneWayEveryMs, "one-way cut", () => this.#cutOneWay());
    this.#every(nemesis.isolateLeaderEveryMs, "leader cut off", () => this.#isolateLeader());
    this.#every(nemesis.splitInstancesEveryMs, "old instance that still reads", () => this.#splitInstances());
    // In a ring of three, all are neighbours.
    if (this.#machines.length > 3) this.#every(nemesis.ringEveryMs, "ring of majorities", () => this.#ring());
  }

  /** Loses the writes that are not durable, or keeps a random part of them. */
  crash(machine: Machine): void {
    const { random, plan } = this.#world;
    const kept = random.chance(0.5) ? 0 : random.below(4);
    machine.crash(random.float() * plan.nemesis.downMsMax, kept);
  }

  /** Cuts a node off: fully, or only its sending or its hearing, perhaps with one follower left. */
  isolate(machine: Machine): void {
    const { random } = this.#world;
    const way = random.pick(["both", "both", "out", "in"] as const);
    const friend = random.chance(0.4) ? this.#anyone().id : machine.id;
    const others = this.#machines.filter(({ id }) => id !== machine.id && id !== friend);
    if (way !== "in") this.#cutFor(others.map(({ id }) => [machine.id, id]));
    if (way !== "out") this.#cutFor(others.map(({ id }) => [id, machine.id]));
  }

  #every(everyMs: number, fault: string, strike: () => void): void {
    this.#world.repeat(everyMs, () => {
      this.#world.coverage.count(`fault: ${fault}`);
      this.#world.say(() => `fault: ${fault}`);
      strike();
    });
  }

  #anyone(): Machine {
    return this.#world.random.pick(this.#machines);
  }

  /** Mostly, the last patient recovers when the next falls sick. */
  #sicken(): void {
    const { random, plan } = this.#world;
    const sicknesses = Object.values(sicknessesAt(plan.options.electionTimeoutMs));
    for (const machine of this.#machines) if (random.chance(0.7)) machine.symptoms = null;
    sicken(this.#world, this.#anyone(), { ...random.pick(sicknesses), ...random.pick(sicknesses) });
  }

  /**
   * The leader and a follower stay in their term, one of them as an old instance. Its new instance can elect
   * a leader with the rest. Reads are safe from one such instance at a time, in a cluster of more than one
   * voter (decision 21).
   */
  #splitInstances(): void {
    const { random, plan, scheduler } = this.#world;
    const [leader, follower] = [this.#machines.find(({ leads }) => leads), this.#anyone()];
    const mayStillRead = scheduler.now < this.#split.until + plan.clients.timeoutMsMax;
    if (leader === undefined || leader === follower || mayStillRead) return;
    const { voters = [], outgoing = [] } = leader.status?.configuration ?? {};
    if (voters.length === 1 || outgoing.length === 1) return;
    const [twice, partner] = random.chance(0.7) ? [leader, follower] : [follower, leader];
    const overlapMs = 8 * plan.options.electionTimeoutMs;
    this.#split = {
      partner: partner.id,
      term: leader.status?.currentTerm ?? 0,
      until: scheduler.now + overlapMs,
    };
    twice.supersede(overlapMs, true);
    this.#cutFor(this.#links().filter((link) => link.includes(partner.id) && !link.includes(twice.id)));
  }

  /**
   * For how long a message is held back, in milliseconds: the partner of an old instance hears nothing of
   * later terms, and that instance reaches only it.
   */
  delayOf(sender: Machine, { from, to, term }: Message): number {
    const { partner, term: oldTerm, until } = this.#split;
    const isHeld = sender.isStale ? to !== partner : (from === partner || to === partner) && term > oldTerm;
    return isHeld && !this.#world.healed ? Math.max(0, until - this.#world.scheduler.now) : 0;
  }

  /** Two halves, and maybe a node that reaches both. */
  #partition(bridge?: NodeId): void {
    const { random } = this.#world;
    const side = new Map(this.#machines.map(({ id }) => [id, random.chance(0.5)]));
    const isBetween = ([from, to]: readonly [NodeId, NodeId]): boolean =>
      from !== bridge && to !== bridge && side.get(from) !== side.get(to);
    this.#cutFor(this.#links().filter(isBetween));
  }

  /** Each node reaches only its neighbours in a ring: a majority, which is another one for each node. */
  #ring(): void {
    const { length } = this.#machines;
    const areApart = ([from, to]: readonly [NodeId, NodeId]): boolean =>
      ![1, length - 1].includes(Math.abs(from - to));
    this.#cutFor(this.#links().filter(areApart));
  }

  #cutOneWay(): void {
    const links = this.#links();
    const { random } = this.#world;
    if (links.length === 0) return;
    this.#cutFor(Array.from({ length: random.between(1, 3) }, () => random.pick(links)));
  }

  #isolateLeader(): void {
    const leaders = this.#machines.filter((machine) => machine.leads);
    const leader = leaders[0];
    if (leader !== undefined) this.isolate(leader);
  }

  #links(): (readonly [NodeId, NodeId])[] {
    const ids = this.#machines.map(({ id }) => id);
    return ids.flatMap((from) => ids.filter((to) => to !== from).map((to) => [from, to] as const));
  }

  #cutFor(links: readonly (readonly [NodeId, NodeId])[]): void {
    const { random, plan, scheduler } = this.#world;
    for (const [from, to] of links) this.#network.cut(from, to);
    scheduler.after(random.float() * plan.nemesis.healAfterMsMax, () => {
      if (this.#world.healed) return;
      for (const [from, to] of links) this.#network.join(from, to);
    });
  }
}
