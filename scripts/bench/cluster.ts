import { setTimeout } from "node:timers/promises";
import { type ClusterOptions, startCluster } from "../../src/tools/local/cluster.ts";
import { fetchUntilOk } from "../../src/tools/local/requests.ts";
import type { Runtime } from "../../src/tools/local/runtime.ts";
import { withDirectory } from "./directory.ts";

/** The log that the workloads append to. */
export const LOG = "bench";

export const recordsPath = (log: string): string => `/v1/logs/${log}/records`;

const POLL_MS = 100;

/** Resolves when all members sleep. Asking for the status wakes no node. */
export async function untilAsleep(url: string): Promise<void> {
  const status = () => fetchUntilOk<{ readonly asleep: boolean }>(new URL("/v1/cluster", url));
  while (!(await status()).asleep) await setTimeout(POLL_MS);
}

type TimberlineOptions = Pick<ClusterOptions, "vars">;

/** Three nodes in one workerd process, with the log. */
export async function startTimberline(data: string, options: TimberlineOptions = {}): Promise<Runtime> {
  const cluster = await startCluster({ data, nodes: 3, port: 0, strict: false, ...options });
  try {
    await fetchUntilOk(new URL(`/v1/logs/${LOG}`, cluster.url), { method: "PUT" });
    return cluster;
  } catch (error) {
    await cluster.stop();
    throw error;
  }
}

/** Starts a cluster with its storage below `parent`, and stops it when `use` ends. */
export async function withTimberline<T>(
  parent: string,
  options: TimberlineOptions,
  use: (cluster: Runtime) => Promise<T>,
): Promise<T> {
  return withDirectory(parent, async (directory) => {
    const cluster = await startTimberline(directory, options);
    try {
      return await use(cluster);
    } finally {
      await cluster.stop();
    }
  });
}
