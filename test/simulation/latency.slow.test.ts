/** What callers in each region wait for, with real distances and a few requests a second. */

import { describe, expect, test } from "vitest";
import { median } from "../../scripts/bench/statistics.ts";
import type { Log } from "../../src/client/log.ts";
import { Timberline } from "../../src/client/timberline.ts";
import { configuredRegions } from "../../src/protocol/platform/placement.ts";
import { roundTripMs } from "../../src/protocol/platform/round-trips.ts";
import type { Cluster } from "./cluster/cluster.ts";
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
  readonly cluster: Cluster;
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
    results.push(await play({ world, cluster, logIn: (region) => logs.get(region) as Log, load }));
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

describe("at ten appends a second from wnam, where the third copy waits for the heartbeat", () => {
  const busy = ({ load, logIn }: Scene): Promise<Call[]> => load(10, appendTo(logIn("wnam")));

  test("no append takes more than 700 ms if the nearer follower hangs", async () => {
    const appends = await measure(fromTheWest, async (scene) => {
      const calls = busy(scene);
      for (let hangs = 0; hangs < 6; hangs += 1) {
        await scene.world.sleep(3_000);
        const heal = scene.cluster.loseRegion("enam", "hang");
        await scene.world.sleep(1_100);
        heal();
      }
      return calls;
    });
    expectWorst(appends.map(durationOf), { above: 300, goalMs: 700 });
  });

  test("a local read in weur lags by at most a heartbeat and the way there", async () => {
    const lags = await measure(fromTheWest, async (scene) => {
      const tails: number[] = [];
      const [appends, reads] = await Promise.all([
        busy(scene),
        scene.load(20, async (number) => {
          tails[number] = (await scene.logIn("weur").describe({ consistency: "local" })).tail;
        }),
      ]);
      return reads.map(({ began }, number) => began - (appends[tails[number] ?? 0]?.ended ?? began));
    });
    expectWorst(lags, { above: 300, goalMs: 600 });
  });

  test("an append from weur still takes one round trip", async () => {
    const [appends] = await measure(fromTheWest, (scene) =>
      Promise.all([scene.load(1, appendTo(scene.logIn("weur"))), busy(scene)]),
    );
    expectMedian(appends.map(durationOf), roundTripMs("weur", "wnam") + 25);
  });

  test("a new reader in weur does not wait for the heartbeat", async () => {
    const waits = await measure(fromTheWest, async (scene) => {
      const log = scene.logIn("weur");
      const tails: number[] = [];
      const poll = async (number: number) => {
        const { tail } = await log.describe({ consistency: "local" });
        tails[number] = tail;
        await log.page({ from: tail, consistency: "local", waitMs: 1_000 });
      };
      const [polls, appends] = await Promise.all([scene.load(0.7, poll), busy(scene)]);
      return polls.map(
        ({ began, ended }, at) => ended - Math.max(began, appends[tails[at] ?? 0]?.began ?? ended),
      );
    });
    // One round trip fetches the entry, and a second one may be needed for its commit.
    const tripMs = roundTripMs("weur", "wnam");
    expectWorst(waits, { above: tripMs, goalMs: 2 * tripMs + 20 });
  });
});

test.each([400, 550, 700, 850])("local polls, %i ms apart, keep no shard awake", async (everyMs) => {
  const isAsleep = await measure(fromTheWest, async ({ world, cluster, logIn }) => {
    for (let number = 0; number < 5; number += 1) await appendTo(logIn("wnam"))(number);
    const { tail } = await logIn("weur").describe();
    const samples: unknown[] = [];
    for (let ms = 0; ms < 10_000; ms += everyMs) {
      world.spawn(logIn("weur").page({ from: tail, consistency: "local", waitMs: 100 }));
      await world.sleep(everyMs);
      if (ms > 3_000) samples.push(cluster.leaders[0]?.status?.asleep);
    }
    return samples;
  });
  expect(new Set(isAsleep)).toEqual(new Set([true]));
});

/** The worst time must also be `above` what it is without deferral, or the scene would show nothing. */
function expectWorst(times: readonly number[], { above, goalMs }: { above: number; goalMs: number }): void {
  const worstMs = Math.max(...times);
  console.log(`at worst ${worstMs.toFixed(0)} ms, in ${times.length} samples`);
  expect(worstMs).toBeGreaterThan(above);
  expect(worstMs).toBeLessThanOrEqual(goalMs);
}

function expectMedian(times: readonly number[], goalMs: number): void {
  console.log(`a median of ${median(times).toFixed(0)} ms, in ${times.length} samples`);
  expect(times.length).toBeGreaterThan(10);
  expect(median(times)).toBeLessThanOrEqual(goalMs);
}
