/** What each of `noisy-tenants.ts` does to a neighbor's calls, to the isolate's memory, and to the leader. */

import { fileURLToPath } from "node:url";
import { connectInspector, exposeGc, inspectorTarget } from "../inspector.ts";
import { liveMegabytes, peakDuring } from "../live-memory.ts";
import { Client } from "../regions/client.ts";
import { type DistantCluster, LEADER, setups, withDistantCluster } from "../regions/cluster.ts";
import type { Row } from "../regions/row.ts";
import * as noisy from "./noisy-tenants.ts";
import { atMost } from "./shop.ts";

const entryPoint = fileURLToPath(new URL("../worker/neighbors.ts", import.meta.url));

interface Case {
  readonly act: typeof noisy.nestCalls;
  readonly nodes?: number;
  readonly plan?: "free";
}

const cases: Readonly<Record<string, Case>> = {
  "hanging-jobs": { act: noisy.hangBesideLargeStates },
  "large-state": { act: noisy.churnLargeState },
  "multiplying-timers": { act: noisy.multiplyTimers },
  "hanging-megabytes": { act: noisy.hangLargeRecords },
  "nested-calls": { act: noisy.nestCalls, plan: "free" },
  "stuck-handler": { act: noisy.callStuckHandler },
  "timer-burst": { act: (client) => noisy.burstTimers(client, 15_000) },
  "timer-flood": { act: (client) => noisy.burstTimers(client, 50_000), nodes: 1 },
};

/** A row for each case, by its name in `--only`. All objects share one isolate, and so its memory. */
export const neighborGoals = Object.fromEntries(
  Object.entries(cases).map(([name, { act, nodes, plan = "paid" }]) => {
    const worker = { entryPoint, strict: {}, inspect: true, vars: { TIMBERLINE_PLAN: plan } };
    const setup = { ...setups.three, regions: setups.three.regions.slice(0, nodes), worker };
    const measure = (trace: boolean) => {
      exposeGc();
      return withDistantCluster(setup, trace, (cluster) => watchNeighbor(cluster, name, act));
    };
    return [name, measure];
  }),
);

async function watchNeighbor(cluster: DistantCluster, name: string, act: Case["act"]): Promise<Row[]> {
  await cluster.resetLeaders();
  const accounts = new Client(cluster.url, LEADER).library.handler("accounts");
  const callMs = async (): Promise<number> => {
    const beganAt = performance.now();
    await accounts.call("neighbor/accounts/0", { json: { notes: 1_000 } }, { timeout: "2m" });
    return performance.now() - beganAt;
  };
  const term = async (): Promise<number> => (await cluster.status())[0]?.term ?? Number.NaN;
  await callMs();
  const termBefore = await term();
  const inspector = await connectInspector(await inspectorTarget(await cluster.inspectorUrl()));
  try {
    const harm = act(new Client(cluster.url, LEADER).library);
    const [ms, megabytes] = await Promise.all([
      peakDuring(harm, 100, callMs),
      peakDuring(harm, 3_000, () => liveMegabytes(cluster, inspector)),
    ]);
    return [
      atMost(`${name}: a neighbor's slowest call`, ms, 3_000),
      atMost(`${name}: the isolate's memory, MB`, megabytes, 96),
      atMost(`${name}: elections`, (await term()) - termBefore, 0),
    ];
  } finally {
    inspector.close();
  }
}
