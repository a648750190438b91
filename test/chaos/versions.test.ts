import { afterAll, beforeAll, expect, test } from "vitest";
import { moveLeadership } from "../../src/local/requests.ts";
import { appendText, createLog, places, readFrom, statusOf } from "../cluster/requests.ts";
import { judgeReplicas } from "./oracle/judge-replicas.ts";
import { WORKER } from "./worker/network.ts";
import { ChaosCluster } from "./world/chaos-cluster.ts";
import { readReplicas } from "./world/replicas.ts";
import { deploy, placesOf } from "./world/versions.ts";

const timeoutMs = 180_000;
const cluster = new ChaosCluster();
beforeAll(() => cluster.start(), timeoutMs);
afterAll(async () => {
  await cluster.stop();
  cluster.remove();
});

const written: string[] = [];

/** A record is appended under each leader, and then every node shows all records. */
async function expectToServe(): Promise<void> {
  const { url } = cluster;
  for (const leader of [1, 2, 3]) {
    await moveLeadership(url, leader);
    const text = `record ${written.length}`;
    const { start } = await appendText(url, "a", text, { id: "writer", seq: written.length });
    expect(start).toBe(written.length);
    written.push(text);
  }
  for (const place of places) {
    const { records } = await readFrom(url, "a", "from=0", place);
    expect(records.map(({ data }) => data)).toEqual(written);
  }
}

/** Once the cluster sleeps. */
async function expectReplicasAlike(): Promise<void> {
  const isAsleep = async () => (await statusOf(cluster.url)).asleep;
  await expect.poll(isAsleep).toBe(true);
  expect(judgeReplicas(readReplicas(cluster.directory))).toEqual([]);
}

test(
  "a cluster serves at each step of an upgrade and of its way back, with all replicas alike",
  async () => {
    const { url } = cluster;
    const nodes = (await placesOf(url)).filter((place) => place !== WORKER);
    await deploy(url, "last", [WORKER, ...nodes]);
    await createLog(url, "a");
    await expectToServe();
    for (const place of [WORKER, ...nodes]) {
      await deploy(url, "present", [place]);
      await expectToServe();
    }
    for (const place of [...nodes, WORKER]) {
      await deploy(url, "last", [place]);
      await expectToServe();
    }
    await expectReplicasAlike();
  },
  timeoutMs,
);
