import { handlerGoals } from "../bench/handlers/goals.ts";
import { latencyGoals, networkMs } from "../bench/handlers/times.ts";
import { LEADER } from "../bench/regions/cluster.ts";
import type { Row } from "../bench/regions/row.ts";

/** The times of one log of orders, without that of the idle logs, which takes longer than the rest. */
export async function measureHandlers() {
  return {
    invoice: await handlerGoals.invoice(false),
    outages: await handlerGoals.outages(false),
    backlog: await handlerGoals.backlog(false),
  };
}

export async function measureManyLogs() {
  const [jobs] = await handlerGoals["slow-jobs"](false);
  const [backlog] = await handlerGoals["wide-backlog"](false);
  return { jobs, backlog, waits: await handlerGoals["bad-logs"](false) };
}

export async function measureState() {
  const [call, withdrawals, decisions, backlog] = await handlerGoals.calls(false);
  const [outage] = await handlerGoals["call-outages"](false);
  return { call, withdrawals, decisions, backlog, outage, timers: await handlerGoals.timers(false) };
}

export type Handlers = Awaited<ReturnType<typeof measureHandlers>>;

/** The time from an order to its invoice in each region of the leader, and the network's part of it, ms. */
export const invoiceTimes = ({ invoice }: Handlers) =>
  Object.keys(latencyGoals).map((region, at) => ({
    region,
    measured: invoice[at]?.measured ?? null,
    limit: networkMs(region),
  }));

/** The longest wait for an invoice in these faults, which have names such as `leader-hangs`. */
export function longestInvoiceWait({ outages }: Handlers, names: readonly string[]): Row | undefined {
  return outages
    .filter(({ region, fault }) => names.includes(`${region === LEADER ? "leader" : "follower"}-${fault}s`))
    .sort((a, b) => (b.measured ?? 0) - (a.measured ?? 0))[0];
}
