import { groupNameAt } from "../../../src/log/slot.ts";
import type { Machine } from "./machine.ts";
import type { Barrier, Network } from "./network.ts";
import type { Operator } from "./operator.ts";
import type { SplitWorld } from "./world.ts";

/** The most disasters of one run. */
const disastersMax = 3;

/** The split that a disaster strikes. `heirs` are the first nodes of the new group. */
interface Scene {
  readonly old: string;
  readonly at: number;
  readonly young: string;
  readonly heirs: readonly Machine[];
}

/**
 * Strikes one split with several heavy faults in a row: forced recoveries of both groups, losses of storage, and an operator who gives
 * the new group up. Meanwhile some nodes are silent, so that each side must decide without them.
 */
export class Disaster {
  readonly #world: SplitWorld;
  readonly #network: Network;
  readonly #operator: Operator;
  #count = 0;
  /** The nodes that no other node reaches, and a group that no other group reaches. */
  #silent: readonly Machine[] = [];
  #apart: string | null = null;
  isUnderWay = false;

  constructor(world: SplitWorld, network: Network, operator: Operator) {
    this.#world = world;
    this.#network = network;
    this.#operator = operator;
  }

  /** A leader has just written a step, and has not sent it yet. Returns whether a disaster is under way now. */
  strike(leader: Machine): boolean {
    const { plan, random, healed } = this.#world;
    const { at = 0, regions = [], step } = leader.status?.split ?? {};
    if (!plan.hasDisasters || healed || this.isUnderWay || this.#count === disastersMax)
      return this.isUnderWay;
    const young = groupNameAt("main", at);
    if (young === leader.group || leader.isLost || !random.chance(step === "founding" ? 0.8 : 0.2))
      return false;
    const heirs = regions.map((_, place) => this.#network.machine(young, place + 1));
    const scene = { old: leader.group, at, young, heirs };
    this.#count += 1;
    const stories = {
      "a cancelled plan is lost": () => this.#losePlan(scene),
      "one new node goes on alone": () => this.#leaveAlone(scene),
      "one new node keeps its storage": () => this.#wipeMost(scene),
      "both groups lose nodes": () => this.#loseBoth(scene),
    };
    const later = random.chance(0.35)
      ? random.pick(["one new node goes on alone", "one new node keeps its storage"] as const)
      : "both groups lose nodes";
    const story = step === "copying" ? "a cancelled plan is lost" : later;
    this.#world.marks.count(`fault: disaster, ${story}`);
    this.#world.spawn(this.#during(stories[story]));
    return true;
  }

  async #during(story: () => Promise<void>): Promise<void> {
    const barrier: Barrier = (from, to) =>
      this.#silent.includes(from) ||
      this.#silent.includes(to) ||
      (from.group === this.#apart) !== (to.group === this.#apart);
    this.isUnderWay = true;
    this.#network.barriers.add(barrier);
    await story();
    this.#network.barriers.delete(barrier);
    this.#silence([]);
    this.#apart = null;
    this.isUnderWay = false;
  }

  /** A recovery loses a plan and its cancellation, so that the survivor plans the same slot again. */
  async #losePlan({ old, at, heirs }: Scene): Promise<void> {
    const survivor = this.#follower(old);
    this.#silence([...survivor, ...this.#some(heirs, 0.7)]);
    await this.#pause();
    for (const leader of this.#operator.leadersOf(old)) this.#operator.cancel(leader, at);
    await this.#pause();
    await this.#recover(old, survivor);
    for (const heir of this.#some(heirs, 0.7)) this.#operator.wipeUnlessLast(heir);
    await this.#grow(old);
    for (const leader of this.#operator.leadersOf(old)) this.#operator.split(leader);
  }

  /** Only one new node is born, and it is recovered. When the others come back, it may be silent, or have lost its storage. */
  async #leaveAlone({ old, young, heirs }: Scene): Promise<void> {
    const { random } = this.#world;
    const [first, survivor] = [random.pick(heirs), this.#follower(old)];
    this.#silence([...this.#some(survivor, 0.5), ...heirs.filter((heir) => heir !== first)]);
    await this.#pause();
    this.#apart = young;
    for (const group of random.chance(0.5) ? [old, young] : [young, old])
      await this.#recover(group, survivor);
    if (random.chance(0.5)) {
      await this.#grow(young);
      this.#operator.wipeUnlessLast(first);
    }
    this.#apart = null;
    this.#silence(this.#some([first], 0.5));
    await this.#pause(8);
  }

  /** The new group serves, and then loses all nodes but a silent one. The old group's survivor knows only the plan. */
  async #wipeMost({ old, heirs }: Scene): Promise<void> {
    const [last, survivor] = [this.#world.random.pick(heirs), this.#follower(old)];
    this.#silence(survivor);
    await this.#pause(8);
    this.#silence([...survivor, last]);
    for (const heir of heirs) if (heir !== last) this.#operator.wipeUnlessLast(heir);
    await this.#recover(old, survivor);
  }

  /** Both groups may lose their majority, in either order and more than once. */
  async #loseBoth(scene: Scene): Promise<void> {
    const { random } = this.#world;
    const { old, young, heirs } = scene;
    const survivor = this.#follower(old);
    const late = this.#some(heirs, random.pick([0, 0.5, 0.7]));
    this.#silence([...this.#some(survivor, 0.7), ...late]);
    await this.#pause();
    if (random.chance(0.4)) this.#apart = young;
    const blows = [
      () => this.#recover(old, survivor),
      () => (random.chance(0.5) ? this.#recover(young, []) : this.#grow(young)),
      () => this.#wipe(scene),
    ];
    while (blows.length > 0) {
      await blows.splice(random.below(blows.length), 1)[0]?.();
      if (random.chance(0.2)) this.#silence(this.#some(heirs, 0.5));
    }
    if (random.chance(0.5)) await this.#recoverAgain(random.pick([old, old, young]), scene);
    this.#apart = null;
    // Those that were away come back, and the others leave.
    this.#silence(heirs.filter((heir) => !late.includes(heir) && random.chance(0.7)));
    await this.#pause(8);
  }

  /** The group gets new members, and loses all but one that has missed what the operator did last. */
  async #recoverAgain(group: string, { old, at }: Scene): Promise<void> {
    await this.#grow(group);
    const survivor = this.#follower(group);
    this.#silence([...this.#silent, ...survivor]);
    for (const leader of this.#operator.leadersOf(old))
      if (leader.status?.split?.step === "in-doubt" && this.#world.strikes(0.7, "disaster, given up"))
        this.#operator.giveUp(leader, at);
    await this.#pause();
    await this.#recover(group, survivor);
  }

  async #recover(group: string, [wish]: readonly Machine[]): Promise<void> {
    this.#operator.recover(group, wish);
    while (this.#operator.isRecovering) await this.#pause(1);
    if (wish?.group === group) this.#silence(this.#silent.filter((one) => one !== wish));
    await this.#pause();
  }

  /** Gives a group three voters, or replaces one of them. */
  async #grow(group: string): Promise<void> {
    for (let tries = 0; tries < 6 && (tries === 0 || this.#voters(group).length < 3); tries += 1) {
      for (const leader of this.#operator.leadersOf(group))
        this.#operator.replace(leader, this.#world.random.between(1, 3));
      await this.#pause();
    }
  }

  async #wipe({ heirs }: Scene): Promise<void> {
    const share = this.#world.random.pick([0, 0.4, 0.9]);
    for (const heir of this.#some(heirs, share)) this.#operator.wipeUnlessLast(heir);
    await this.#pause();
  }

  #voters(group: string): readonly Machine[] {
    const ledger = this.#network.oracle.ledgers.find((one) => one.group === group);
    return (ledger?.configuration.voters ?? []).map((id) => this.#network.machine(group, id));
  }

  /** One voter that does not lead, if there is one. */
  #follower(group: string): readonly Machine[] {
    const followers = this.#voters(group).filter(({ status }) => status?.role !== "leader");
    return followers.length === 0 ? [] : [this.#world.random.pick(followers)];
  }

  #some(machines: readonly Machine[], chance: number): readonly Machine[] {
    return machines.filter(() => this.#world.random.chance(chance));
  }

  #silence(machines: readonly Machine[]): void {
    this.#world.say(() => `silent: ${machines.map(({ name }) => name)}`);
    this.#silent = machines;
  }

  #pause(timeoutsMax = 4): Promise<void> {
    const { random, timeoutMs } = this.#world;
    return this.#world.sleep((0.2 + 0.8 * random.float()) * timeoutsMax * timeoutMs);
  }
}
