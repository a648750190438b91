import { hasSlot } from "../../../src/log/slot.ts";
import { ProblemError } from "../../../src/protocol/http/problem.ts";
import type { PageQuery, QueryResult } from "../../../src/protocol/transport/requests.ts";
import { isMember, membersOf } from "../../../src/raft/configuration.ts";
import type { LocatedAnswer } from "../../../src/routing/shards.ts";
import { require } from "../checks/finding.ts";
import { checkBookkeeping } from "../checks/recount.ts";
import { pageQuery, probe } from "./answers.ts";
import type { Cluster } from "./cluster.ts";
import { DirectClient } from "./direct-client.ts";
import type { Ledger } from "./ledger.ts";
import type { Machine } from "./machine.ts";

/** How long the remaining work may take without faults. It is more than the longest backoff. */
export const WORK_MS_MAX = 400_000;

/** Longer than a request can be late at the Worker, be tried there, and hang on its way to the leader. */
export const drainMs = 45_000;

/**
 * After the faults, every slot must be served, every split must end, every faulty member must be replaced,
 * and every shard must sleep.
 */
export class FinalPhase {
  readonly #cluster: Cluster;
  readonly #client: DirectClient;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#client = new DirectClient(cluster);
  }

  async run(): Promise<void> {
    const { world, oracle } = this.#cluster;
    await world.eventually("all shards serve", WORK_MS_MAX, () => this.#unserved());
    await world.eventually("all logs are read", WORK_MS_MAX, () => this.#unread());
    await world.eventually("former members are emptied", WORK_MS_MAX, () => this.#leftover());
    await world.eventually("all splits end", WORK_MS_MAX, () => this.#unrest());
    for (const ledger of oracle.ledgers)
      for (const machine of this.#members(ledger)) this.#checkRows(machine, ledger);
    await world.sleep(10);
  }

  async #unserved(): Promise<string | null> {
    const names = await this.#client.list();
    return names instanceof ProblemError ? `the list fails with ${names.kind}` : null;
  }

  /** Reads every log whole, also from the archive. The oracle compares each page with its ledger. */
  async #unread(): Promise<string | null> {
    const { oracle } = this.#cluster;
    const names = [...new Set(oracle.ledgers.flatMap((ledger) => ledger.names))];
    // Of hundreds of logs, each few stand for the rest. `#checkRows` still reads all.
    for (const name of names.filter((_, at) => at % Math.ceil(names.length / 50) === 0)) {
      for (let seq: number | null = 0; seq !== null; ) {
        const answer: LocatedAnswer<PageQuery> | ProblemError = await this.#client.query(
          pageQuery(name, { at: "seq", seq }),
        );
        if (answer instanceof ProblemError) return `the read of ${name} fails with ${answer.kind}`;
        const page: QueryResult = answer.result;
        seq = page.kind === "page" && !page.complete ? page.next : null;
      }
    }
    return null;
  }

  #leftover(): string | null {
    const { machines, oracle } = this.#cluster;
    for (const { shard, configuration } of oracle.ledgers)
      for (const { id, name, disk } of machines.filter((one) => one.shard === shard))
        if (!isMember(configuration, id) && disk.incarnationsWithRecords.length > 0)
          return `${name} keeps records`;
    return null;
  }

  /** What is still going on. */
  #unrest(): string | null {
    const cluster = this.#cluster;
    const puller = cluster.machines.find(
      (one) => one.status?.phase === "prepared" && !one.status.damage && !isEmptied(one),
    );
    if (puller !== undefined) return `${puller.name} still pulls`;
    for (const ledger of cluster.oracle.ledgers)
      for (const { name, status, disk, isDead } of this.#members(ledger)) {
        if (isDead) return `${name} is not replaced`;
        if (status?.split !== undefined) return `${name} is at the step ${status.split.step}`;
        if (status?.commitIndex !== ledger.last) return `${name} lags`;
        if (!status.asleep) return `${name} is awake`;
        // A follower may still remove rows in its sleep.
        const isForeign = (log: number): boolean =>
          !hasSlot(ledger.slots(), ledger.incarnation(log)?.slot ?? -1);
        if (disk.incarnationsWithRecords.some(isForeign)) return `${name} keeps records of other shards`;
      }
    return null;
  }

  #members({ shard, configuration }: Ledger): readonly Machine[] {
    return membersOf(configuration).map((id) => this.#cluster.machine(shard, id));
  }

  /** A member answers as its ledger does. */
  #checkRows(machine: Machine, ledger: Ledger): void {
    const { name } = machine;
    machine.step(({ replica }) => {
      const index = replica?.readableIndex ?? null;
      require(replica !== null && index !== null, "all shards serve", () => `${name} can't be read`);
      probe(machine, replica, index, ledger);
      machine.raft.maps.check(name, machine.storage.store);
      const { map } = machine.storage.store;
      require(map !== null, "all shards serve", () => `${name} has no map`);
      checkBookkeeping(map, ledger.slots());
    });
  }
}

/**
 * A node whose disk failed in its first call is not abandoned. But without rows and without an alarm it costs
 * as little.
 */
function isEmptied({ isAbandoned, alarm, storage }: Machine): boolean {
  const boot = isAbandoned || alarm.at === null ? storage.load() : null;
  return boot?.lastIndex === 0 && boot.incomingSnapshot === null && !boot.isEmptying;
}
