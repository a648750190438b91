/**
 * The last act of a run, which checks that "All is well" is true.
 *
 * The run's own faults last seconds and overlap, so there is no one right verdict while they strike. But a
 * minute after them, every warning must be gone. Some runs then go on with a drill: one fault lasts 30 s
 * under traffic, and must be named. A minute after its end, all must be well again.
 */

import { Timberline } from "../../../../src/client/timberline.ts";
import { shardIdOf } from "../../../../src/log/slot.ts";
import { nodeOptionsFrom } from "../../../../src/protocol/platform/node-options.ts";
import { require } from "../../checks/finding.ts";
import { handlersIn, openLetters } from "../../workloads/handlers/stored.ts";
import { bytesOf } from "../../workloads/log/checker.ts";
import { DirectClient } from "../direct-client.ts";
import type { Edge } from "../edge.ts";
import { WORK_MS_MAX } from "../final-phase.ts";
import type { ClusterPlan } from "../plan.ts";
import { handlerFaults } from "./handler-faults.ts";
import { nodeFaults } from "./node-faults.ts";
import { allIsWell, VerdictOracle } from "./oracle.ts";
import { type DrillSite, type LongFault, logIn, type RunEnd, redeploy } from "./site.ts";

const NAMED_AFTER_MS = 30_000;
const GONE_AFTER_MS = 60_000;

/** A drill costs about as much as the rest of a run. This is a prime, so it meets every kind of plan. */
const SEEDS_PER_DRILL = 7;

const faults = { ...nodeFaults, ...handlerFaults };

export type DrillName = keyof typeof faults | "no fault";

const drills = {
  // Only even seeds have handlers. With an even number of drills, half of them would never meet one.
  cluster: ["no fault", ...Object.keys(nodeFaults), "no fault"] as readonly DrillName[],
  handlers: ["no fault", ...Object.keys(handlerFaults), "all nodes throw"] as readonly DrillName[],
};

/** The drills take turns. */
export function drillOf({ seed, workloads }: ClusterPlan): DrillName | null {
  const names = drills[workloads.includes("handlers") ? "handlers" : "cluster"];
  return seed % SEEDS_PER_DRILL === 0 ? (names[(seed / SEEDS_PER_DRILL) % names.length] ?? null) : null;
}

export async function checkVerdicts(end: RunEnd, edge: Edge, drill: DrillName | null): Promise<void> {
  const { world, cluster } = end;
  const oracle = new VerdictOracle(world, cluster, edge);
  const client = new Timberline({ ...edge.clientOptions, WebSocket: null, retryForMs: 0 });
  for (const machine of cluster.machines) if (!machine.isUp) machine.heal();
  // A workload may have filled a tiny storage. The warnings about that are true until there is more room.
  if (world.plan.options.storageBytesMax < nodeOptionsFrom(world.plan.vars).storageBytesMax) raiseLimits(end);
  // An idle shard only looks for a missing member once a minute.
  await new DirectClient(cluster).list();
  await world.sleep(GONE_AFTER_MS);
  const objects = [...cluster.machines, ...cluster.runners.values()];
  const busy = new Set(objects.filter(({ isInMemory }) => isInMemory));
  await oracle.check("a minute after the run's faults", allIsWell);
  await world.eventually("idle objects leave memory", WORK_MS_MAX, () => {
    for (const object of busy) if (!object.isInMemory) busy.delete(object);
    return [...busy].map(({ name }) => name).join();
  });
  if (drill === null) return;

  raiseLimits(end);
  await dismissLetters(end, client);
  const site = siteOf(end, client);
  await site.append();
  if (drill === "no fault") await stayHealthy(site, oracle);
  else await suffer(site, oracle, drill, await faults[drill](site));
}

/** With tiny limits, even light traffic splits a shard or leaves a follower behind. */
function raiseLimits(end: RunEnd): void {
  const { options, vars } = end.world.plan;
  const { store, split, archive: _, ...production } = nodeOptionsFrom(vars);
  Object.assign(options, production, {
    split: { ...split, isAutomatic: true, shardsMax: options.split.shardsMax },
  });
  Object.assign(options.store, { catchUpMax: store.catchUpMax });
  // Raft reads its options when it starts.
  redeploy(end);
}

/** While a letter is open, `/alertz` fails whatever the drill does. */
async function dismissLetters({ world, cluster: { oracle } }: RunEnd, client: Timberline): Promise<void> {
  for (const name of new Set(oracle.ledgers.flatMap(handlersIn)))
    if (openLetters(oracle, name).length > 0) await client.handler(name).dismissDeadLetters();
  await world.sleep(GONE_AFTER_MS);
}

function siteOf(end: RunEnd, client: Timberline): DrillSite {
  const { world, cluster } = end;
  const ledger = world.random.pick(cluster.oracle.ledgers);
  const voters = cluster.votersOf(ledger);
  const log = logIn(ledger, "log-drill/in/");
  let last = 2_000_000;
  const record = () => ({ bytes: bytesOf(++last) });
  const append = () =>
    client
      .log(log)
      .append([record()])
      .catch(() => null);
  const victim = world.random.pick(voters);
  return { ...end, client, ledger, shard: shardIdOf(ledger.shard), voters, victim, log, record, append };
}

/** Repeats a request, whether or not the earlier ones were answered. Returns a function that stops it. */
function startTraffic({ world }: DrillSite, request: () => Promise<unknown>, everyMs = 800): () => void {
  let isOver = false;
  const loop = async (): Promise<void> => {
    for (; !isOver; await world.sleep(everyMs)) world.spawn(request());
  };
  world.spawn(loop());
  return () => {
    isOver = true;
  };
}

async function suffer(site: DrillSite, oracle: VerdictOracle, name: string, fault: LongFault | null) {
  if (fault === null) return;
  const { world, append } = site;
  world.coverage.count(`verdicts: a drill, ${name}`);
  const stop = startTraffic(site, fault.request ?? append, fault.requestEveryMs);
  await world.sleep(NAMED_AFTER_MS);
  await oracle.check(`30 s after "${name}" began at ${site.victim.name}`, fault);
  stop();
  await fault.end();
  // A warning must go both while the nodes work, and while they sleep.
  const stopAgain = startTraffic(site, append, world.random.pick([5_000, 2 * GONE_AFTER_MS]));
  await world.sleep(GONE_AFTER_MS);
  await oracle.check(`a minute after "${name}" ended at ${site.victim.name}`, allIsWell);
  stopAgain();
}

/** Evictions, deployments and monitoring are no faults. */
async function stayHealthy(site: DrillSite, oracle: VerdictOracle): Promise<void> {
  const { world, voters, append } = site;
  world.coverage.count("verdicts: a drill, no fault");
  for (let left = 4; left > 0; left -= 1) {
    await append();
    await world.sleep(4_000);
    for (const voter of voters) if (voter.status?.asleep) voter.crash(0);
    await oracle.check("after an eviction", allIsWell);
  }
  const stop = startTraffic(site, append);
  // The cached result of `/alertz` has expired by then.
  await world.sleep(16_000);
  for (let left = 3; left > 0; left -= 1) {
    redeploy(site);
    await Promise.all([oracle.checkAlert("during a deployment", false), world.sleep(8_000)]);
    await oracle.check("after a deployment", allIsWell);
  }
  stop();
  await world.sleep(GONE_AFTER_MS);
  const writes = (): string => String(voters.map(({ disk }) => disk.unit));
  const before = writes();
  await oracle.check("while idle", allIsWell);
  require(writes() === before, "monitoring wakes nobody", () => `writes: ${before}, then ${writes()}`);
}
