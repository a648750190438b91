/**
 * Injects the faults of a plan. Each is due after a number of answered batches, not at a fixed time, so the
 * faults keep pace with the writers on both fast and slow machines.
 */

import { setTimeout } from "node:timers/promises";
import type { RegionFault } from "../../../../src/tools/distance/protocol.ts";
import { currentLeader } from "../../../../src/tools/local/requests.ts";
import type { Conditions } from "../../../../src/tools/strict/rules.ts";
import { statusOf } from "../../../support/cluster/requests.ts";
import { shardName, shardQuery, shardWith } from "../../../support/cluster/shards.ts";
import { bothWays, type CallFaultCounts, type Network, OTHER_SHARDS, WORKER } from "../worker/network.ts";
import { ask } from "./ask.ts";
import { backUp } from "./backup.ts";
import { fillStorage } from "./fill-storage.ts";
import { damageRow, loseStorage } from "./healing.ts";
import type { FaultPlan } from "./plan.ts";
import { type Scene, WAIT_TIMEOUT_MS } from "./scene.ts";
import { besideSplit } from "./splits.ts";
import { until } from "./until.ts";

/** How often the runners of a shard are aborted in a row, each time in the middle of something else. */
const runnersLost = { times: 5, apartMs: 100 };
/** A deployment reaches the objects all at once, or this far apart, or twice as far. */
const updatesApartMs = 100;
/** How long the network is disturbed: some election timeouts. */
const disturbedMs = 2_000;
/** How far the clock may jump, before it jumps back. */
const shiftsMs = [-5_000, 3_000, 7_000];
/** How long the cluster may take to fall asleep. */
const asleepMs = 3_000;

/** Lets each fault strike once its number of batches is answered. */
export async function runFaults(scene: Scene): Promise<void> {
  const { faults } = scene.plan;
  const holdFrom = (nth: number): void => {
    scene.heldAt = faults.slice(nth).find(({ split }) => split)?.at ?? Number.POSITIVE_INFINITY;
  };
  holdFrom(0);
  for (const [nth, fault] of faults.entries()) {
    if (!(await until(() => scene.settled >= fault.at || scene.over.aborted, WAIT_TIMEOUT_MS))) return;
    if (scene.over.aborted) return;
    await scene.bank?.untilServing();
    const shard = fault.slot === undefined ? null : await shardWith(scene.cluster.url, fault.slot);
    const release = (): void => holdFrom(nth + 1);
    const act = (into?: string) => strike(scene, { ...fault, ...(shard && { shard: shard.id }) }, into);
    await (shard && fault.split ? besideSplit(scene, shard, fault.split, release, act) : act());
  }
}

/** Lets a fault strike now. `into` is the id of the shard that is being split off, if that is known. */
export function strike(scene: Scene, fault: Omit<FaultPlan, "at">, into?: string): Promise<void> {
  scene.say(
    () => `*** ${fault.kind} (${fault.place}) in shard ${fault.shard ?? 0} after ${scene.settled} batches`,
  );
  scene.coverage.count(fault.kind);
  if (fault.shard !== undefined) scene.coverage.count(`fault in shard ${fault.shard}`);
  scene.struckMs.push(scene.now());
  return cause(scene, fault, into);
}

async function cause(
  scene: Scene,
  { kind, place, shard = "0" }: Omit<FaultPlan, "at">,
  into?: string,
): Promise<void> {
  const { members } = await statusIn(scene, shard);
  const leader = async () => (await currentLeader(scene.cluster.url, {}, shardQuery(shard))).leader;
  const cut = (cuts: Network["cuts"]) => disturb(scene, { shard, cuts, faultRate: 0 });
  const nodes = members.map(({ id }) => id);
  const node = nodes[place % nodes.length] ?? 0;
  const others = nodes.filter((one) => one !== node);
  const followerOf = (leader: number): number => (leader === node ? (others[0] ?? 0) : node);
  switch (kind) {
    case "crash leader":
      return crash(scene, shard, [await leader()]);
    case "crash follower":
      return crash(scene, shard, [followerOf(await leader())]);
    case "crash two":
      return crash(scene, shard, others);
    case "crash all":
      return crash(scene, shard, nodes);
    case "crash runners":
      return crashRunners(scene, shard);
    case "deploy":
      return scene.cluster.platform.update(place * updatesApartMs);
    case "move leadership":
      await ask(scene, "POST", `/v1/cluster/leader${shardQuery(shard)}`, { node });
      return;
    case "cut all lines":
      return scene.cutLines();
    case "sleep":
      return whileAsleep(scene, shard, async () => undefined);
    case "crash asleep":
      return whileAsleep(scene, shard, () => crash(scene, shard, nodes));
    case "kill process":
      await scene.cluster.kill();
      return scene.cluster.start();
    case "lose storage":
      await loseStorage(scene, shard, place);
      return;
    case "damage a row":
      await damageRow(scene, shard, place);
      return;
    case "replace a member":
      return replace(scene, shard, node);
    case "fill the storage":
      return fillStorage(scene);
    case "cut off a node":
      return cut([WORKER, OTHER_SHARDS, ...others].flatMap((other) => bothWays(node, other)));
    case "cut off from peers":
      return cut(peerLinks(node, nodes));
    case "cut off a follower, then the leader": {
      const old = await leader();
      await setNetwork(scene, { shard, cuts: peerLinks(followerOf(old), nodes), faultRate: 0 });
      await setTimeout(disturbedMs);
      return cut(peerLinks(old, nodes));
    }
    case "replace a member in a partition": {
      const old = await leader();
      return replace(scene, shard, followerOf(old), peerLinks(old, nodes));
    }
    case "cut one way":
      return cut([{ from: node, to: others[0] ?? WORKER }]);
    case "hang":
    case "hang-in":
    case "hang-out":
      return hang(scene, members.find(({ id }) => id === node)?.region ?? "", kind);
    case "rough network":
      return disturb(scene, { cuts: [], faultRate: 0.1 });
    case "late alarms":
      return impose(scene, { alarmLateMs: 2 * disturbedMs });
    case "retried calls":
      return impose(scene, { dropShare: 0.2 });
    case "two instances":
      return move(scene, shard, nodes);
    case "shift the clock":
      return disturb(scene, { cuts: [], faultRate: 0, aheadMs: shiftsMs[place % shiftsMs.length] ?? 0 });
    case "lose the archive":
      return disturb(scene, { cuts: [], faultRate: 0, losesArchive: true });
    case "crash new nodes":
      return into === undefined ? undefined : crashNew(scene, into, place);
    case "erase a new node":
      if (into !== undefined) await ask(scene, "POST", `/chaos/abort?erase&place=${place + 1}&shard=${into}`);
      return;
    case "cut the shards apart":
      return cut(nodes.flatMap((one) => bothWays(one, OTHER_SHARDS)));
    case "cancel the split":
      if (into !== undefined) await ask(scene, "DELETE", `/v1/cluster/shards/${shard}/splits/${into}`);
      return;
    case "back up":
      return backUp(scene);
  }
}

const peerLinks = (node: number, nodes: readonly number[]): Network["cuts"] =>
  nodes.flatMap((other) => (other === node ? [] : bothWays(node, other)));

async function crashRunners(scene: Scene, shard: string): Promise<void> {
  for (let time = 0; time < runnersLost.times; time += 1) {
    const names = (await ask(scene, "DELETE", `/chaos/runners?shard=${shard}`)) as readonly string[] | null;
    for (const name of names ?? [])
      scene.coverage.count(`crashed runner ${name.split("/").at(-1)} of a pool`);
    await setTimeout(runnersLost.apartMs);
  }
}

/** Crashes one, two or all nodes of a new shard. The API may not know that shard yet. */
async function crashNew(scene: Scene, shard: string, place: number): Promise<void> {
  // One at a time, because candidates call each other: see `restartRegion` in src/tools/distance.
  for (const node of [1, 2, 3].slice(place))
    await ask(scene, "POST", `/chaos/abort?place=${node}&shard=${shard}`);
}

const statusIn = ({ cluster }: Scene, shard: string) => statusOf(cluster.url, shardQuery(shard));

/** Lets a shard fall asleep, but does not insist if something keeps it awake. */
async function whileAsleep(scene: Scene, shard: string, act: () => Promise<void>): Promise<void> {
  scene.isQuietPeriod = true;
  const isAsleep = async () => (await statusIn(scene, shard)).asleep;
  if (await until(isAsleep, asleepMs)) scene.coverage.count("cluster asleep");
  await act();
  scene.isQuietPeriod = false;
}

async function crash(scene: Scene, shard: string, those: readonly number[]): Promise<void> {
  await Promise.all(
    those.map((node) => ask(scene, "POST", `/v1/local/nodes/${node}/abort${shardQuery(shard)}`)),
  );
}

/**
 * Replaces a node by a new one in the same region, and waits until the change is complete. If given, the
 * `cuts` begin just before the leader gets the change.
 */
async function replace(scene: Scene, shard: string, node: number, cuts?: Network["cuts"]): Promise<void> {
  const { configuration, members } = await statusIn(scene, shard);
  const region = members.find(({ id }) => id === node)?.region;
  const change = { add: [{ region }], remove: [node], expected_index: configuration.index };
  const begin = () => ask(scene, "POST", `/v1/cluster/members${shardQuery(shard)}`, change);
  if (cuts === undefined) await begin();
  else await disturb(scene, { shard, cuts, waitsForNewNode: true, faultRate: 0 }, begin);
  const isComplete = async () => (await statusIn(scene, shard)).configuration.state === "stable";
  if (!(await until(isComplete, WAIT_TIMEOUT_MS))) throw new Error("a change of the members never ended");
}

async function hang({ cluster }: Scene, region: string, fault: RegionFault): Promise<void> {
  await cluster.distance.fault(region, fault);
  await setTimeout(disturbedMs);
  await cluster.distance.heal(region);
}

async function impose({ cluster }: Scene, conditions: Conditions): Promise<void> {
  await cluster.platform.set(conditions);
  await setTimeout(disturbedMs);
  await cluster.platform.set({});
}

/** The status is an event for each node, so the second instances begin now. */
async function move(scene: Scene, shard: string, nodes: readonly number[]): Promise<void> {
  for (const node of nodes) await scene.cluster.platform.move(`${shardName(shard)}/${node}`);
  await statusIn(scene, shard);
}

const setNetwork = (scene: Scene, network: Network) => ask(scene, "PUT", "/chaos/network", network);

/** Disturbs the calls of nodes and of the Worker, or their clock, until a while after `meanwhile` ends. */
async function disturb(scene: Scene, network: Network, meanwhile?: () => Promise<unknown>): Promise<void> {
  await setNetwork(scene, network);
  await meanwhile?.();
  await setTimeout(disturbedMs);
  const faultCounts = await setNetwork(scene, { cuts: [], faultRate: 0 });
  for (const [kind, count] of Object.entries((faultCounts ?? {}) as Partial<CallFaultCounts>))
    if (count > 0) scene.coverage.count(`calls ${kind}`, count);
}
