import { afterAll, beforeAll, expect, test } from "vitest";
import { statusOf } from "../../support/cluster/requests.ts";
import { HttpWriter } from "./clients/http-writer.ts";
import { outcomeOf } from "./run-seed.ts";
import { ChaosCluster } from "./world/chaos-cluster.ts";
import { liveReaderForms } from "./world/draw-plan.ts";
import { damageRow, flawsLeft, loseStorage } from "./world/healing.ts";
import type { LogPlan, Plan } from "./world/plan.ts";
import { Scene, WAIT_TIMEOUT_MS } from "./world/scene.ts";
import { plainWriter } from "./world/splits.ts";
import { until } from "./world/until.ts";

/** Only a run that hangs takes this long, even on a busy machine. */
const timeoutMs = 600_000;
/** How long the cluster may take to replace a node. */
const healingMs = 60_000;
/** The longest pause of a client. */
const thinkMsMax = 300;

const log: LogPlan = { name: "orders", kind: "text", closes: true };

const plan: Plan = {
  seed: 1,
  logs: [log],
  writers: [],
  liveReaders: [...liveReaderForms, ...liveReaderForms].map((form, at) => ({
    name: `reader${at} (${form})`,
    form,
    log,
    joinsAt: at < liveReaderForms.length ? 0 : 1,
    near: (at % 3) + 1,
    isLocal: at % 2 === 0,
    from: "earliest",
    credit: 65_536,
    leavesAfterMax: null,
  })),
  readers: [{ name: "reader", log, thinkMsMax }],
  consumers: [],
  faults: [],
  isRough: false,
  keeperThinkMsMax: thinkMsMax,
};

const cluster = new ChaosCluster();
beforeAll(() => cluster.start());
afterAll(async () => {
  await cluster.stop();
  cluster.remove();
});

test(
  "under writers and readers, the cluster replaces a node without its database, and then a leader with a damaged row",
  async () => {
    const { findings } = await outcomeOf(new Scene(plan, cluster), (scene) => underWriters(scene, heal));
    expect(findings).toEqual([]);
  },
  timeoutMs,
);

async function heal(scene: Scene): Promise<void> {
  await moreBatches(scene);
  await expectReplaced(scene, await loseStorage(scene, "0", 1), "storage-lost", 1);
  await moreBatches(scene);
  const leader = await damageRow(scene, "0", 0, log.name);
  // Half of the live readers join now. They read the log from its beginning, past the damaged row, in all
  // regions.
  scene.settled = 1;
  await expectReplaced(scene, leader, "damaged", 2);
  await moreBatches(scene);
}

/**
 * `count`: the replacements so far, with this one. The checks are soft, because a thrown one would be a
 * finding without details.
 */
async function expectReplaced(scene: Scene, node: number, fault: string, count: number): Promise<void> {
  expect.soft(await flawsLeft(scene, "0", healingMs)).toEqual([]);
  const { voters, last_replacement } = (await statusOf(cluster.url)).configuration;
  expect.soft(voters).not.toContain(node);
  expect.soft(last_replacement).toMatchObject({ node, fault, by: Math.max(...voters), state: "done" });
  const metrics = async () => (await fetch(new URL("/metrics", cluster.url))).text();
  await expect.poll(metrics).toMatch(new RegExp(`^timberline_replacements_total\\{.*\\} ${count}$`, "m"));
}

/** Waits until the writers have got some more batches acknowledged. */
async function moreBatches({ appends }: Scene): Promise<void> {
  const acknowledged = () => appends.filter(({ acknowledgedMs }) => acknowledgedMs !== null).length;
  const goal = acknowledged() + 30;
  expect(await until(() => acknowledged() >= goal, WAIT_TIMEOUT_MS)).toBe(true);
}

/** Writers of both APIs, with and without a producer, append while `work` lasts. */
async function underWriters(scene: Scene, work: (scene: Scene) => Promise<void>): Promise<void> {
  let isDone = false;
  const writing = (["http", "stream", "http"] as const).map((form, at) => {
    const writer = { ...plainWriter, name: `writer${at}`, form, log, isProducer: at < 2, thinkMsMax };
    return new HttpWriter(scene, writer).run(() => isDone);
  });
  try {
    await work(scene);
  } finally {
    isDone = true;
    await Promise.all(writing);
  }
}
