/**
 * Runs one seed of the simulation of snapshots: the real Raft core on the real store, with a small state
 * machine. Logs are compacted all the time, so a member that misses a moment needs a snapshot of the map.
 *
 * `watch.ts` and `oracle.ts` check each step. Then the faults stop, and the shard must recover under load.
 */

import { isJoint } from "../../../src/raft/configuration.ts";
import { InvariantError } from "../../../src/raft/types.ts";
import { StorageError } from "../../../src/store/errors.ts";
import { Finding, require } from "../checks/finding.ts";
import type { Run } from "../summary.ts";
import { Surroundings } from "../world/world.ts";
import { SnapshotCluster } from "./cluster.ts";
import type { SnapshotMachine } from "./machine.ts";
import { endFaults, startFaults } from "./nemesis.ts";
import { drawSnapshotPlan, type SnapshotWorld, TIMEOUT_MS } from "./plan.ts";
import { SnapshotWorkload } from "./workload.ts";

/** How long each part of the recovery may take. A storm of messages runs out of events first. */
const RECOVERY_MS = 300 * TIMEOUT_MS;
const RECOVERY_EVENTS = 100_000;

export function simulateSnapshots(seed: number, events: number, readable = false): Run {
  const world = new Surroundings(seed, readable, drawSnapshotPlan(seed));
  try {
    play(world, events);
    return world.result(seed, null);
  } catch (error) {
    if (error instanceof Finding) return world.result(seed, error.message);
    if (error instanceof InvariantError || error instanceof StorageError)
      return world.result(seed, String(error));
    throw error;
  }
}

const isScanning = ({ running }: SnapshotMachine): boolean => Boolean(running?.raft.state.incomingSnapshot);

const hasApplied = ({ running }: SnapshotMachine, index: number): boolean =>
  running !== null && running.storage.map !== null && running.storage.appliedIndex >= index;

function play(world: SnapshotWorld, events: number): void {
  const { scheduler } = world;
  const cluster = new SnapshotCluster(world);
  const workload = new SnapshotWorkload(cluster);
  startFaults(cluster);
  while (scheduler.events < 0.75 * events) scheduler.step();
  // The recovery is hardest if it begins in the middle of a snapshot.
  while (scheduler.events < events && !cluster.members.some(isScanning)) scheduler.step();
  endFaults(cluster);
  commitWithoutLeader(cluster);
  catchUpUnderLoad(cluster, workload);
  comeToRest(cluster);
}

function until({ world: { scheduler, trace } }: SnapshotCluster, goal: string, isDone: () => boolean): void {
  const deadline = scheduler.now + RECOVERY_MS;
  const lastEvent = scheduler.events + RECOVERY_EVENTS;
  trace.say(scheduler.now, () => `waiting until ${goal}`);
  while (!isDone())
    require(scheduler.step() && scheduler.now < deadline && scheduler.events < lastEvent, "progress", () =>
      goal);
}

/** Any majority must do, even one that has just restarted and needs a node with half a map. */
function commitWithoutLeader(cluster: SnapshotCluster): void {
  const { members, leaders, oracle, world } = cluster;
  const down = members.find(({ hasLostStorage }) => hasLostStorage) ?? leaders[0];
  if (members.some(isScanning)) world.coverage.count("reached: the recovery begins with half a map");
  if (world.random.chance(0.5)) for (const member of members) member.crash(0);
  down?.crash(Infinity);
  const before = oracle.committed.length;
  until(cluster, "a majority commits", () => oracle.committed.length > before);
  down?.crash(0);
}

function catchUpUnderLoad(cluster: SnapshotCluster, workload: SnapshotWorkload): void {
  const index = cluster.oracle.committed.length;
  const done = new Set<SnapshotMachine>();
  until(cluster, "each snapshot ends under load", () => {
    const healthy = cluster.members.filter(({ hasLostStorage }) => !hasLostStorage);
    for (const member of healthy) if (hasApplied(member, index)) done.add(member);
    return healthy.every((member) => done.has(member));
  });
  workload.wantsBackup = true;
  until(cluster, "a backup ends under load", () => workload.backedUp >= index);
}

function comeToRest(cluster: SnapshotCluster): void {
  const { world, oracle } = cluster;
  world.quietUntil = Infinity;
  until(cluster, "all members are healthy voters, and have all entries", () => {
    const { configuration, committed } = oracle;
    const isChanging = isJoint(configuration) || configuration.learners.length > 0;
    return !isChanging && cluster.members.every((member) => hasApplied(member, committed.length));
  });
  for (const member of cluster.members) {
    member.running?.watch.compare();
    member.cycle(({ storage }) => storage.requestVacuum());
  }
  until(cluster, "no pin holds a vacuum back", () =>
    cluster.members.every(({ running }) => running?.storage.isVacuuming === false),
  );
}
