/** Shards that split and change their members, under clients with outdated maps of them. */

import { shardNameAt } from "../../../../src/log/slot.ts";
import { createCommand } from "../../../../src/log/state.ts";
import { ProblemError } from "../../../../src/protocol/http/problem.ts";
import { require } from "../../checks/finding.ts";
import { checkHistory } from "../../checks/linearizability.ts";
import { Histories } from "../../clients/history.ts";
import { hasTransactions, startTransactions } from "../../clients/transactions.ts";
import { DIRECT_LOGS, DirectClient } from "../../cluster/direct-client.ts";
import type { Machine } from "../../cluster/machine.ts";
import type { Operator } from "../../cluster/operator.ts";
import { type ClusterPlan, regions } from "../../cluster/plan.ts";
import { drawPlan } from "../../world/draw-plan.ts";
import { streamOf } from "../../world/random.ts";
import type { Setting, Workload } from "../workloads.ts";
import { type Ground, runClients } from "./clients.ts";
import { Relay } from "./relay.ts";
import { Turnover } from "./turnover.ts";

/** A split needs calm moments to get anywhere, so these strike less often. */
const rarer = ["restart", "crash", "crash of all", "region lost", "leader moved", "clock jump"] as const;

/** Why shards split, and which script runs beside the random faults. */
export function drawSplitPlan({ seed, workloads }: ClusterPlan) {
  const random = streamOf(seed, "splits");
  // The other workloads expect room for their records.
  const automatic = workloads.length === 1 && random.chance(0.5) ? "storage" : "load";
  return {
    cause: random.chance(0.75) ? "hand" : automatic,
    script: random.chance(0.3) ? random.pick(["relay", "straggler", "turnover"] as const) : null,
  } as const;
}

export function planForSplits(plan: ClusterPlan): ClusterPlan {
  const random = streamOf(plan.seed, "limits of splits");
  const { cause, script } = drawSplitPlan(plan);
  const faults = { ...plan.faults, split: cause !== "hand" ? 0 : script === "straggler" ? 2_000 : 8_000 };
  for (const name of rarer) faults[name] *= 4;
  const options = {
    ...plan.options,
    inflightMax: random.pick([2, 8]),
    split: {
      isAutomatic: true,
      shardsMax: cause === "hand" ? 1 : 4,
      writesPerSecond: cause === "load" ? 1 : 1_000_000,
      afterMs: cause === "hand" && script !== "straggler" ? random.pick([16_000, 60_000]) : 8_000,
    },
  };
  if (plan.workloads.length === 1) {
    const { store, forgetting } = drawPlan(plan.seed, options.electionTimeoutMs).options;
    Object.assign(options, { store, forgetting, sleepAfterMs: random.pick([200, 1_000, 4_000]) });
    options.appendBytesMax = random.pick(cause === "storage" ? [8_000] : [200, 1_000, 65_536]);
    if (random.chance(0.25)) options.uncommittedBytesMax = 200;
    if (cause === "storage") options.storageBytesMax = 400_000;
  }
  if (script === "relay") {
    const store = { ...options.store, chunkBytes: 600, catchUpMax: { rows: 1, bytes: 1 } };
    Object.assign(options, { store, appendBytesMax: 200, inflightMax: 1 });
  }
  const nodes = script === "relay" ? 3 : random.pick([1, 3, 3, 3, 3, 3, 3, 3, 3, 3]);
  return { ...plan, faults, options, regions: regions.slice(0, nodes) };
}

export class SplitWorkload implements Workload {
  readonly #ground: Ground;
  readonly #operator: Operator;

  constructor({ cluster, operator }: Pick<Setting, "cluster" | "operator">) {
    const { world } = cluster;
    const paddingMax = drawSplitPlan(world.plan).cause === "storage" ? 700 : 24;
    this.#ground = { world, cluster, paddingMax, histories: new Histories() };
    this.#operator = operator;
  }

  run(): Promise<unknown> {
    const { world, cluster } = this.#ground;
    const { script } = drawSplitPlan(world.plan);
    const woke = (leader: Machine) => cluster.moments.emit("external call", leader);
    if (hasTransactions(world.plan.seed)) startTransactions(world, () => cluster.leaders, DIRECT_LOGS, woke);
    if (script === "turnover") new Turnover(world, cluster, this.#operator).start();
    if (script === "relay") world.spawn(new Relay(this.#ground, this.#operator).run());
    if (script === "straggler") cluster.moments.on("step of a split", (leader) => this.#leaveBehind(leader));
    return runClients(this.#ground);
  }

  async settle(): Promise<void> {
    const { world, cluster, histories } = this.#ground;
    const client = new DirectClient(cluster);
    for (const { name } of histories.all())
      await world.eventually("all shards serve", 400_000, async () => {
        const outcome = await client.command(createCommand(name));
        return (
          outcome instanceof ProblemError && outcome.kind !== "storage-full" && `${name}: ${outcome.kind}`
        );
      });
  }

  check(): void {
    const { world, cluster, histories } = this.#ground;
    for (const history of histories.all()) {
      const broken = checkHistory(history, cluster.oracle.find(history.name)?.records ?? []);
      require(broken === null, "linearizable", () => `${history.name}: ${broken}`);
    }
    if (cluster.oracle.ledgers.length > world.plan.shards)
      world.coverage.count(`reached: a split by ${drawSplitPlan(world.plan).cause}`);
  }

  /** Cuts a new node off until the release. Always the same one, so the others are a majority. */
  #leaveBehind({ shard, status }: Machine): void {
    const { world, cluster } = this.#ground;
    if (world.healed || status?.split?.step !== "bootstrapping" || status.split.regions.length < 3) return;
    const { at } = status.split;
    const ledger = cluster.ledgerOf(shard);
    const late = cluster.machine(shardNameAt("main", at), 1 + ((ledger?.openPlan ?? 0) % 3));
    cluster.cut((from, to) => (from === late || to === late) && !ledger?.step(at, "released"));
  }
}
