/** A member catches up on a live cluster, 148 ms from its leader, while clients write 1 MB/s. */

import { randomBytes } from "node:crypto";
import { setTimeout } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { request } from "undici";
import { fetchUntilOk } from "../../../src/tools/local/requests.ts";
import { LOG, recordsPath } from "../cluster.ts";
import { connectInspector, exposeGc, inspectorTarget } from "../inspector.ts";
import { liveMegabytes, peakDuring } from "../live-memory.ts";
import { type DistantCluster, setups, withDistantCluster } from "../regions/cluster.ts";
import type { Figure } from "./figure.ts";

const MB = 1_000_000;
const MIB = 1_048_576;

const FILL_CONNECTIONS = 4;
const APPENDS_PER_SECOND = 10;
const SAMPLE_EVERY_MS = 3_000;
const WAIT_MS_MAX = 1_200_000;

/** Node 3 loses its storage, and the leader replaces it. */
export function measureReplacement(isQuick: boolean): Promise<readonly Figure[]> {
  const bytes = (isQuick ? 100 : 1_000) * MB;
  return withLog(async (cluster) => {
    await fill(cluster, bytes);
    await request(`${cluster.url}/v1/local/nodes/3/abort?erase=true`, { method: "POST" });
    return timeUnderLoad(cluster, "a replacement", bytes, async () => {
      const [shard] = await cluster.status();
      return shard?.members.some(({ id, suffrage }) => id > 3 && suffrage === "voter") === true;
    });
  });
}

/** Node 3 returns after an outage of its region. */
export function measureReturn(isQuick: boolean): Promise<readonly Figure[]> {
  const bytes = (isQuick ? 50 : 200) * MB;
  return withLog(async (cluster) => {
    await cluster.distance.fault("weur", "fail");
    await fill(cluster, bytes);
    const end = await commitIndexAt(cluster, 1);
    await cluster.distance.heal("weur");
    const hasAll = async () => (await commitIndexAt(cluster, 3)) >= end;
    return timeUnderLoad(cluster, "a catch-up from the log", bytes, hasAll);
  });
}

async function commitIndexAt({ url }: DistantCluster, node: number): Promise<number> {
  type Members = readonly { readonly id: number; readonly commit_index?: number }[];
  const { members } = await fetchUntilOk<{ readonly members: Members }>(new URL("/v1/cluster", url));
  return members.find(({ id }) => id === node)?.commit_index ?? 0;
}

function withLog<T>(use: (cluster: DistantCluster) => Promise<T>): Promise<T> {
  exposeGc();
  const entryPoint = fileURLToPath(new URL("../worker/collecting.ts", import.meta.url));
  const worker = { entryPoint, inspect: true, vars: { TIMBERLINE_PLAN: "paid" } };
  return withDistantCluster({ ...setups.three, worker }, false, async (cluster) => {
    await fetchUntilOk(new URL(`/v1/logs/${LOG}`, cluster.url), { method: "PUT" });
    return use(cluster);
  });
}

/** Makes one attempt, and returns whether it succeeded. */
async function append({ url }: DistantCluster, record: Uint8Array): Promise<boolean> {
  const init = { method: "POST", headers: { "content-type": "application/octet-stream" }, reset: true };
  const { statusCode, body } = await request(url + recordsPath(LOG), { ...init, body: record });
  const text = await body.text();
  if (statusCode >= 400 && statusCode < 500 && statusCode !== 429) throw new Error(text);
  return statusCode < 300;
}

async function fill(cluster: DistantCluster, bytes: number): Promise<void> {
  const record = randomBytes(MB / 2);
  const writeShare = async (): Promise<void> => {
    for (let done = 0; done < bytes / FILL_CONNECTIONS; )
      if (await append(cluster, record)) done += record.length;
  };
  await Promise.all(Array.from({ length: FILL_CONNECTIONS }, writeShare));
  await cluster.resetLeaders();
}

async function until(isDone: () => Promise<boolean>): Promise<void> {
  for (const end = performance.now() + WAIT_MS_MAX; !(await isDone()); await setTimeout(250))
    if (performance.now() > end) throw new Error("The member did not catch up.");
}

async function timeUnderLoad(
  cluster: DistantCluster,
  name: string,
  bytes: number,
  isDone: () => Promise<boolean>,
): Promise<readonly Figure[]> {
  const inspector = await connectInspector(await inspectorTarget(await cluster.inspectorUrl()));
  const record = randomBytes(MB / APPENDS_PER_SECOND);
  const appends: Promise<boolean>[] = [];
  const load = setInterval(() => appends.push(append(cluster, record)), 1_000 / APPENDS_PER_SECOND);
  const began = performance.now();
  const sample = () => liveMegabytes(cluster, inspector);
  const peak = await peakDuring(until(isDone), SAMPLE_EVERY_MS, sample).finally(() => {
    clearInterval(load);
    inspector.close();
  });
  const seconds = (performance.now() - began) / 1_000;
  const failed = (await Promise.all(appends)).filter((isStored) => !isStored).length;
  const detail = `${bytes / MB} MB in ${seconds.toFixed()} s`;
  return [
    { what: `MiB/s: ${name}`, value: bytes / MIB / seconds, goal: undefined, detail },
    { what: `failed appends: ${name}`, value: failed, goal: 0, detail: `of ${appends.length}` },
    { what: `memory in MB: ${name}`, value: peak, goal: 96, detail: "all nodes and the Worker together" },
  ];
}
