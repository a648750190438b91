import { fileURLToPath } from "node:url";
import { startCluster } from "../../../src/local/cluster.ts";
import { crashLeader, untilServed } from "../../../src/local/requests.ts";
import { ELECTION_TIMEOUT_MS } from "../../../src/transport/time.ts";
import { LOG, recordsPath, untilAsleep } from "../cluster.ts";
import { withDirectory } from "../directory.ts";
import { RECORD } from "../works.ts";

const WORKER = fileURLToPath(new URL("../worker/regions.ts", import.meta.url));

/** A cluster whose nodes are as far apart as their regions. Times are in ms. */
export interface DistantCluster {
  /** Appends a record from a region. */
  append(from: string): Promise<number>;
  /** Reads a record from a region, at the nearest member. */
  read(from: string, consistency: "linearizable" | "local"): Promise<number>;
  lead(region: string): Promise<void>;
  crashLeader(): Promise<void>;
  untilAsleep(): Promise<void>;
}

/** The nodes have the timing of production, but leadership moves only when it is told to. */
export async function withDistantCluster(
  directory: string,
  regions: readonly string[],
  use: (cluster: DistantCluster) => Promise<void>,
): Promise<void> {
  await withDirectory(directory, async (data) => {
    const vars = {
      REGIONS: regions.join(","),
      ELECTION_TIMEOUT_MS,
      HEARTBEAT_MS: "500",
      FOLLOW_WRITERS: "off",
    };
    const { url, stop } = await startCluster({
      data,
      nodes: regions.length,
      port: 0,
      strict: false,
      vars,
      entryPoint: WORKER,
    });
    try {
      await untilServed(new URL(`/v1/logs/${LOG}`, url), { method: "PUT" });
      await use(distantCluster(url, regions));
    } finally {
      await stop();
    }
  });
}

function distantCluster(url: string, regions: readonly string[]): DistantCluster {
  const records = new URL(recordsPath(LOG), url);
  const timed = async (address: URL, from: string, init: RequestInit): Promise<number> => {
    const startedAt = performance.now();
    await untilServed(address, { ...init, headers: { "content-type": "text/plain", "bench-client": from } });
    return performance.now() - startedAt;
  };
  return {
    append: (from) => timed(records, from, { method: "POST", body: RECORD }),
    read: (from, consistency) => timed(new URL(`?from=-1&consistency=${consistency}`, records), from, {}),
    async lead(region) {
      const body = JSON.stringify({ node: regions.indexOf(region) + 1 });
      const headers = { "content-type": "application/json" };
      await untilServed(new URL("/v1/cluster/leader", url), { method: "POST", headers, body });
    },
    crashLeader: async () => void (await crashLeader(url)),
    untilAsleep: () => untilAsleep(url),
  };
}
