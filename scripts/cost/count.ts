import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { Timberline } from "../../src/client/index.ts";
import { ELECTION_TIMEOUT_MS } from "../../src/protocol/transport/time.ts";
import type { Load, Work } from "../../src/tools/cli/cost.ts";
import { withCluster } from "../../src/tools/local/cluster.ts";

/** As in wrangler.toml. All else has the values of production in a local cluster too. */
const vars = { TIMBERLINE_ELECTION_TIMEOUT_MS: ELECTION_TIMEOUT_MS, TIMBERLINE_HEARTBEAT_MS: "500" };

/** Twice the election timeout: by then, alarms from the start of the cluster have fired. */
const SETTLE_MS = 2 * Number(ELECTION_TIMEOUT_MS);

/** What the nodes of a local cluster count in a second of a load. */
export async function countWork(load: Load, recordBytes: number, seconds: number): Promise<Work> {
  const directory = await mkdtemp(join(tmpdir(), "timberline-cost-"));
  try {
    const options = { data: join(directory, "data"), nodes: load.nodes, port: 0, vars };
    let work: Work | null = null;
    await withCluster(options, async ({ url }) => {
      work = await countAt(url, load, recordBytes, seconds);
    });
    if (work === null) throw new Error("nothing was counted");
    return work;
  } finally {
    await rm(directory, { recursive: true });
  }
}

async function countAt(url: string, load: Load, recordBytes: number, seconds: number): Promise<Work> {
  const log = new Timberline({ url }).log("cost");
  await log.create();
  const stop = new AbortController();
  const readers = Array.from({ length: load.readers }, async () => {
    for await (const _ of log.tail({ signal: stop.signal }));
  });
  const ended = Promise.allSettled(readers);
  const append = () => log.append({ data: "x".repeat(recordBytes) });
  await append();
  await setTimeout(SETTLE_MS);
  const before = await countersOf(url, load.nodes);
  const count = Math.max(1, Math.round(load.appendsPerS * seconds));
  const beganAt = performance.now();
  for (let at = 1; at <= count; at += 1) {
    await append();
    await setTimeout(Math.max(0, beganAt + (at * 1_000) / load.appendsPerS - performance.now()));
  }
  const tookS = (performance.now() - beganAt) / 1_000;
  const after = await countersOf(url, load.nodes);
  stop.abort();
  await ended;
  return {
    // Each node was asked for its metrics once.
    requests: (after.requests - before.requests - load.nodes) / tookS,
    rows: (after.rows - before.rows) / tookS,
    activeS: (after.activeS - before.activeS) / tookS,
  };
}

async function countersOf(url: string, nodes: number): Promise<Work> {
  const text = await (await fetch(new URL("/metrics", url))).text();
  const sumOf = (name: string): number => {
    const lines = [...text.matchAll(new RegExp(`^timberline_node_${name}_total\\{.*\\} (.*)$`, "gm"))];
    if (lines.length !== nodes) throw new Error(`${lines.length} of ${nodes} nodes told their ${name}`);
    return lines.reduce((sum, [, value]) => sum + Number(value), 0);
  };
  const requests = sumOf("received_requests") + sumOf("alarms") + sumOf("socket_messages") / 20;
  return { requests, rows: sumOf("rows_written"), activeS: sumOf("active_seconds") };
}
