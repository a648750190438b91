import { hasSlot } from "../../../src/log/slot.ts";
import { createCommand } from "../../../src/log/state.ts";
import { ProblemError } from "../../../src/protocol/http/problem.ts";
import type { PageQuery, QueryResult } from "../../../src/protocol/transport/requests.ts";
import { isMember, membersOf } from "../../../src/raft/configuration.ts";
import { toIndex } from "../../../src/raft/types.ts";
import type { Found } from "../../../src/routing/shards.ts";
import { AFTER_KEYS } from "../../../src/store/map/keys.ts";
import { require } from "../checks/finding.ts";
import { checkHistory } from "../checks/linearizability.ts";
import { checkBookkeeping } from "../checks/recount.ts";
import { pageQuery, probe } from "./answers.ts";
import type { Ground } from "./clients.ts";
import { Isolate } from "./isolate.ts";
import type { Ledger } from "./ledger.ts";
import type { Machine } from "./machine.ts";
import type { Network } from "./network.ts";
import type { Operator } from "./operator.ts";
import type { SplitWorld } from "./world.ts";

/** How long each part of the end may take, in election timeouts. */
const timeoutsMax = 200;

export function endFaults(world: SplitWorld, network: Network): void {
  world.healed = true;
  network.barriers.clear();
  network.hang = null;
  for (const machine of network.machines) machine.heal();
  world.say(() => "the faults are over");
  for (const machine of network.machines) if (machine.hasDecayed) scrub(machine);
}

/**
 * After the faults, every slot must be served, every split must end, every faulty member must be replaced,
 * and the histories must be linearizable.
 */
export class FinalPhase {
  readonly #ground: Ground;
  readonly #operator: Operator;
  readonly #isolate: Isolate;

  constructor(ground: Ground, operator: Operator) {
    this.#ground = ground;
    this.#operator = operator;
    this.#isolate = new Isolate(ground.world, ground.network);
  }

  async run(): Promise<void> {
    const { network } = this.#ground;
    await this.#until("all shards serve", () => this.#unserved());
    await this.#until("all logs are read", () => this.#unread());
    await this.#until("former members are emptied", () => this.#leftover());
    await this.#until("all splits end", () => this.#unrest());
    for (const ledger of network.oracle.ledgers)
      for (const machine of this.#members(ledger)) this.#checkRows(machine, ledger);
    this.#checkHistories();
  }

  /** Waits until `obstacle` names none. */
  async #until(aim: string, obstacle: () => Promise<string | null> | string | null): Promise<void> {
    const { world } = this.#ground;
    const end = world.scheduler.now + timeoutsMax * world.timeoutMs;
    for (let left = await obstacle(); left !== null; left = await obstacle()) {
      require(world.scheduler.now < end, aim, () => String(left));
      if (!world.plan.options.checkQuorum && world.healed) this.#restartFormerLeaders();
      await world.sleep(world.timeoutMs);
    }
  }

  /**
   * Without CheckQuorum, a leader that was removed while it was away never steps down. Only simulated nodes
   * run without it.
   */
  #restartFormerLeaders(): void {
    for (const { shard, configuration } of this.#ground.network.oracle.ledgers)
      for (const leader of this.#operator.leadersOf(shard))
        if (!isMember(configuration, leader.id) && !leader.status?.asleep) leader.crash(0);
  }

  async #unserved(): Promise<string | null> {
    const names = await this.#isolate.list();
    return names instanceof ProblemError ? `the list fails with ${names.kind}` : null;
  }

  /** Reads every log whole, also from the archive. The oracle compares each page with its ledger. */
  async #unread(): Promise<string | null> {
    const { network, histories } = this.#ground;
    const { oracle } = network;
    const names = [...new Set(oracle.ledgers.flatMap((ledger) => ledger.names))];
    for (const name of names) {
      for (let seq: number | null = 0; seq !== null; ) {
        const answer: Found<PageQuery> | ProblemError = await this.#isolate.query(
          pageQuery(name, { at: "seq", seq }),
        );
        if (answer instanceof ProblemError) return `the read of ${name} fails with ${answer.kind}`;
        const page: QueryResult = answer.result;
        seq = page.kind === "page" && !page.complete ? page.next : null;
      }
    }
    for (const { name } of histories.all()) {
      const outcome = await this.#isolate.command(createCommand(name));
      if (outcome instanceof ProblemError && outcome.kind !== "storage-full")
        return `${name}: ${outcome.kind}`;
    }
    return null;
  }

  #leftover(): string | null {
    const { machines, oracle } = this.#ground.network;
    for (const { shard, configuration } of oracle.ledgers)
      for (const { id, name, disk } of machines.filter((one) => one.shard === shard))
        if (!isMember(configuration, id) && disk.incarnationsWithRecords.length > 0)
          return `${name} keeps records`;
    return null;
  }

  /** What is still going on. */
  #unrest(): string | null {
    const { world, network } = this.#ground;
    const puller = network.machines.find(
      (one) => one.status?.phase === "prepared" && !one.status.damage && !isEmptied(one),
    );
    if (puller !== undefined) return `${puller.name} still pulls`;
    for (const ledger of network.oracle.ledgers)
      for (const { name, status, disk, isDead } of this.#members(ledger)) {
        if (isDead) return `${name} is not replaced`;
        if (status?.split !== undefined) return `${name} is at the step ${status.split.step}`;
        if (status?.commitIndex !== ledger.last) return `${name} lags`;
        if (world.plan.options.sleepAfterMs > 0 && !status.asleep) return `${name} is awake`;
        // A follower may still remove rows in its sleep.
        const isForeign = (log: number): boolean =>
          !hasSlot(ledger.slots(), ledger.incarnation(log)?.slot ?? -1);
        if (status.asleep && disk.incarnationsWithRecords.some(isForeign))
          return `${name} keeps records of other shards`;
      }
    return null;
  }

  #members({ shard, configuration }: Ledger): readonly Machine[] {
    return membersOf(configuration).map((id) => this.#ground.network.machine(shard, id));
  }

  /** A member answers as its ledger does. */
  #checkRows(machine: Machine, ledger: Ledger): void {
    const { name } = machine;
    machine.step(({ replica }) => {
      const index = replica?.readableIndex ?? null;
      require(replica !== null && index !== null, "all shards serve", () => `${name} can't be read`);
      probe(machine, replica, index, ledger);
      ledger.maps.check(name, machine.storage.store);
      const { map } = machine.storage.store;
      require(map !== null, "all shards serve", () => `${name} has no map`);
      checkBookkeeping(map, ledger.slots());
    });
  }

  #checkHistories(): void {
    const { histories, network } = this.#ground;
    for (const history of histories.all()) {
      const broken = checkHistory(history, network.oracle.find(history.name)?.records ?? []);
      require(broken === null, "linearizable", () => `${history.name}: ${broken}`);
    }
  }
}

/** Checks all rows at once. The scrubber would need a shard that stays awake for long. */
function scrub(machine: Machine): void {
  machine.step((node) => {
    if (node.status() === null || node.status()?.damage) return;
    const storage = machine.disk.reopen();
    if (storage.load()?.isEmptying) return;
    const { log, baseMap } = storage.store;
    Array.from(log.entries(toIndex(log.compacted.index + 1), log.lastIndex));
    Array.from(baseMap?.scan("", AFTER_KEYS) ?? []);
  });
}

/**
 * A node whose disk failed in its first call is not abandoned. But without rows and without an alarm it costs
 * as little.
 */
function isEmptied({ isAbandoned, hasAlarm, storage }: Machine): boolean {
  const boot = isAbandoned || !hasAlarm ? storage.load() : null;
  return boot?.lastIndex === 0 && boot.incomingSnapshot === null && !boot.isEmptying;
}
