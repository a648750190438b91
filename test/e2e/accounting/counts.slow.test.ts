/**
 * Processor time is too noisy for a test, so this counts what takes the time. The expected counts are the
 * table in docs/development/benchmarks.md.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { median } from "../../../scripts/bench/statistics.ts";
import { bundleWorker } from "../../../src/tools/local/bundle.ts";
import { startRuntime } from "../../../src/tools/local/runtime.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";
import { type Counts, countsPath, noCounts, payloadBytes } from "./counts.ts";

const entryPoint = fileURLToPath(new URL("./worker/counted.ts", import.meta.url));
const page = readFileSync(new URL("../../../docs/development/benchmarks.md", import.meta.url), "utf8");
const items = Object.keys(noCounts) as (keyof Counts)[];

// The strict runtime would add requests and timers of its own.
const cluster = useCluster({
  entryPoint,
  strict: false,
  vars: {
    TIMBERLINE_HEARTBEAT_MS: "2000",
    TIMBERLINE_ELECTION_TIMEOUT_MS: "8000",
    TIMBERLINE_SLEEP_AFTER_MS: "0",
  },
});

const records = "/v1/logs/orders/records";
const append = { method: "POST", body: "x".repeat(payloadBytes) };

async function send(url: string, init?: RequestInit): Promise<string> {
  const answer = await fetch(url, init);
  expect(answer.status).toBe(200);
  return answer.text();
}

/** The median leaves out the few requests that meet a heartbeat or a background task. */
async function usualCounts(origin: string, request: () => Promise<unknown>): Promise<object> {
  const all: Counts[] = [];
  while (all.length < 21) {
    await request();
    all.push(JSON.parse(await send(origin + countsPath)));
  }
  return Object.fromEntries(items.map((item) => [item, median(all.map((counts) => counts[item]))]));
}

/** It polls, because on a machine that stalls most requests may meet a background task. */
async function expectRow(title: string, origin: string, request: () => Promise<unknown>): Promise<void> {
  const row = page.split("\n").find((line) => line.startsWith(`| ${title} |`)) ?? "";
  const cells = row.split("|").slice(2).map(Number);
  const stated = Object.fromEntries(items.map((item, at) => [item, cells[at]]));
  await expect.poll(() => usualCounts(origin, request)).toEqual(stated);
}

async function startYardstick(className: string): Promise<string> {
  const { url, stop } = await startRuntime({
    name: "yardstick",
    script: await bundleWorker(entryPoint),
    objects: { TIMBERLINE_NODES: className },
    vars: { YARDSTICK: className },
    data: join(cluster.directory, className),
    port: 0,
    strict: false,
  });
  onTestFinished(stop);
  return url;
}

beforeAll(async () => {
  await send(cluster.url + records, append);
});

test("an append", ({ task }) => expectRow(task.name, cluster.url, () => send(cluster.url + records, append)));

test("an append with a producer", async ({ task }) => {
  let seq = 0;
  await expectRow(task.name, cluster.url, () => {
    const headers = { "Producer-Id": "shop", "Producer-Epoch": "0", "Producer-Seq": String(seq++) };
    return send(cluster.url + records, { ...append, headers });
  });
});

test("an append from your Worker's `client`", async ({ task }) => {
  const headers = { "Own-Client": "true" };
  await expectRow(task.name, cluster.url, () => send(cluster.url + records, { ...append, headers }));
});

test("an append to the skeleton", async ({ task }) => {
  const url = await startYardstick("Skeleton");
  await expectRow(task.name, url, () => send(url, append));
});

test.for(["linearizable", "local"])("a %s read", async (consistency, { task }) => {
  await send(cluster.url + records, append);
  // Two batches take turns, because a node keeps the batch that was read last.
  let from = 0;
  await expectRow(task.name, cluster.url, () => {
    from = 1 - from;
    return send(`${cluster.url}${records}?from=${from}&limit=1&consistency=${consistency}`);
  });
});

test("a read from naive", async ({ task }) => {
  const url = await startYardstick("Naive");
  await send(url, append);
  await expectRow(task.name, url, () => send(`${url}/?from=0&limit=1`));
});
