/** Sends the same appends to a cluster and to one plain Durable Object, under the same fault. */

import { randomUUID } from "node:crypto";
import { pause } from "../../../src/client/pause.ts";
import { REGION_HEADER } from "../../../src/tools/distance/protocol.ts";
import { Distance } from "../../../src/tools/local/requests.ts";
import { startWorker } from "../contenders/worker.ts";
import { withDirectory } from "../directory.ts";
import { storageDirectory } from "../machine.ts";
import { type Arrival, arrivals, ORDERS_PER_SECOND, type Producer } from "../reference/workload.ts";
import { quantile } from "../statistics.ts";
import { RECORD } from "../works.ts";
import { Client } from "./client.ts";
import { clientRegions, setups, withDistantCluster } from "./cluster.ts";
import { MEASURED_MS, SETTLE_MS, senders } from "./sickness.ts";

const incidents = ["none", "slow", "flaky", "fail", "all slow"] as const;

export type Incident = (typeof incidents)[number];

/**
 * Where the object and the leader are. `wnam` alone would flatter the cluster: `enam` is the best place for
 * one object, and the worst for the cluster to lose, because its other two nodes are far apart.
 */
const homes = ["wnam", "enam"];

/** The most that the fault model lets all round trips grow. */
const ALL_SLOW_MS = 2_000;

/** An append that takes longer has failed. */
const TIMEOUT_MS = 10_000;

export interface Appends {
  readonly sent: number;
  readonly failed: number;
  /** Of those that succeeded, if any did. */
  readonly times: { readonly medianMs: number; readonly p99Ms: number } | null;
}

export interface IncidentRun {
  readonly incident: Incident;
  readonly home: string;
  readonly plain: Appends;
  readonly cluster: Appends;
}

type Append = (producer: Producer, signal?: AbortSignal) => Promise<unknown>;

/** Each run starts its own servers, so that no diagnosis is left from the last fault. */
export async function measureIncidents(): Promise<{ readonly runs: readonly IncidentRun[] }> {
  const runs: IncidentRun[] = [];
  for (const incident of incidents)
    runs.push(...(await Promise.all(homes.map((home) => measureIncident(incident, home)))));
  return { runs };
}

async function measureIncident(incident: Incident, home: string): Promise<IncidentRun> {
  const load = { perSecond: ORDERS_PER_SECOND, durationMs: SETTLE_MS + MEASURED_MS, from: senders };
  const schedule = [...arrivals(Math.random, load)];
  const measure = async (url: string, append: Append): Promise<Appends> => {
    for (const sender of senders) await append(sender);
    if (incident === "all slow") await new Distance(url).slowLinks(ALL_SLOW_MS);
    else if (incident !== "none") await new Distance(url).fault(home, incident);
    return send(schedule, append);
  };
  const [plain, cluster] = await Promise.all([onPlainObject(home, measure), onCluster(home, measure)]);
  return { incident, home, plain, cluster };
}

type Measure = (url: string, append: Append) => Promise<Appends>;

function onPlainObject(home: string, measure: Measure): Promise<Appends> {
  return withDirectory(storageDirectory(false), async (data) => {
    const vars = { TIMBERLINE_DISTANT: "on", TIMBERLINE_REGIONS: home };
    const { url, stop } = await startWorker("plain-log.ts", "PlainLog", data, vars);
    const append: Append = async ({ region }, signal) => {
      const init = { method: "POST", body: RECORD, headers: { [REGION_HEADER]: region } };
      const { ok, status } = await fetch(`${url}/${randomUUID()}`, { ...init, signal: signal ?? null });
      if (!ok) throw new Error(`The plain object's Worker answered ${status}.`);
    };
    return measure(url, append).finally(stop);
  });
}

function onCluster(home: string, measure: Measure): Promise<Appends> {
  const regions = [home, ...clientRegions.filter((region) => region !== home)];
  return withDistantCluster({ ...setups.three, regions }, false, async ({ url, resetLeaders }) => {
    await resetLeaders();
    const logs = senders.map(({ region }) => new Client(url, region).library.log("log"));
    return measure(url, async ({ id }, signal) => logs[id]?.append({ data: RECORD }, { signal }));
  });
}

/** Failures count from the start, and times once the cluster has had the chance to move its leader. */
async function send(schedule: readonly Arrival[], append: Append): Promise<Appends> {
  const timesMs: number[] = [];
  const requests = schedule.map(async ({ atMs, producer }) => {
    await pause(atMs);
    const sentAt = performance.now();
    await append(producer, AbortSignal.timeout(TIMEOUT_MS));
    if (atMs >= SETTLE_MS) timesMs.push(performance.now() - sentAt);
  });
  const failed = (await Promise.allSettled(requests)).filter(({ status }) => status === "rejected").length;
  timesMs.sort((a, b) => a - b);
  const times =
    timesMs.length === 0 ? null : { medianMs: quantile(timesMs, 0.5), p99Ms: quantile(timesMs, 0.99) };
  return { sent: schedule.length, failed, times };
}
