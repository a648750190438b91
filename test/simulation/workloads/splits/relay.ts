import { hasSlot, slotOf } from "../../../../src/log/slot.ts";
import { appendCommand, createCommand } from "../../../../src/log/state.ts";
import { isMember } from "../../../../src/raft/configuration.ts";
import type { Histories } from "../../clients/history.ts";
import { encodeBatch } from "../../clients/payload.ts";
import type { Cluster } from "../../cluster/cluster.ts";
import { DIRECT_LOGS, DirectClient } from "../../cluster/direct-client.ts";
import type { Ledger } from "../../cluster/ledger.ts";
import type { Machine } from "../../cluster/machine.ts";
import type { Operator } from "../../cluster/operator.ts";
import type { ClusterWorld } from "../../cluster/world.ts";
import type { Ground } from "./clients.ts";

/**
 * Begins a node's snapshot under one leader, and ends it under the next. That node then leads, and passes its
 * state on. Random faults hardly ever get there.
 */
export class Relay {
  readonly #world: ClusterWorld;
  readonly #cluster: Cluster;
  readonly #histories: Histories;
  readonly #operator: Operator;

  constructor({ world, cluster, histories }: Ground, operator: Operator) {
    this.#histories = histories;
    this.#world = world;
    this.#cluster = cluster;
    this.#operator = operator;
  }

  async run(): Promise<void> {
    const { random, timeoutMs } = this.#world;
    while (!this.#world.healed) {
      const ledger = random.pick(this.#cluster.oracle.ledgers);
      const voters = ledger.configuration.voters.map((id) => this.#cluster.machine(ledger.shard, id));
      const sender = random.pick(voters);
      const others = voters.filter((one) => one !== sender);
      if (others.length > 1) await this.#relay(ledger, sender, random.pick(others));
      await this.#world.sleep(timeoutMs);
    }
  }

  async #relay(ledger: Ledger, sender: Machine, receiver: Machine): Promise<void> {
    const { random, coverage } = this.#world;
    if (!(await this.#leads(sender))) return;
    await this.#without(receiver, () => this.#replaceState(ledger, sender));
    if (!(await this.#leads(sender)) || !(await this.#until(() => hasHalf(receiver)))) return;
    const end = ledger.last;
    await this.#without(sender, () => this.#until(() => (receiver.status?.commitIndex ?? 0) > end));
    if (!(await this.#leads(receiver))) return;
    coverage.count("reached: a node leads after an interrupted snapshot");
    const { voters } = ledger.configuration;
    const old = random.pick(voters.filter((id) => id !== receiver.id));
    if (random.chance(0.3)) this.#operator.split(receiver);
    this.#operator.replace(receiver, old);
    await this.#until(() => !isMember(ledger.configuration, old));
  }

  /** Begins a log, trims it some entries later, and compacts those entries. */
  async #replaceState(ledger: Ledger, sender: Machine): Promise<boolean> {
    const { random } = this.#world;
    const isolate = new DirectClient(this.#cluster);
    let name: string;
    do name = `${DIRECT_LOGS}relay-${random.below(1_000)}`;
    while (!hasSlot(ledger.slots(), slotOf(name)));
    const numbers = this.#histories.newRecords(2);
    await isolate.command(createCommand(name));
    await isolate.command(
      appendCommand(name, { count: numbers.length, records: encodeBatch(numbers, random, 0) }),
    );
    const trimAt = ledger.last + random.between(5, 20);
    await this.#until(() => ledger.last >= trimAt);
    await isolate.command({ kind: "trim", name, before: 1 });
    const { last } = ledger;
    sender.compact();
    return this.#until(() => (sender.status?.snapshotIndex ?? 0) >= last);
  }

  /** Whether the machine leads, after a transfer if need be. */
  #leads(machine: Machine): Promise<boolean> {
    return this.#until(() => {
      if (machine.status?.role === "leader") return true;
      for (const leader of this.#operator.leadersOf(machine.shard))
        this.#operator.transfer(leader, machine.id);
      return false;
    }, 1);
  }

  async #without(machine: Machine, wait: () => Promise<boolean>): Promise<void> {
    if (!this.#world.healed)
      await wait().finally(this.#cluster.cut((from, to) => from === machine || to === machine));
  }

  /**
   * Waits for at most 15 election timeouts, and looks every `timeouts`. Returns whether the condition holds.
   */
  async #until(holds: () => boolean, timeouts = 0.1): Promise<boolean> {
    const world = this.#world;
    for (let waited = 0; waited < 15 && !world.healed; waited += timeouts) {
      if (holds()) return true;
      await world.sleep(timeouts * world.timeoutMs);
    }
    return false;
  }
}

function hasHalf(machine: Machine): boolean {
  let hasIt = false;
  machine.inspect(() => {
    hasIt = machine.isStarted && machine.disk.storage.store.baseMap === null;
  });
  return hasIt;
}
