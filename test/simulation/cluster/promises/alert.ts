import type { Answer } from "../../../../src/protocol/transport/requests.ts";
import { require } from "../../checks/finding.ts";
import type { Cluster, Exchange } from "../cluster.ts";
import { Edge } from "../edge.ts";
import type { Ledger } from "../ledger.ts";
import type { Machine } from "../machine.ts";
import { areLinked, canWrite, changesMembers, isMajority } from "./health.ts";

const PROMISED_MS = 30_000;

/** By then, idle objects have left memory. An earlier probe would keep them there. */
const FIRST_PROBE_MS = 12_000;
const PROBE_PAUSE_MS = 2_000;
const SAMPLE_MS = 250;

/** The promise that `/alertz` fails within 30 s of an outage's first failed append. */
export class AlertMonitor {
  readonly #cluster: Cluster;
  #edge: Edge | null = null;
  /** There is one `/alertz` for all shards, so we follow one outage at a time. */
  #outage: { readonly since: number } | null = null;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    cluster.moments.on("request", (node, exchange) => {
      if (this.#outage === null && exchange.request.kind.startsWith("command")) this.#follow(node, exchange);
    });
  }

  #follow(node: Machine, append: Exchange): void {
    const cluster = this.#cluster;
    const { world } = cluster;
    const ledger = cluster.ledgerOf(node.shard);
    if (ledger === undefined) return;
    const { last } = ledger;
    // Suppose that the append never gets to the leader, or that this can't write and then loses its
    // isolate. The outage may have left no trace, and only shows at the next request (decision 73).
    const isUnaware = (leader: Machine): boolean =>
      leader !== node || (leader.instance !== null && leader.instance.isolate !== append.isolate);
    const outage = { since: world.scheduler.now };
    const applies = (): boolean =>
      this.#outage === outage &&
      !world.healed &&
      ledger.last === last &&
      hasFailed(append.answer) &&
      this.#isDown(ledger) &&
      !cluster.leaders.some((one) => one.shard === node.shard && one.isUp && isUnaware(one));
    const sample = (): void => {
      if (applies()) world.observeAfter(SAMPLE_MS, sample);
      else this.#outage = null;
    };
    this.#outage = outage;
    sample();
    if (this.#outage !== null)
      world.observeAfter(FIRST_PROBE_MS, () => world.spawn(this.#probe(node, outage.since, applies)));
  }

  /** Whether no voter could get an entry onto the disks of a majority. */
  #isDown(ledger: Ledger): boolean {
    const writers = this.#cluster.votersOf(ledger).filter(canWrite);
    const reachedBy = (leader: Machine) => writers.filter((one) => areLinked(leader, one));
    return (
      !writers.some((one) => isMajority(reachedBy(one), ledger)) && !changesMembers(this.#cluster, ledger)
    );
  }

  async #probe({ world, name }: Machine, since: number, applies: () => boolean): Promise<void> {
    for (; applies(); await world.sleep(PROBE_PAUSE_MS)) {
      this.#edge ??= new Edge(this.#cluster, "enam");
      // A new isolate has no cached result, and knows nothing of the failed append.
      this.#edge.restart();
      const response = await this.#edge.serve("http://localhost/alertz", {}).catch(() => null);
      if (response === null || !applies()) return;
      const ms = Math.round(world.scheduler.now - since);
      require(ms <= PROMISED_MS, "/alertz reports an outage", () =>
        `it answers ${response.status}, ${ms} ms after a failed append reached ${name}`);
      if (response.status === 503) return world.coverage.count("promises: /alertz reported an outage");
    }
  }
}

/** A node can refuse some appends, or recognize a repeated one, without noticing the outage. */
function hasFailed(answer: Answer | null): boolean {
  if (answer === null) return true;
  if (answer.kind === "outcomes") return answer.answers.some(hasFailed);
  return answer.kind === "failure" && ["not-leader", "outcome-unknown"].includes(answer.reason);
}
