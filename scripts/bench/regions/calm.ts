import { randomUUID } from "node:crypto";
import { steadily } from "../../../src/cli/measure.ts";
import { Client } from "./client.ts";
import { clientRegions, type DistantCluster } from "./cluster.ts";
import type { Row } from "./row.ts";

/** The requests of each client in a second. The rate is fixed, so that heartbeats weigh the same with and without jitter. */
const RATE = 6;
/** The longest run without jitter, s. */
const BASELINE_S = 60;

/** Load without jitter, and then with round trips that jitter up to threefold. */
export async function measureCalm(cluster: DistantCluster, seconds: number): Promise<readonly Row[]> {
  const terms = async () => (await cluster.status()).reduce((sum, { term }) => sum + term, 0);
  const before = await terms();
  const even = await callsPerThousand(cluster, Math.min(seconds, BASELINE_S));
  await cluster.distance.set("jitter", 3);
  const measured = await callsPerThousand(cluster, seconds);
  await cluster.distance.set("jitter", 1);
  const changes = (await terms()) - before;
  return [
    { what: "calm: changes of leader", measured: changes, limit: 0, holds: changes === 0, note: "new terms" },
    {
      what: "calm: calls for 1,000 requests",
      measured,
      limit: even,
      holds: measured <= 1.05 * even,
      note: "against no jitter",
    },
  ];
}

async function callsPerThousand({ url, distance }: DistantCluster, seconds: number): Promise<number> {
  const writers = clientRegions.map((region) => ({ client: new Client(url, region), log: randomUUID() }));
  await Promise.all(writers.map(({ client, log }) => client.create(log)));
  const requests = writers.flatMap(({ client, log }): (() => Promise<unknown>)[] => [
    () => client.append(log),
    () => client.library.log(log).append({ data: "with producer headers" }),
    () => client.read(log),
  ]);
  const before = await distance.calls();
  let sent = 0;
  await steadily({ rate: RATE * writers.length, seconds }, async () =>
    requests[sent++ % requests.length]?.(),
  );
  return (1_000 * ((await distance.calls()) - before)) / sent;
}
