import { randomUUID } from "node:crypto";
import { runAtFixedRate } from "../../../src/tools/cli/measure.ts";
import { Client } from "./client.ts";
import { clientRegions, type DistantCluster } from "./cluster.ts";
import type { Row } from "./row.ts";

/**
 * The requests of each client in a second. The rate is fixed, so that heartbeats weigh the same with and
 * without jitter.
 */
const RATE = 6;
/** The longest run without jitter, s. */
const BASELINE_S = 60;

/** Load without jitter, and then with round trips that jitter up to threefold. */
export async function measureCalm(cluster: DistantCluster, seconds: number): Promise<readonly Row[]> {
  const terms = async () => (await cluster.status()).reduce((sum, { term }) => sum + term, 0);
  const before = await terms();
  const even = await callsPerThousand(cluster, Math.min(seconds, BASELINE_S));
  await cluster.distance.set("jitter", 3);
  const uneven = await callsPerThousand(cluster, seconds);
  await cluster.distance.set("jitter", 1);
  const changes = (await terms()) - before;
  const compared = (key: keyof typeof even, what: string): Row => {
    const [measured, limit] = [uneven[key], even[key]];
    return { what, measured, limit, holds: measured <= 1.05 * limit, note: "against no jitter" };
  };
  return [
    { what: "calm: changes of leader", measured: changes, limit: 0, holds: changes === 0, note: "new terms" },
    compared("all", "calm: calls for 1,000 requests"),
    compared("requests", "calm: of these, without Raft's messages"),
  ];
}

async function callsPerThousand({ url, distance }: DistantCluster, seconds: number) {
  const writers = clientRegions.map((region) => ({ client: new Client(url, region), log: randomUUID() }));
  await Promise.all(writers.map(({ client, log }) => client.create(log)));
  const requests = writers.flatMap(({ client, log }): (() => Promise<unknown>)[] => [
    () => client.append(log),
    () => client.library.log(log).append({ data: "with producer headers" }),
    () => client.read(log),
  ]);
  const before = await distance.calls();
  let sent = 0;
  await runAtFixedRate({ rate: RATE * writers.length, seconds }, async () =>
    requests[sent++ % requests.length]?.(),
  );
  const after = await distance.calls();
  const to = (path: string): number => (1_000 * ((after[path] ?? 0) - (before[path] ?? 0))) / sent;
  const all = Object.keys(after).reduce((sum, path) => sum + to(path), 0);
  return { all, requests: all - to("/messages") };
}
