import { fetchUntilOk } from "../../../src/tools/local/requests.ts";
import type { Runtime } from "../../../src/tools/local/runtime.ts";
import { recordsPath, withTimberline } from "../cluster.ts";
import { applyLoad } from "../load.ts";
import { storageDirectory } from "../machine.ts";
import { processorUs } from "../processor.ts";
import { median } from "../statistics.ts";
import { printTable } from "../table.ts";

const LOGS = 1_000;
const CONNECTIONS = 64;

/**
 * Shows how shards divide the work. All objects share one thread here, so the rate says nothing about
 * Cloudflare. What counts is the work of the busiest object.
 */
export async function printShards(counts: readonly string[], seconds: number): Promise<void> {
  const rows = [];
  for (const shards of counts) {
    const options = { vars: { TIMBERLINE_SHARDS: shards } };
    rows.push({
      shards,
      ...(await withTimberline(storageDirectory(false), options, (cluster) => measure(cluster, seconds))),
    });
  }
  console.log(
    `Appends of one record to ${LOGS} logs, ${CONNECTIONS} at a time. Requests and rows are for 1,000 appends.`,
  );
  printTable(rows);
}

async function measure({ url, pid }: Runtime, seconds: number): Promise<Record<string, string>> {
  const create = (at: number) => fetchUntilOk(new URL(`/v1/logs/log-${at}`, url), { method: "PUT" });
  for (let at = 0; at < LOGS; at += 50)
    await Promise.all(Array.from({ length: 50 }, (_, nth) => create(at + nth)));
  let sent = 0;
  const next = () =>
    ({
      method: "POST",
      path: recordsPath(`log-${sent++ % LOGS}`),
      contentType: "text/plain",
      body: "x".repeat(100),
    }) as const;
  const load = () => applyLoad({ url, connections: CONNECTIONS, seconds, requests: () => next });
  // The first load warms up.
  await load();
  const [before, beforeUs] = [await metricsOf(url), await processorUs([pid()])];
  const { requests: appends } = await load();
  const [afterUs, after] = [await processorUs([pid()]), await metricsOf(url)];
  const growthOf = (name: string): readonly number[] =>
    [...after]
      .filter(([series]) => series.startsWith(`timberline_node_${name}_total{`))
      .map(([series, value]) => ((value - (before.get(series) ?? 0)) * 1_000) / appends);
  const [requests, rows] = [growthOf("received_requests"), growthOf("rows_written")];
  return {
    "requests at the busiest object": Math.max(...requests).toFixed(0),
    "at all": requests.reduce((sum, one) => sum + one).toFixed(0),
    "rows at the busiest object": Math.max(...rows).toFixed(0),
    "processor µs an append, all objects": ((afterUs - beforeUs) / appends).toFixed(0),
    "list of 100, ms": await timeOf(new URL("/v1/logs?limit=100", url)),
    "metrics, ms": await timeOf(new URL("/metrics", url)),
  };
}

/** The value of each series of `/metrics`. */
async function metricsOf(url: string): Promise<ReadonlyMap<string, number>> {
  const text = await (await fetch(new URL("/metrics", url))).text();
  return new Map(
    Array.from(text.matchAll(/^(\w+\{.*\}) (\S+)$/gm), ([, series = "", value]) => [series, Number(value)]),
  );
}

/** The median time of a request, in milliseconds. */
async function timeOf(url: URL): Promise<string> {
  const timesMs: number[] = [];
  for (let round = 0; round < 9; round += 1) {
    const startedAt = performance.now();
    const response = await fetch(url);
    await response.arrayBuffer();
    if (!response.ok) throw new Error(`${url.pathname}: ${response.status}`);
    timesMs.push(performance.now() - startedAt);
  }
  return median(timesMs).toFixed(0);
}
