import { bootstrapIdentity, isJoint, membersOf, votersOf } from "../../../src/raft/configuration.ts";
import type { NodeId } from "../../../src/raft/types.ts";
import { inIdentity } from "../../../src/routing/cluster.ts";
import type { Answer, Request } from "../../../src/transport/protocol.ts";
import type { Ledger } from "./ledger.ts";
import type { Machine } from "./machine.ts";
import type { Network } from "./network.ts";
import type { SplitWorld } from "./world.ts";

/** The operator plans no split beyond this many groups, so that each group still gets a good part of the events. */
const groupsMax = 5;

/** Splits groups, cancels splits, moves leaders, changes members and forces recoveries. */
export class Operator {
  readonly #world: SplitWorld;
  readonly #network: Network;
  #hasRecovered = false;
  /** Whether a forced recovery is under way. */
  isRecovering = false;

  constructor(world: SplitWorld, network: Network) {
    this.#world = world;
    this.#network = network;
  }

  start(): void {
    const world = this.#world;
    const { plan, random } = world;
    const atLeader = (everyMs: number, act: (leader: Machine) => void): void =>
      world.repeat(everyMs, () => {
        const leaders = this.#network.machines.filter((one) => one.status?.role === "leader" && !one.isLost);
        if (leaders.length > 0) act(random.pick(leaders));
      });
    atLeader(plan.splitEveryMs, (leader) => {
      if (this.#network.oracle.ledgers.length < groupsMax) this.#ask(leader, { kind: "split" });
    });
    atLeader(plan.transferEveryMs, (leader) =>
      this.#ask(leader, { kind: "transfer", to: this.#voter(leader) }),
    );
    atLeader(plan.changeEveryMs, (leader) => this.replace(leader, this.#voter(leader)));
    atLeader(40 * world.timeoutMs, (leader) => this.loseMajority(leader.group));
  }

  cancel(leader: Machine, at: number): void {
    this.#ask(leader, { kind: "split", cancel: { at, acceptsLoss: false } });
  }

  /** Replaces a voter, or only adds or removes one. No group shrinks to one voter, which could go on after it is lost. */
  replace(leader: Machine, old: NodeId): void {
    if (leader.status === null || leader.isLost) return;
    const { random, plan } = this.#world;
    const { configuration, configurationIndex, commitIndex, identity } = leader.status;
    if (configurationIndex > commitIndex || isJoint(configuration) || configuration.learners.length > 0)
      return;
    const { length } = configuration.voters;
    const peers = this.#network.machines.filter(({ group }) => group === leader.group);
    const id = Math.max(configuration.nextId, ...peers.map((peer) => peer.id + 1));
    const add = length > 2 && random.chance(0.2) ? [] : [{ id, region: "weur" }];
    const remove = length < 3 || (length === 3 && add.length > 0 && random.chance(0.1)) ? [] : [old];
    const hired = { ...bootstrapIdentity(leader.group, id, identity.regions), ...inIdentity(plan.groups) };
    if (add.length > 0)
      this.#network
        .machine(leader.group, id)
        .hire({ ...hired, region: "weur", configuration, configurationIndex });
    this.#ask(leader, { kind: "members", change: { add, remove, expectedIndex: configurationIndex } });
  }

  /** At most once in a run, a group loses its majority. */
  get mayLoseMajority(): boolean {
    return this.#world.plan.losesMajority && !this.#world.healed && !this.#hasRecovered;
  }

  /** Gives up all nodes of a group but one: `wish`, if that node can go on alone. */
  loseMajority(group: string, wish?: Machine): void {
    const ledger = this.#network.oracle.ledgers.find((one) => one.group === group);
    if (!this.mayLoseMajority || ledger === undefined) return;
    const able = this.#survivors(ledger);
    if (able.length < 2) return;
    this.#hasRecovered = true;
    this.#recover(ledger, able.find((one) => one === wish) ?? this.#world.random.pick(able));
  }

  /** The voters that can go on alone. Only first nodes count, because a new Worker knows no others. */
  #survivors({ group, configuration }: Ledger): readonly Machine[] {
    return configuration.voters
      .map((id) => this.#network.machine(group, id))
      .filter(({ isStarted, id, status }) => isStarted && id <= (status?.identity.regions.length ?? 0));
  }

  #recover(ledger: Ledger, survivor: Machine): void {
    const world = this.#world;
    const { recoveryTerm } = ledger.configuration;
    for (const id of membersOf(ledger.configuration)) this.#network.machine(ledger.group, id);
    const others = this.#network.machines.filter((one) => one.group === ledger.group && one !== survivor);
    for (const other of others) other.isLost = true;
    world.say(() => `all of ${ledger.group} but ${survivor.name} are lost`);
    this.isRecovering = true;
    const again = (): void => {
      const configuration = survivor.status?.configuration ?? ledger.configuration;
      this.isRecovering &&= ledger.configuration.recoveryTerm === recoveryTerm;
      if (!this.isRecovering) return;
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
