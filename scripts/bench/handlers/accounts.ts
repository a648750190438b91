/** Calls to many accounts through the Worker's own client, against a plain Durable Object for each. */
import { equal } from "node:assert/strict";
import { Pool } from "undici";
import { measureMs } from "../../../src/tools/rehearsal/protocol.ts";
import type { Server } from "../contender.ts";
import { startWorker } from "../contenders/worker.ts";
import { withDirectory } from "../directory.ts";
import { storageDirectory } from "../machine.ts";
import { processorUs } from "../processor.ts";
import { clientRegions, LEADER, setups, withDistantCluster } from "../regions/cluster.ts";
import type { Row } from "../regions/row.ts";
import { median } from "../statistics.ts";
import { entryPoint } from "./ledger.ts";
import { atLeast, atMost, inParallel } from "./shop.ts";

const ACCOUNTS = 1_000;
const ROUNDS = 3;

/** Deposits into each account `times` times, and checks every balance. */
type Deposit = (times: number, callers?: number) => Promise<{ callUs: number; perSecond: number }>;

export function measureAccounts(trace: boolean): Promise<readonly Row[]> {
  return withPlainObjects(async (plain) => [
    await withLedger([LEADER], trace, (own) => processorRow("one node", own, plain, 4)),
    ...(await withLedger(clientRegions, trace, async (own) => [
      await processorRow("three distant nodes", own, plain, 8),
      ...(await rateRows(own)),
    ])),
  ]);
}

async function processorRow(where: string, own: Deposit, plain: Deposit, goal: number): Promise<Row> {
  const ownUs: number[] = [];
  const plainUs: number[] = [];
  // This creates the logs, and warms up the code.
  await own(4, 256);
  while (ownUs.length < ROUNDS) {
    ownUs.push((await own(2)).callUs);
    // Idle objects are evicted. The time to open their databases again would flatter us.
    await plain(1);
    plainUs.push((await plain(2)).callUs);
  }
  const note = `${median(ownUs).toFixed(0)} against ${median(plainUs).toFixed(0)} µs`;
  const what = `processor time of a call on ${where}, times a plain object's`;
  return atMost(what, median(ownUs) / median(plainUs), goal, note);
}

async function rateRows(own: Deposit): Promise<readonly Row[]> {
  const few = await own(2);
  const many = await own(4, 256);
  return [
    atLeast("calls a second, 64 callers", few.perSecond, 150),
    atLeast("calls a second, 256 callers", many.perSecond, few.perSecond),
  ];
}

/** Without the strict runtime, whose checks would count as our time. */
function withLedger<T>(regions: readonly string[], trace: boolean, use: (own: Deposit) => Promise<T>) {
  const vars = regions.length === 1 ? { TIMBERLINE_DISTANT: "off" } : {};
  const setup = { ...setups.three, regions, worker: { entryPoint, vars } };
  return withDistantCluster(setup, trace, async ({ url, pid, resetLeaders }) => {
    await resetLeaders();
    return use(depositsAt({ url, pids: () => [pid()] }));
  });
}

function withPlainObjects<T>(use: (plain: Deposit) => Promise<T>): Promise<T> {
  return withDirectory(storageDirectory(false), async (data) => {
    const server = await startWorker("plain-ledger.ts", "Account", data);
    return use(depositsAt(server)).finally(() => server.stop());
  });
}

function depositsAt({ url, pids }: Pick<Server, "url" | "pids">): Deposit {
  const latest = new Map<number, Promise<number>>();
  return async (times, callers) => {
    const pool = new Pool(url);
    const send = async (account: number): Promise<number> => {
      const balance = ((await latest.get(account)) ?? 0) + 1;
      const { body } = await pool.request({ method: "POST", path: `/accounts/${account}`, body: "1" });
      equal(await body.text(), String(balance));
      return balance;
    };
    const deposit = (at: number): Promise<number> => {
      const sent = send(at % ACCOUNTS);
      latest.set(at % ACCOUNTS, sent);
      return sent;
    };
    const calls = times * ACCOUNTS;
    const beforeUs = await processorUs(pids());
    const tookMs = await measureMs(() => inParallel(calls, deposit, callers));
    const usedUs = (await processorUs(pids())) - beforeUs;
    await pool.close();
    return { callUs: usedUs / calls, perSecond: (1_000 * calls) / tookMs };
  };
}
