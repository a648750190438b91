/** The time from sending an order until a live reader has its invoice. */
import { pause } from "../../../src/client/pause.ts";
import { roundTripMs } from "../../../src/protocol/platform/round-trips.ts";
import { runAtFixedRate } from "../../../src/tools/cli/measure.ts";
import type { RegionFault } from "../../../src/tools/distance/protocol.ts";
import { moveLeadership } from "../../../src/tools/local/requests.ts";
import { measureMs } from "../../../src/tools/rehearsal/protocol.ts";
import { untilAsleep } from "../cluster.ts";
import { Client } from "../regions/client.ts";
import { clientRegions, type DistantCluster } from "../regions/cluster.ts";
import type { Row } from "../regions/row.ts";
import { median } from "../statistics.ts";
import { atMost, sendOrder, withInvoices, withShop } from "./shop.ts";

/** The goals by the region of the leader and the client, in milliseconds. */
export const latencyGoals = { wnam: 200, weur: 235 };
const SAMPLES = 21;

/** Two round trips to the nearest follower: one for the order, and one for the invoice. */
export const networkMs = (leader: string): number => 2 * roundTripMs(leader, "enam");

export async function measureLatencies(cluster: DistantCluster): Promise<readonly Row[]> {
  const rows: Row[] = [];
  for (const [region, goalMs] of Object.entries(latencyGoals)) {
    await moveLeadership(cluster.url, clientRegions.indexOf(region) + 1);
    const client = new Client(cluster.url, region);
    const tookMs: number[] = [];
    await withInvoices(cluster, region, async (invoiced) => {
      while (tookMs.length < SAMPLES) tookMs.push(await measureMs(() => sendOrder(client).then(invoiced)));
    });
    const note = `the network alone needs ${networkMs(region)}`;
    rows.push(atMost(`order to invoice in ${region}, ms`, median(tookMs), goalMs, note));
  }
  return rows;
}

const OUTAGE_GOAL_MS = 3_000;
/** The orders around a fault. The regions take turns to send them. */
const outageLoad = { rate: 10, seconds: 2 };
/** How long orders flow before a fault strikes a shard that is awake. */
const LEAD_MS = 500;

export type OutageRow = Row & Pick<Outage, "region" | "fault">;

/** Each region hangs and fails in turn: once under load, and once while the shard sleeps. */
export async function measureOutages(trace: boolean): Promise<readonly OutageRow[]> {
  const rows: OutageRow[] = [];
  for (const region of clientRegions)
    for (const fault of ["fail", "hang"] as const) {
      // A region that counts as sick from an earlier fault would give up leadership. So use a new cluster.
      const measure = (isAsleep: boolean): Promise<number> =>
        withShop({}, trace, (cluster) => longestMs(cluster, { region, fault, isAsleep }));
      const [awakeMs, asleepMs] = [await measure(false), await measure(true)];
      const what = `order to invoice while ${region} ${fault}s, ms`;
      const note = `awake ${awakeMs.toFixed(0)}, asleep ${asleepMs.toFixed(0)}`;
      rows.push({ ...atMost(what, Math.max(awakeMs, asleepMs), OUTAGE_GOAL_MS, note), region, fault });
    }
  return rows;
}

interface Outage {
  readonly region: string;
  readonly fault: RegionFault;
  readonly isAsleep: boolean;
}

/** The region stays lost until a reader in another one has all invoices. */
async function longestMs(cluster: DistantCluster, { region, fault, isAsleep }: Outage): Promise<number> {
  const clients = clientRegions.map((one) => new Client(cluster.url, one));
  // A leader that was cut off may not know yet that it has been replaced, so a status would mislead.
  await clients[0]?.read("invoices");
  await moveLeadership(cluster.url, 1);
  return withInvoices(cluster, region === "enam" ? "wnam" : "enam", async (invoiced) => {
    const order = (client: Client) => measureMs(() => sendOrder(client).then(invoiced));
    const strike = () => cluster.distance.fault(region, fault);
    await Promise.all(clients.map(order));
    if (isAsleep) await untilAsleep(cluster.url).then(strike);
    let sent = 0;
    const load = runAtFixedRate(outageLoad, () => order(clients[sent++ % clients.length] as Client));
    const [tookMs] = await Promise.all([load, isAsleep || pause(LEAD_MS).then(strike)]);
    await cluster.distance.heal(region);
    return Math.max(...tookMs);
  });
}
