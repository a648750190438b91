/** The times of calls, state and timers. Each measurement also checks its results. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { pause } from "../../../src/client/pause.ts";
import { runAtFixedRate } from "../../../src/tools/cli/measure.ts";
import { moveLeadership } from "../../../src/tools/local/requests.ts";
import { measureMs } from "../../../src/tools/rehearsal/protocol.ts";
import { untilAsleep } from "../cluster.ts";
import { Client } from "../regions/client.ts";
import { clientRegions, type DistantCluster, LEADER } from "../regions/cluster.ts";
import type { Row } from "../regions/row.ts";
import { median } from "../statistics.ts";
import { atLeast, atMost, inParallel, withShop } from "./shop.ts";

export const entryPoint = fileURLToPath(new URL("../worker/ledger.ts", import.meta.url));

/** The client is beside the leader. */
type Measure = (client: Client, cluster: DistantCluster) => Promise<Row>;

const inTurn =
  (...measures: readonly Measure[]) =>
  (trace: boolean): Promise<readonly Row[]> =>
    withShop({ worker: { entryPoint } }, trace, async (cluster) => {
      const client = new Client(cluster.url, LEADER);
      const rows: Row[] = [];
      for (const measure of measures) rows.push(await measure(client, cluster));
      return rows;
    });

export const measureCalls = inTurn(oneCall, withdrawals, decisions, backlog);
export const measureCallOutages = inTurn(outages);
export const measureTimers = inTurn(timer, timerWithoutLeader);

/** Returns the new balance, or null if the account would be overdrawn. */
const book = ({ library }: Client, account: string, amount: number): Promise<unknown> =>
  library.handler("ledger").call(`accounts/${account}`, { json: amount });

async function oneCall(client: Client): Promise<Row> {
  const times: number[] = [];
  while (times.length < 21) times.push(await measureMs(() => book(client, "quiet", 1)));
  return atMost("one call, ms", median(times), 200);
}

async function withdrawals(client: Client): Promise<Row> {
  await book(client, "shared", 20);
  const tookMs = await measureMs(async () => {
    const balances = await Promise.all(Array.from({ length: 30 }, () => book(client, "shared", -1)));
    equal(balances.filter((balance) => balance !== null).length, 20);
  });
  equal((await client.library.log("accounts/shared").describe()).tail, 1 + 30);
  return atMost("30 withdrawals at once from one account, ms", tookMs, 600);
}

const DECISIONS = 1_500;

/** The first round warms up the code. */
async function decisions(client: Client): Promise<Row> {
  const round = () => inParallel(DECISIONS, () => book(client, "busy", 1));
  await round();
  const tookMs = await measureMs(round);
  equal(await book(client, "busy", 0), 2 * DECISIONS);
  return atLeast("calls a second to one account, 64 callers", (1_000 * DECISIONS) / tookMs, 250);
}

const SALES = 32_000;

/** The time runs from the request that resumes the handler until a call behind the backlog has its result. */
async function backlog({ library }: Client): Promise<Row> {
  const totals = library.handler("totals");
  const batch = Array.from({ length: 1_000 }, () => ({ json: 1 }));
  await totals.pause();
  for (let sent = 0; sent < SALES; sent += batch.length) await library.log("sales").append(batch);
  const tookMs = await measureMs(async () => {
    await totals.resume();
    equal(await totals.call("sales", { json: 0 }), SALES / 64);
  });
  return atLeast("a backlog in one log with a state of 1 KiB, a second", (1_000 * SALES) / tookMs, 4_000);
}

/** Each region fails and hangs in turn, while calls are in flight. It stays lost until all are answered. */
async function outages(client: Client, cluster: DistantCluster): Promise<Row> {
  const balances = [await book(client, "a", 0)];
  const deposit = () => measureMs(async () => balances.push(await book(client, "a", 1)));
  const longest = new Map<string, number>();
  for (const region of clientRegions)
    for (const fault of ["fail", "hang"] as const) {
      // A leader that was cut off may not know yet that it has been replaced.
      await deposit();
      await moveLeadership(cluster.url, 1);
      const struck = pause(500).then(() => cluster.distance.fault(region, fault));
      const [times] = await Promise.all([runAtFixedRate({ rate: 10, seconds: 2 }, deposit), struck]);
      longest.set(`${region} ${fault}s`, Math.round(Math.max(...times)));
      await cluster.distance.heal(region);
    }
  deepEqual(new Set(balances), new Set(balances.keys()));
  equal(await book(client, "a", 0), balances.length - 1);
  const note = Array.from(longest, (each) => each.join(" ")).join(", ");
  return atMost("the slowest call while a region is lost, ms", Math.max(...longest.values()), 3_000, note);
}

async function timer(_: Client, cluster: DistantCluster): Promise<Row> {
  return atMost("how late a timer is, ms", await latenessMs(cluster, 1_000, () => {}), 1_000);
}

async function timerWithoutLeader(_: Client, cluster: DistantCluster): Promise<Row> {
  const lateMs = await latenessMs(cluster, 6_000, () => cluster.distance.fault(LEADER, "hang"));
  return atMost("the same while the leader's region hangs, ms", lateMs, 6_000);
}

/**
 * How long after its time a timer's record is appended. The shard sleeps, and gets no request until the goal
 * has passed, because a request would wake it.
 */
async function latenessMs(
  { url }: DistantCluster,
  goalMs: number,
  whenAsleep: () => unknown,
): Promise<number> {
  const { library } = new Client(url, "enam");
  const at = Date.now() + 4_000;
  const { start } = await library.log("deadlines").append({ json: at });
  await untilAsleep(url);
  await whenAsleep();
  ok(Date.now() < at, "The shard did not sleep before its timer was due.");
  await pause(at + goalMs - Date.now());
  const { records } = await library.log("reminders").page({ from: start });
  const lateMs = Number(records[0]?.timestamp) - at;
  ok(lateMs >= 0, "The timer has not fired, or has fired early.");
  return lateMs;
}
