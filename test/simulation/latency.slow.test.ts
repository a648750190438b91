/** What callers in each region wait for, with real distances and a few requests a second. */

import { expect, test } from "vitest";
import { median } from "../../scripts/bench/statistics.ts";
import type { Log } from "../../src/client/log.ts";
import { Timberline } from "../../src/client/timberline.ts";
import { configuredRegions } from "../../src/protocol/platform/placement.ts";
import { roundTripMs } from "../../src/protocol/platform/round-trips.ts";
import { Deployments } from "./cluster/deployments.ts";
import { Edge } from "./cluster/edge.ts";
import { steadyPlan } from "./cluster/plan.ts";
import { runScene } from "./cluster/run.ts";
import type { ClusterWorld } from "./cluster/world.ts";
import { bytesOf } from "./workloads/log/checker.ts";

const fromTheWest = ["wnam", "enam", "weur"] as const;
const LOAD_MS = 30_000;

interface Call {
  readonly began: number;
  readonly ended: number;
}

const durationOf = ({ began, ended }: Call): number => ended - began;

interface Scene {
  readonly world: ClusterWorld;
  /** The same log, for a caller in this region. */
  logIn(region: string): Log;
  /** Starts calls at random times, without waiting for answers. */
  load(perSecond: number, call: (number: number) => Promise<unknown>): Promise<Call[]>;
}

/** The first region leads, and a write takes up to a millisecond. */
async function measure<T>(regions: readonly string[], play: (scene: Scene) => Promise<T>): Promise<T> {
  const plan = steadyPlan(1, regions, { TIMBERLINE_PLAN: "paid", TIMBERLINE_FOLLOW_WRITERS: "off" });
  const results: T[] = [];
  const { finding } = await runScene({ ...plan, disk: { ...plan.disk, syncMsMax: 1 } }, async (world) => {
    const { cluster } = new Deployments(world);
    const logs = new Map<string, Log>(
      fromTheWest.map((region) => [region, new Timberline(new Edge(cluster, region).clientOptions).log("a")]),
    );
    await cluster.bootstrap();
    for (const log of logs.values()) await log.create();
    await world.sleep(3_000);

    const load: Scene["load"] = async (perSecond, call) => {
      const calls: Promise<Call>[] = [];
      for (const until = world.scheduler.now + LOAD_MS; world.scheduler.now < until; ) {
        const began = world.scheduler.now;
        calls.push(call(calls.length).then(() => ({ began, ended: world.scheduler.now })));
        await world.sleep((-Math.log(1 - world.random.float()) * 1_000) / perSecond);
      }
      return Promise.all(calls);
    };
    results.push(await play({ world, logIn: (region) => logs.get(region) as Log, load }));
  });
  expect(finding).toBeNull();
  return results[0] as T;
}

const appendTo = (log: Log) => (number: number) => log.append({ bytes: bytesOf(number) });

test.each([
  ["enam", 45],
  ["weur", 85],
])("a live reader in %s gets what was appended in wnam within %i ms", async (region, goalMs) => {
  const delays = await measure(fromTheWest, async ({ world, logIn, load }) => {
    const records = logIn(region).tail({ from: 0, via: "websocket" });
    const arrivals = Array.fromAsync(records, () => world.scheduler.now);
    await world.sleep(1_000);
    const appends = await load(4, appendTo(logIn("wnam")));
    await logIn("wnam").close();
    return (await arrivals).map((time, seq) => time - (appends[seq]?.began ?? 0));
  });
  expectMedian(delays, goalMs);
});

test.each([
  ["wnam", 85],
  ["enam", 100],
  ["weur", 180],
])("a fresh read in %s takes at most %i ms while appends are in flight", async (region, goalMs) => {
  const [appends, reads] = await measure(fromTheWest, ({ logIn, load }) =>
    Promise.all([load(4, appendTo(logIn("wnam"))), load(4, () => logIn(region).describe())]),
  );
  // The leader decides on a no-op when the read reaches it.
  const wayMs = roundTripMs(region, "wnam") / 2;
  const isInFlight = (time: number) => appends.some(({ began, ended }) => began < time && time < ended);
  expectMedian(reads.filter(({ began }) => isInFlight(began + wayMs)).map(durationOf), goalMs);
});

test.each(fromTheWest)("with the default regions, an append from %s takes at most 110 ms", async (region) => {
  const appends = await measure(configuredRegions({}), ({ logIn, load }) => load(4, appendTo(logIn(region))));
  expectMedian(appends.map(durationOf), 110);
});

function expectMedian(times: readonly number[], goalMs: number): void {
  console.log(`a median of ${median(times).toFixed(0)} ms, in ${times.length} samples`);
  expect(times.length).toBeGreaterThan(10);
  expect(median(times)).toBeLessThanOrEqual(goalMs);
}
