/**
 * Runs one seed of the simulation of a single shard. `README.md` has the map.
 *
 * The seed determines a plan, and the plan determines the nodes, the clients and the faults. An oracle checks
 * every step. Then the faults stop, the cluster must recover, and all answers to clients are checked.
 *
 * The same seed always gives the same run.
 */

import { CodecError } from "../../src/base/packed.ts";
import { bootstrapIdentity, type Identity } from "../../src/raft/configuration.ts";
import { StorageError } from "../../src/store/errors.ts";
import "./fatal-invariants.ts";
import { FinalPhase } from "./checks/final-phase.ts";
import { Finding } from "./checks/finding.ts";
import { audit } from "./checks/judgement.ts";
import { Oracle } from "./checks/oracle.ts";
import { Replay } from "./checks/replay.ts";
import { Histories } from "./clients/history.ts";
import { hasTransactions, startTransactions } from "./clients/transactions.ts";
import { startClients } from "./clients/workload.ts";
import type { Run } from "./summary.ts";
import { Adversary } from "./world/adversary.ts";
import { Bucket } from "./world/bucket.ts";
import { drawPlan } from "./world/draw-plan.ts";
import { Machine } from "./world/machine.ts";
import { Nemesis } from "./world/nemesis.ts";
import { Network } from "./world/network.ts";
import { Surroundings, startQuietPeriods, type World } from "./world/world.ts";

/** Runs a cluster, its clients and its faults for about `events` events, then heals it and judges. */
export function simulate(seed: number, events: number, readable = false): Run {
  const base = new Surroundings(seed, readable, drawPlan(seed));
  const world = Object.assign(base, { oracle: new Oracle(base.plan.options, base.coverage) });
  const finding = attempt(() => play(seed, world, events));
  return world.result(seed, finding);
}

function play(seed: number, world: World, events: number): void {
  const machines: Machine[] = [];
  const network = new Network(world, machines);
  const bucket = new Bucket(world);
  const hire = (identity: Identity): void => {
    if (machines[identity.id - 1] !== undefined) return;
    const machine = new Machine(identity.id, world, network, bucket);
    machines.push(machine);
    machine.watch.onElected = () => adversary.elected(machine);
    machine.watch.onAllAsleep = () => adversary.allAsleep();
    machine.hire(identity);
  };
  const nemesis = new Nemesis(world, machines, network);
  const adversary = new Adversary(world, machines, network, nemesis);
  network.eavesdrop = (from, messages) => adversary.overhear(from, messages);
  const { regions } = world.plan;
  for (const at of regions.keys()) hire(bootstrapIdentity("simulated", at + 1, regions));
  const ground = { world, machines, network, bucket, histories: new Histories(), hire };
  // A follower knows its leader's clock only up to the time of a call, so it tells the leader a slightly
  // later beginning.
  network.onForward = (request) => {
    if (world.plan.clock.isExact && request.kind === "command" && typeof request.beganAt === "number")
      ground.histories.dated(request.command, request.beganAt);
  };
  startClients(ground);
  if (hasTransactions(seed)) startTransactions(world, () => machines);
  startQuietPeriods(world);
  nemesis.start();
  const replay = new Replay(world.oracle.committed);
  while (world.scheduler.events < events && world.scheduler.step()) audit(ground, replay);
  new FinalPhase(ground).run();
  for (const { disk } of machines) disk.recycle();
}

function attempt(run: () => void): string | null {
  const report = console.error;
  // Nodes log an error when they find damaged bytes, which is expected here.
  console.error = () => {};
  try {
    run();
    return null;
  } catch (error) {
    if (error instanceof Finding) return error.message;
    if (error instanceof CodecError || error instanceof StorageError) return `damaged: ${error.message}`;
    throw error;
  } finally {
    console.error = report;
  }
}
