/**
 * Runs one seed of `npm run sim -- --splits`. See "How splits are simulated" in
 * docs/development/internals.md.
 */

import { bootstrapIdentity } from "../../../src/raft/configuration.ts";
import { inIdentity, shardOf, shardsOf } from "../../../src/routing/shard.ts";
import "../fatal-invariants.ts";
import { Finding } from "../checks/finding.ts";
import { Histories } from "../clients/history.ts";
import { hasTransactions, startTransactions } from "../clients/transactions.ts";
import type { Run } from "../summary.ts";
import { startQuietPeriods } from "../world/quiet-periods.ts";
import { startClients } from "./clients.ts";
import { endFaults, FinalPhase } from "./final-phase.ts";
import { Nemesis } from "./nemesis.ts";
import { Network } from "./network.ts";
import { Operator } from "./operator.ts";
import { Relay } from "./relay.ts";
import { Turnover } from "./turnover.ts";
import { SplitWorld } from "./world.ts";

/**
 * Runs a cluster whose shards split, with its clients and faults, for about `events` events. Then heals it
 * and judges.
 */
export async function simulateSplits(seed: number, events: number, readable = false): Promise<Run> {
  const world = new SplitWorld(seed, readable);
  const network = new Network(world);
  if (hasTransactions(seed)) startTransactions(world, () => network.machines);
  return judged(seed, world, network, () => play(world, network, events));
}

/** Plays a run to its end or to its first finding. */
export async function judged(
  seed: number,
  world: SplitWorld,
  network: Network,
  run: () => Promise<void>,
): Promise<Run> {
  const report = console.error;
  // Nodes tell an operator of damaged bytes.
  console.error = (error) => world.say(() => String(error?.stack ?? error));
  let finding: string | null = null;
  try {
    await run();
    for (const { disk } of network.machines) disk.recycle();
  } catch (error) {
    finding = error instanceof Finding ? error.message : `no exception: ${(error as Error).stack}`;
  } finally {
    console.error = report;
  }
  const { scheduler, trace, coverage, plan } = world;
  world.say(() => JSON.stringify(plan));
  const lines = trace.lines ?? [];
  return { seed, events: scheduler.events, finding, traceHash: trace.hash, lines, coverage: coverage.counts };
}

/** Sets up the nodes of the first shards. */
export function bootstrap(world: SplitWorld, network: Network): void {
  const { regions, shards } = world.plan;
  for (const { name, members } of shardsOf(shardOf("main", regions, shards))) {
    const identities = members.map(({ id }) => ({
      ...bootstrapIdentity(name, id, regions),
      ...inIdentity(shards),
    }));
    for (const identity of identities) {
      if (identity.id === 1) network.oracle.bootstrap(identity);
      network.machine(name, identity.id).hire(identity);
    }
  }
}

async function play(world: SplitWorld, network: Network, events: number): Promise<void> {
  bootstrap(world, network);
  const ground = { world, network, histories: new Histories() };
  const operator = new Operator(world, network);
  startClients(ground);
  startQuietPeriods(world);
  operator.start();
  new Nemesis(world, network, operator).start();
  if (world.plan.hasTurnover) new Turnover(world, network, operator).start();
  if (world.plan.hasRelays) world.spawn(new Relay(ground, operator).run());
  await world.runUntil(() => world.scheduler.events >= events);
  let isOver = false;
  endFaults(world, network);
  const finale = new FinalPhase(ground, operator).run().then(() => {
    isOver = true;
  });
  world.spawn(finale);
  await world.runUntil(() => isOver);
  if (!isOver) throw new Finding("the run ends", "nothing happens any more");
}
