import { locations, type Region } from "../../../../src/protocol/platform/regions.ts";
import { roundTripMs } from "../../../../src/protocol/platform/round-trips.ts";
import { nodePaths } from "../../../../src/protocol/transport/rpcs.ts";
import type { Cluster } from "../../cluster/cluster.ts";
import { Deployments } from "../../cluster/deployments.ts";
import { DirectClient } from "../../cluster/direct-client.ts";
import { steadyPlan } from "../../cluster/plan.ts";
import { runScene } from "../../cluster/run.ts";

export const regions = ["wnam", "enam", "weur"] as const;

const vars = { TIMBERLINE_PLAN: "paid", TIMBERLINE_LEADER_REGIONS: "wnam", TIMBERLINE_FOLLOW_WRITERS: "off" };

/** Plays a scene without random faults, with the timing of production. The leaders are in wnam. */
export async function inRegions(
  shards: number,
  scene: (cluster: Cluster, deployments: Deployments) => Promise<void>,
  nodes: readonly Region[] = regions,
): Promise<void> {
  const plan = steadyPlan(1, nodes, vars);
  const disk = { ...plan.disk, syncMsMin: 1, syncMsMax: 1 };
  const { finding } = await runScene({ ...plan, shards, disk }, async (world) => {
    const deployments = new Deployments(world);
    const { cluster } = deployments;
    setJitter(cluster, 1);
    await cluster.bootstrap();
    await world.sleep(10_000);
    await scene(cluster, deployments);
    cluster.shutDown();
  });
  if (finding !== null) throw new Error(finding);
}

/** An isolate that has just started. */
export const isolateIn = (cluster: Cluster, region: Region): DirectClient =>
  new DirectClient(cluster, region, { location: locations[region], preferred: undefined });

/** Each way takes between once and `factor` times as long as usual. */
export function setJitter({ network, world }: Cluster, factor: number): void {
  network.distanceMs = (from, to) =>
    (0.5 + roundTripMs(from.region, to.region) / 2) * (1 + world.random.float() * (factor - 1));
}

/** Counts the requests that Workers and nodes send meanwhile. */
export async function requestsDuring({ network }: Cluster, work: () => Promise<unknown>): Promise<number> {
  let requests = 0;
  network.onCall = ({ url }) => {
    if (url.endsWith(nodePaths.request)) requests += 1;
  };
  await work();
  return requests;
}
