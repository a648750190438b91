import { groupNameAt } from "../../../src/log/slot.ts";
import {
  bootstrapIdentity,
  type Configuration,
  type Identity,
  isJoint,
  isMember,
  isSameIdentity,
  membersOf,
  votersOf,
} from "../../../src/raft/configuration.ts";
import type { NodeId } from "../../../src/raft/types.ts";
import { inIdentity } from "../../../src/routing/cluster.ts";
import type { Answer, Request } from "../../../src/transport/protocol.ts";
import type { Status } from "../../../src/transport/status.ts";
import type { Ledger } from "./ledger.ts";
import type { Machine } from "./machine.ts";
import type { Network } from "./network.ts";
import type { SplitWorld } from "./world.ts";

/** The operator plans no split beyond this many groups, so that each group still gets a good part of the events. */
const groupsMax = 5;

type Placed = Pick<Identity, "configuration" | "configurationIndex">;

/** Splits groups, cancels splits, moves leaders, changes members and forces recoveries. */
export class Operator {
  readonly #world: SplitWorld;
  readonly #network: Network;
  #hasRecovered = false;
  /** The groups in which a node has lost its storage, and those that may have too few voters for that. */
  readonly #wiped = new Set<string>();
  readonly #shrunk = new Set<string>();
  /** Whether a forced recovery is under way. */
  isRecovering = false;
  /** Called at the end of a forced recovery, before the signs are left. */
  onRecovered: () => void = () => {};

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
    atLeader(40 * world.timeoutMs, (leader) => this.loseMajority(leader.group));
    if (plan.decay === "wipe") this.#tend();
  }

  transfer(leader: Machine, to: NodeId): void {
    this.#ask(leader, { kind: "transfer", to });
  }

  split(leader: Machine): void {
    if (this.#network.oracle.ledgers.length < groupsMax) this.#ask(leader, { kind: "split" });
  }

  /** Without a lost majority or storage, no split is in doubt. Then it must do no harm to accept a loss. */
  cancel(
    leader: Machine,
    at: number,
    acceptsLoss = !this.#world.plan.losesMajority && this.#world.plan.decay !== "wipe",
  ): void {
    this.#ask(leader, { kind: "split", cancel: { at, acceptsLoss } });
  }

  /** Cancels a split in doubt. Only this permits the loss of what the new group has committed. */
  giveUp(leader: Machine, at: number): void {
    this.#network.oracle.abandoned.add(groupNameAt("main", at));
    this.cancel(leader, at, true);
  }

  /** Repairs what the faults have left, once they are over. */
  mend(): void {
    if (this.#world.plan.hasDisasters) this.#tend();
    this.#endDoubts();
  }

  /** Does what the runbook says about a doubt that stays. `known`: the groups in doubt at the last look. */
  #endDoubts(known: readonly string[] = []): void {
    const inDoubt = this.#leaders.flatMap((leader) => {
      const { step, at = 0 } = leader.status?.split ?? {};
      return step === "in-doubt" ? { leader, at, group: groupNameAt("main", at) } : [];
    });
    for (const { leader, at, group } of inDoubt) {
      const isWhole = this.#network.machines.every(
        (one) => one.group !== group || !(one.isDead || one.isLost),
      );
      if (isWhole || !known.includes(group) || this.isRecovering) continue;
      const ledger = this.#ledgerOf(group);
      const [survivor] = ledger === undefined ? [] : this.#survivors(ledger);
      this.#world.marks.count(`reached: a doubt stayed, ${survivor ? "with" : "without"} a born node`);
      if (ledger !== undefined && survivor !== undefined) this.#recover(ledger, survivor);
      else this.giveUp(leader, at);
    }
    const groups = inDoubt.map(({ group }) => group);
    this.#world.scheduler.after(20 * this.#world.timeoutMs, () => this.#endDoubts(groups));
  }

  leadersOf(group: string): readonly Machine[] {
    return this.#leaders.filter((one) => one.group === group);
  }

  get #leaders(): readonly Machine[] {
    return this.#network.machines.filter((one) => one.status?.role === "leader" && !one.isLost);
  }

  /** Lets one of at least three voters lose its storage, once in each group. */
  wipe(machine: Machine): void {
    const { group, id, status } = machine;
    const { voters = [] } = this.#ledgerOf(group)?.configuration ?? status?.configuration ?? {};
    const isWeak =
      this.#wiped.has(group) || this.#shrunk.has(group) || (status?.identity.regions.length ?? 0) < 3;
    if (isWeak || !voters.includes(id) || !this.#world.strikes(1, `storage lost, ${status?.phase}`)) return;
    this.#wiped.add(group);
    machine.wipe();
  }

  /** Lets a node of a new group lose its storage, unless it is the last one at which the group could be recovered. */
  wipeUnlessLast(machine: Machine): void {
    const ledger = this.#ledgerOf(machine.group);
    // A node that needs a snapshot may get only a part of it.
    const isWhole = ({ storage }: Machine): boolean => {
      const { lastIndex = 0, snapshot } = storage.load() ?? {};
      return lastIndex >= Math.max(snapshot?.readableIndex ?? 0, machine.status?.snapshotIndex ?? 0);
    };
    const others = ledger === undefined ? [] : this.#survivors(ledger).filter((one) => one !== machine);
    const isLast = machine.isStarted && !others.some(isWhole);
    if (isLast || this.isRecovering || !this.#world.strikes(1, "disaster, storage lost")) return;
    this.#wiped.add(machine.group);
    machine.wipe();
  }

  /** Does what `leaveSigns` does: it sets up each first node that is no member, has no storage, and can be reached. */
  #leaveSigns(group: string, regions: readonly string[], placed: Placed): void {
    for (const sign of regions.map((_, place) => this.#network.machine(group, place + 1))) {
      if (isMember(placed.configuration, sign.id) || sign.status !== null || sign.isLost) continue;
      this.#world.marks.count("reached: a sign was left");
      sign.hire(this.#identity(group, sign.id, regions, placed));
    }
  }

  #identity(group: string, id: NodeId, regions: readonly string[], placed: Placed): Identity {
    const { configuration, configurationIndex } = placed;
    const first = { ...bootstrapIdentity(group, id, regions), ...inIdentity(this.#world.plan.groups) };
    return { ...first, region: regions[id - 1] ?? "weur", configuration, configurationIndex };
  }

  /** A disaster may leave no first node, and then no new Worker finds the group. So a former one comes back empty, and gets a sign. */
  #keepFindable(ledger: Ledger): void {
    const { group, regions, configuration } = ledger;
    const first = regions.map((_, place) => this.#network.machine(group, place + 1));
    const former = first.find(({ id }) => !isMember(configuration, id));
    if (former === undefined || first.some((one) => one.isStarted && !one.isLost)) return;
    former.wipe();
    former.revive();
    this.#leaveSigns(group, regions, ledger);
  }

  /** Lets all nodes of a new group lose their storage, mostly after it has served. The release must still wait for the node `late`. */
  wipeAllBefore(late: Machine): void {
    const { healed, random, scheduler, timeoutMs } = this.#world;
    if (healed || this.#hasRecovered || late.isStarted || late.isDead) return;
    const ledger = this.#ledgerOf(late.group);
    if (
      ledger?.configuration.voters.includes(late.id) &&
      random.chance(ledger.last > ledger.bornAt ? 0.5 : 0.05)
    )
      this.#wipeAll(late.group);
    else scheduler.after(timeoutMs / 4, () => this.wipeAllBefore(late));
  }

  /**
   * A group that has begun a split of its own is spared. So is one whose nodes are all born: its release may be on the way, and
   * then no copy would be left.
   */
  #wipeAll(group: string): void {
    const { machines } = this.#network;
    const own = machines.filter((one) => one.group === group);
    const isParent =
      own.some(({ status }) => status?.split && groupNameAt("main", status.split.at) !== group) ||
      machines.some(({ status }) => status?.identity.origin?.group === group);
    const isBorn = own.length > 0 && own.every(({ isStarted }) => isStarted);
    if (isParent || isBorn || !this.#world.strikes(1, "storage lost, all of a new group")) return;
    this.#wiped.add(group);
    for (const machine of own) machine.wipe();
  }

  /** Does what the runbook says about nodes that have lost their storage, also when the faults are over. */
  #tend(): void {
    const { hasDisasters } = this.#world.plan;
    for (const ledger of this.#network.oracle.ledgers) {
      const { group, from, parent, configuration } = ledger;
      if (hasDisasters) this.#keepFindable(ledger);
      else if (!this.#wiped.has(group)) continue;
      const isDead = (id: NodeId): boolean => this.#network.machine(group, id).isDead;
      const lacksMajority = (ids: readonly NodeId[]): boolean =>
        ids.length > 0 && ids.filter(isDead).length >= ids.length / 2;
      // During a change of members, the old voters need a majority too.
      const cannotElect = ({ voters, outgoing }: Configuration): boolean =>
        [voters, outgoing].some(lacksMajority);
      // A change that is not committed counts at the nodes that hold it.
      const held = this.leadersOf(group).length > 0 ? [] : this.#survivors(ledger, true);
      const isStuck = [configuration, ...held.flatMap(({ status }) => status?.configuration ?? [])].some(
        cannotElect,
      );
      const first = configuration.voters.find(isDead);
      if (first === undefined && !isStuck) continue;
      const [survivor = this.#survivors(ledger, true)[0]] = this.#survivors(ledger);
      // If the lost node led a sleeping group, the others elect nobody until a request wakes them.
      if (hasDisasters && survivor !== undefined) this.#ask(survivor, { kind: "read-index" });
      if (first !== undefined && !isStuck)
        for (const leader of this.leadersOf(group)) this.replace(leader, first);
      else if (parent?.step(from, "released") === null && !(hasDisasters && survivor))
        for (const leader of this.leadersOf(parent.group)) this.giveUp(leader, from);
      else if (survivor !== undefined && !this.isRecovering) this.#recover(ledger, survivor);
    }
    this.#world.scheduler.after(8 * this.#world.timeoutMs, () => this.#tend());
  }

  #ledgerOf(group: string): Ledger | undefined {
    return this.#network.oracle.ledgers.find((one) => one.group === group);
  }

  /** Replaces a voter, or only adds or removes one. No group shrinks to one voter, which could go on after it is lost. */
  replace(leader: Machine, old: NodeId): void {
    if (leader.status === null || leader.isLost) return;
    const { random } = this.#world;
    const { configuration, configurationIndex, commitIndex, identity } = leader.status;
    if (configurationIndex > commitIndex || isJoint(configuration) || configuration.learners.length > 0)
      return;
    const { length } = configuration.voters;
    const adds = length <= 2 || this.#wiped.has(leader.group) || !random.chance(0.2);
    const remove = length < 3 || (length === 3 && adds && random.chance(0.1)) ? [] : [old];
    const add = adds ? [{ id: this.#hire(leader.status), region: "weur" }] : [];
    if (!adds) this.#shrunk.add(leader.group);
    this.#leaveSigns(leader.group, identity.regions, leader.status);
    this.#ask(leader, { kind: "members", change: { add, remove, expectedIndex: configurationIndex } });
  }

  /**
   * Sets up a node to add, and returns its number. With turnover it is the first one from `nextId` on that has no other identity, as in
   * `setUpEach`. So a number can come again after a forced recovery. In other runs no node has had the number.
   */
  #hire(status: Status): NodeId {
    const { cluster: group, regions } = status.identity;
    const peers = this.#network.machines.filter((one) => one.group === group);
    const isTaken = ({ id, status: own, isLost }: Machine): boolean =>
      isLost || (own !== null && !isSameIdentity(own.identity, this.#identity(group, id, regions, status)));
    let id = status.configuration.nextId;
    if (!this.#world.plan.hasTurnover) id = Math.max(id, ...peers.map((peer) => peer.id + 1));
    while (isTaken(this.#network.machine(group, id))) id += 1;
    const machine = this.#network.machine(group, id);
    if (machine.status === null && peers.includes(machine))
      this.#world.marks.count("reached: a number was used again");
    machine.revive();
    machine.hire(this.#identity(group, id, regions, status));
    return id;
  }

  /** Outside of disasters, a group loses its majority at most once in a run. */
  get mayLoseMajority(): boolean {
    const { plan, healed } = this.#world;
    return plan.losesMajority && !healed && !this.#hasRecovered && !(plan.hasDisasters && this.isRecovering);
  }

  /** Lets one voter of a group go on alone, even if it is the only one that has started: `wish`, if that node can. */
  recover(group: string, wish?: Machine): void {
    const ledger = this.#ledgerOf(group);
    if (ledger === undefined || this.isRecovering || ledger.configuration.voters.length < 2) return;
    const able = this.#survivors(ledger);
    if (able.length > 0)
      this.#recover(ledger, able.find((one) => one === wish) ?? this.#world.random.pick(able));
  }

  /** Gives up all nodes of a group but one: `wish`, if that node can go on alone. */
  loseMajority(group: string, wish?: Machine): void {
    const ledger = this.#ledgerOf(group);
    if (!this.mayLoseMajority || ledger === undefined) return;
    const able = this.#survivors(ledger);
    if (able.length < 2) return;
    this.#hasRecovered = true;
    const { random, plan } = this.#world;
    const survivor = able.find((one) => one === wish) ?? random.pick(able);
    this.#recover(ledger, survivor);
    const split = survivor.status?.split;
    if (plan.decay === "wipe" && split && split.step !== "clearing" && random.chance(0.3))
      this.#wipeAll(groupNameAt("main", split.at));
  }

  /** The voters that can go on alone. Only first nodes count, because a new Worker knows no others. With `isAny`, signs lead to them. */
  #survivors(
    { group, configuration, regions }: Ledger,
    isAny = this.#world.plan.hasDisasters,
  ): readonly Machine[] {
    return configuration.voters
      .map((id) => this.#network.machine(group, id))
      .filter(({ disk }) => !disk.wasDamaged)
      .filter(({ isStarted, id }) => isStarted && (isAny || id <= regions.length));
  }

  #recover(ledger: Ledger, survivor: Machine): void {
    const world = this.#world;
    const { recoveryTerm } = ledger.configuration;
    for (const id of membersOf(ledger.configuration)) this.#network.machine(ledger.group, id);
    const others = this.#network.machines.filter(
      (one) => one.group === ledger.group && one !== survivor && !one.isLost,
    );
    for (const other of others) other.isLost = true;
    world.say(() => `all of ${ledger.group} but ${survivor.name} are lost`);
    this.isRecovering = true;
    this.#shrunk.add(ledger.group);
    const again = (): void => {
      const configuration = survivor.status?.configuration ?? ledger.configuration;
      this.isRecovering &&= ledger.configuration.recoveryTerm === recoveryTerm;
      if (!this.isRecovering) {
        if (world.plan.hasDisasters || survivor.id > ledger.regions.length) this.#keepFindable(ledger);
        this.onRecovered();
        this.#leaveSigns(ledger.group, ledger.regions, ledger);
        return;
      }
      world.scheduler.after(world.timeoutMs, again);
      const lost = membersOf(configuration).filter((id) => id !== survivor.id);
      this.#ask(survivor, { kind: "recover", lost }, (answer) => {
        if (answer.kind !== "recover-refused" || answer.reason !== "half-snapshot") return;
        // This survivor can't go on, so the others come back after all.
        for (const other of others) other.isLost = false;
        this.isRecovering = false;
      });
    };
    world.scheduler.after(world.timeoutMs, again);
  }

  #voter({ status }: Machine): NodeId {
    return this.#world.random.pick(status === null ? [1] : votersOf(status.configuration));
  }

  #ask(machine: Machine, request: Request, done: (answer: Answer) => void = () => {}): void {
    const world = this.#world;
    machine.request(request, 4 * world.timeoutMs, true, (answer) => {
      const reason = "reason" in answer ? `, ${answer.reason}` : "";
      world.say(() => `operator → ${machine.name} ${JSON.stringify(request)}: ${answer.kind}${reason}`);
      if (request.kind === "split") world.marks.count(`operator: ${answer.kind}${reason}`);
      done(answer);
    });
  }
}
