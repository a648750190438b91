/** Faults at random times, and at both ends of a running snapshot. */

import type { InstallSnapshot } from "../../../src/raft/messages.ts";
import type { NodeId } from "../../../src/raft/types.ts";
import { strikes } from "../world/world.ts";
import type { SnapshotCluster } from "./cluster.ts";
import type { SnapshotMachine } from "./machine.ts";
import { TIMEOUT_MS } from "./plan.ts";

type Strike = (cluster: SnapshotCluster, victim: SnapshotMachine) => void;

/** Most outages are short. A few outlast a pin. */
const drawOutageMs = ({ world: { random } }: SnapshotCluster): number =>
  random.float() * TIMEOUT_MS * random.pick([1, 4, 4, 16]);

function cut(cluster: SnapshotCluster, isCut: (from: NodeId, to: NodeId) => boolean): void {
  cluster.cuts.add(isCut);
  cluster.world.scheduler.after(drawOutageMs(cluster), () => cluster.cuts.delete(isCut));
}

const faults = Object.entries<Strike>({
  restart: (_, victim) => victim.crash(0),
  crash: (cluster, victim) => victim.crash(drawOutageMs(cluster)),
  "restart of all": ({ members }) => {
    for (const member of members) member.crash(0);
  },
  isolation: (cluster, { id }) => cut(cluster, (from, to) => from === id || to === id),
  "no message in": (cluster, { id }) => cut(cluster, (_, to) => to === id),
  "no message out": (cluster, { id }) => cut(cluster, (from) => from === id),
  "disk full": (cluster, victim) => victim.faults.fill(drawOutageMs(cluster)),
  "leadership transfer": ({ leaders, members, world }) =>
    leaders[0]?.cycle(({ raft }, now) => {
      raft.wake(now);
      raft.transfer(world.random.pick(members).id, now);
    }),
});

/** A shard has at least three voters, so one lost member at a time is inside the fault model. */
function strike(cluster: SnapshotCluster, victim: SnapshotMachine, when: string): void {
  const { random, coverage, trace, scheduler } = cluster.world;
  const { members } = cluster;
  const mayLose = members.includes(victim) && !members.some(({ hasLostStorage }) => hasLostStorage);
  const [name, fault] =
    mayLose && random.chance(0.05) ? ["storage lost", () => victim.loseStorage()] : random.pick(faults);
  coverage.count(`fault: ${name}${when}`);
  trace.say(scheduler.now, () => `n${victim.id}: ${name}`);
  fault(cluster, victim);
}

export function startFaults(cluster: SnapshotCluster): void {
  const { world } = cluster;
  const { random, plan } = world;
  world.repeat(TIMEOUT_MS * random.pick([4, 10]), () => strike(cluster, random.pick(cluster.members), ""));
  const chunks: InstallSnapshot[] = [];
  cluster.afterChunk = (chunk) => {
    const { from, to, term } = chunk;
    const earlier = chunks.filter(
      (old) => old.to === to && old.term === term && old.base.index < chunk.base.index,
    );
    // Chance alone seldom brings a chunk of an earlier snapshot just when it would fit.
    if (earlier.length > 0 && strikes(world, 0.1, "earlier snapshots replayed"))
      cluster.machines[to - 1]?.receive(earlier);
    chunks.push(chunk);
    if (world.healed || !random.chance(plan.ambush)) return;
    const victim = cluster.machines[random.pick([from, to]) - 1];
    if (victim !== undefined)
      strike(cluster, victim, victim.id === from ? ", at a sender" : ", at a receiver");
  };
}

export function endFaults({ world, cuts, machines }: SnapshotCluster): void {
  world.healed = true;
  world.quietUntil = 0;
  cuts.clear();
  for (const machine of machines) {
    machine.faults.heal();
    if (machine.running === null) machine.crash(0);
  }
}
