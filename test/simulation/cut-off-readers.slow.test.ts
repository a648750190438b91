/** Each kind of live reader of the real client, at a node that loses touch with its leader. */

import { expect, test } from "vitest";
import { Timberline } from "../../src/client/timberline.ts";
import { isNightly } from "../support/suite/nightly.ts";
import type { Barrier } from "./cluster/cluster.ts";
import { Deployments } from "./cluster/deployments.ts";
import { Edge } from "./cluster/edge.ts";
import { regions, steadyPlan } from "./cluster/plan.ts";
import { runScene } from "./cluster/run.ts";
import type { ClusterWorld } from "./cluster/world.ts";
import { LotCode, lotLogs } from "./workloads/states/lot-code.ts";
import { firstShape, HANDLER } from "./workloads/states/shapes.ts";

const log = lotLogs.replace("*", "a");

/** Yields the number of records that it has seen. */
type Reader = (client: Timberline, signal: AbortSignal) => AsyncIterable<number>;

const readers = new Map<string, Reader>();
for (const via of ["websocket", "events", "poll"] as const) {
  readers.set(`a state via ${via}`, async function* (client, signal) {
    for await (const { position } of client.handler(HANDLER).follow(log, { via, signal })) yield position;
  });
  for (const consistency of ["linearizable", "local", "cached"] as const) {
    if (via === "websocket" && consistency === "cached") continue;
    readers.set(`${consistency} records via ${via}`, async function* (client, signal) {
      for await (const { seq } of client.log(log).tail({ via, consistency, signal })) yield seq + 1;
    });
  }
}

/** Node 1 leads, and the readers are near node 3. */
const cuts: Record<string, Barrier> = {
  "the link to the leader is cut": (from, to) => from.id + to.id === 4,
  "only the leader's messages are lost": (from, to) => from.id === 1 && to.id === 3,
  "only the answers to the leader are lost": (from, to) => from.id === 3 && to.id === 1,
  "all links of the node are cut": (from, to) => (from.id === 3) !== (to.id === 3),
};

/** Appends twice a second. Returns the longest time that a record took to reach the reader. */
async function longestDelayMs(world: ClusterWorld, reader: Reader, cut: Barrier): Promise<number> {
  const deployments = new Deployments(world);
  const { cluster } = deployments;
  const code = new LotCode(world, () => cluster.oracle);
  deployments.deploy("states", [code.define(firstShape)]);
  const [near, far] = [new Edge(cluster, "wnam"), new Edge(cluster, "weur")];
  await cluster.bootstrap();
  const writer = new Timberline(near.clientOptions).log(log);
  await writer.create();

  const appendedAt: number[] = [];
  let [seen, longestMs] = [0, 0];
  const stop = new AbortController();
  const read = async (): Promise<void> => {
    for await (const count of reader(new Timberline(far.clientOptions), stop.signal)) seen = count;
  };
  world.spawn(read().catch((error) => expect(error).toBe(stop.signal.reason)));
  for (let nth = 0; nth < 28; nth++) {
    await world.sleep(400);
    if (nth === 5) cluster.cut(cut);
    await writer.append([code.recordFor({ isQuiet: false, isCall: false })]);
    appendedAt.push(world.scheduler.now);
    longestMs = Math.max(longestMs, world.scheduler.now - (appendedAt[seen] ?? Infinity));
  }
  stop.abort();
  return longestMs;
}

const cases = [...readers].flatMap(([kind, reader], row) =>
  Object.entries(cuts)
    .filter((_, column, { length }) => isNightly || column === row % length)
    .map(([fault, cut]) => [kind, fault, reader, cut] as const),
);

test.each(cases)("a reader of %s moves well within 10 s if %s", async (_, __, reader, cut) => {
  const plan = steadyPlan(1, regions.slice(0, 3), { TIMBERLINE_LEADER_REGIONS: "wnam" });
  const { finding } = await runScene(plan, async (world) => {
    expect(await longestDelayMs(world, reader, cut)).toBeLessThan(7_000);
  });
  expect(finding).toBeNull();
});
