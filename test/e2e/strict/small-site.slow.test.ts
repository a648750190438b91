import { expect, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { IDLE_AFTER_MS, IDLE_POLL_MS, statusPollMs } from "../../../src/dashboard/intervals.ts";
import { ELECTION_TIMEOUT_MS } from "../../../src/isolate/time.ts";
import { type Billed, type BilledUsage, freeDailyLimits } from "../../../src/tools/strict/rules.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";

const cluster = useCluster({
  strict: { plan: "free" },
  vars: { TIMBERLINE_ELECTION_TIMEOUT_MS: ELECTION_TIMEOUT_MS, TIMBERLINE_HEARTBEAT_MS: "500" },
});

/**
 * The usage, once nothing was billed for longer than any alarm of a node takes. A live reader that is billed
 * for waiting fails here.
 */
async function usageAtRest(): Promise<BilledUsage> {
  let before: BilledUsage | null = null;
  const isAtRest = async (): Promise<boolean> => {
    const last = before;
    before = await cluster.platform.usage();
    return JSON.stringify(before) === JSON.stringify(last);
  };
  await expect.poll(isAtRest, { interval: 2 * Number(ELECTION_TIMEOUT_MS) }).toBe(true);
  return cluster.platform.usage();
}

/** What one act is billed, with all that follows from it. */
async function costOf(act: () => Promise<unknown>): Promise<BilledUsage> {
  await cluster.platform.beginDay();
  await act();
  const usage = await usageAtRest();
  expect(usage.refused).toEqual({});
  return usage;
}

test("the day of a small site takes less than half of the free plan", async ({ annotate }) => {
  const client = new Timberline({ url: cluster.url });
  const log = client.log("visits");
  await log.create();
  await Promise.all(Array.from({ length: 100 }, () => log.append({ data: "x".repeat(1_000) })));
  await usageAtRest();

  // Between two looks the nodes leave memory. No view asks for more than the status and the metrics.
  const look = await costOf(async () => {
    for (const node of [1, 2, 3]) await cluster.platform.move(`main/${node}`);
    await client.cluster().status();
    await client.cluster().metrics();
  });
  const reader = log.tail({ from: 100 })[Symbol.asyncIterator]();
  const append = await costOf(() => Promise.all([reader.next(), log.append({ data: "x".repeat(1_000) })]));
  const read = await costOf(async () => (await fetch(`${cluster.url}/v1/logs/visits/records`)).text());
  await reader.return?.();

  // Each append and each read starts the nodes too, which costs less than a look.
  const looks = IDLE_AFTER_MS / statusPollMs.nodes + 86_400_000 / IDLE_POLL_MS + 200;
  for (const item of Object.keys(freeDailyLimits) as (keyof Billed)[]) {
    const day = looks * look[item] + 100 * (append[item] + read[item]);
    await annotate(`${item}: ${Math.round(day)} of ${Math.round(freeDailyLimits[item])}`);
    expect(day, item).toBeGreaterThan(0);
    expect(day, item).toBeLessThan(freeDailyLimits[item] / 2);
  }
});
