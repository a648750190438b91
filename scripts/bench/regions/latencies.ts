import { randomUUID } from "node:crypto";
import { slowestOfBurst } from "../../../src/tools/rehearsal/burst.ts";
import { measureMs } from "../../../src/tools/rehearsal/protocol.ts";
import { LOG } from "../cluster.ts";
import { Client } from "./client.ts";
import { clientRegions, type DistantCluster, LEADER, shortestMs } from "./cluster.ts";
import { latencyRow, type Row } from "./row.ts";

const SAMPLES = 5;

/** The shortest sample shows the way of the messages, and no load on this machine. */
async function shortest(sample: () => Promise<number>): Promise<number> {
  let leastMs = Number.POSITIVE_INFINITY;
  for (let at = 0; at < SAMPLES; at += 1) leastMs = Math.min(leastMs, await sample());
  return leastMs;
}

interface Latency {
  readonly title: string;
  sample(client: Client): Promise<number>;
}

export const latencies: Readonly<Record<string, Latency>> = {
  append: { title: "append", sample: (client) => measureMs(() => client.append(LOG)) },
  read: { title: "quiet linearizable read", sample: (client) => measureMs(() => client.read(LOG)) },
  "first-append": {
    title: "first append to a new log",
    sample: (client) => measureMs(() => client.append(randomUUID())),
  },
  session: {
    title: "slowest of a session's 100 appends",
    sample: (client) => slowestOfBurst(client.socket("/v1/sessions"), LOG),
  },
};

/** Creates the log of the latencies, and returns the time of a local read, in milliseconds. */
export async function localReadMs({ url }: DistantCluster): Promise<number> {
  const client = new Client(url, LEADER);
  await client.create(LOG);
  await client.append(LOG);
  return shortest(() => measureMs(() => client.read(LOG, "local")));
}

/** One row for each region of a client. */
export async function measureLatency(
  cluster: DistantCluster,
  { title, sample }: Latency,
  localMs: number,
): Promise<readonly Row[]> {
  const rows: Row[] = [];
  for (const region of clientRegions) {
    const client = new Client(cluster.url, region);
    const [what, limit] = [`${title}, from ${region}`, shortestMs(cluster, region)];
    try {
      rows.push(latencyRow(what, await shortest(() => sample(client)), localMs, limit));
    } catch (error) {
      if (Object(error).cause !== 404) throw error;
      rows.push({ what, measured: null, limit, holds: false, note: "404" });
    }
  }
  return rows;
}
