import { require } from "../../checks/finding.ts";
import type { Cluster } from "../cluster.ts";
import type { Ledger } from "../ledger.ts";
import type { Machine } from "../machine.ts";
import type { RunnerObject } from "../runner.ts";
import { areLinked, changesMembers, isHealthy, isMajority } from "./health.ts";

const PROMISED_MS = 120_000;
const SAMPLE_MS = 500;

/** Nodes without an event for this long leave memory. They may be pausing between two campaigns. */
const IDLE_MS = 10_000;

/** A shard without faults sleeps well before this. */
const OVERDUE_MS = 5_000;

/** A time in which a shard is awake, although it has no reason. */
interface Wait {
  readonly since: number;
  /** The wait begins again when this changes. */
  readonly situation: string;
  readonly hasSickMember: boolean;
  sampledAt: number;
}

/** The promise that a shard with a healthy majority, no work and no change of members goes to sleep. */
export class SleepMonitor {
  readonly #cluster: Cluster;
  readonly #waits = new Map<string, Wait>();

  constructor(cluster: Cluster) {
    const { moments, world } = cluster;
    this.#cluster = cluster;
    moments.on("turn", (node) => world.healed || this.#sample(node));
    moments.on("external call", ({ shard }) => this.#waits.delete(shard));
    // Members ask each other who leads.
    moments.on("request", ({ shard }, { request }) => request.kind === "leader" || this.#waits.delete(shard));
    moments.on("leader asleep", ({ shard }) => {
      const wait = this.#waits.get(shard);
      if (wait !== undefined && !world.healed)
        world.coverage.count(`promises: a shard slept${wait.hasSickMember ? " despite a sick member" : ""}`);
      this.#waits.delete(shard);
    });
  }

  /** A shard that stays awake uses up the events of its run. The faults must last until it is judged. */
  async finish(): Promise<void> {
    const { world } = this.#cluster;
    const before = world.scheduler.now - OVERDUE_MS;
    const isOpen = ({ since, sampledAt }: Wait) =>
      since < before && world.scheduler.now < sampledAt + IDLE_MS;
    while (this.#waits.values().some(isOpen)) await world.sleep(SAMPLE_MS);
  }

  #sample(node: Machine): void {
    const { shard, world } = node;
    const { now } = world.scheduler;
    const wait = this.#waits.get(shard);
    if (wait !== undefined && now < wait.sampledAt + SAMPLE_MS) return;
    const ledger = this.#cluster.ledgerOf(shard);
    if (ledger === undefined) return;
    const voters = this.#cluster.votersOf(ledger);
    const healthy = healthyMajority(voters, ledger);
    if (healthy === undefined || isAsleep(healthy) || this.#hasWork(voters, ledger)) {
      this.#waits.delete(shard);
      return;
    }
    if (!healthy.includes(node)) return;
    const situation = `healthy: ${healthy.map(({ id }) => id)}, progress: ${progressOf(voters, ledger)}`;
    if (wait?.situation === situation && now < wait.sampledAt + IDLE_MS) {
      wait.sampledAt = now;
      require(now < wait.since + PROMISED_MS, "an idle shard sleeps", () =>
        `${shard} is awake, ${situation}`);
    } else {
      const hasSickMember = healthy.length < voters.length;
      this.#waits.set(shard, { since: now, sampledAt: now, situation, hasSickMember });
    }
  }

  /**
   * Work that can last without a request or a new entry: a split, a replacement, or a handler's call. An old
   * instance counts too, because it may hide the others from each other.
   */
  #hasWork(voters: readonly Machine[], ledger: Ledger): boolean {
    const runners = this.#cluster.runners.values() as Iterable<RunnerObject>;
    return (
      voters.some(
        ({ isStarted, hasDecayed, old, status }) => !isStarted || hasDecayed || old || status?.split,
      ) ||
      changesMembers(this.#cluster, ledger) ||
      [...runners].some((runner) => runner.isInMemory && runner.node.shard === ledger.shard)
    );
  }
}

/** Healthy voters that all reach each other. */
function healthyMajority(voters: readonly Machine[], ledger: Ledger): readonly Machine[] | undefined {
  const healthy = voters.filter(isHealthy);
  return healthy
    .values()
    .map((node) => healthy.filter((one) => areLinked(node, one)))
    .find((nodes) => isMajority(nodes, ledger) && nodes.every((a) => nodes.every((b) => areLinked(a, b))));
}

/** A leader sleeps last, and may leave an absent member awake. */
function isAsleep(nodes: readonly Machine[]): boolean {
  const leaders = nodes.filter(({ status }) => status?.role === "leader");
  return (leaders.length > 0 ? leaders : nodes).every(({ status }) => status?.asleep);
}

/** How far each voter has caught up. No-ops don't count, or endless elections would pass for work. */
function progressOf(voters: readonly Machine[], { entries, last }: Ledger): readonly number[] {
  let index = last;
  while (entries.get(index)?.kind === "noop") index -= 1;
  return voters.flatMap(({ status }) => [
    Math.min(index, status?.lastIndex ?? 0),
    ...(status?.peers.flatMap(({ catchUp }) => catchUp?.doneBytes ?? []) ?? []),
  ]);
}
