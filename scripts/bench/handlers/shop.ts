import { fileURLToPath } from "node:url";
import type { Log } from "../../../src/client/log.ts";
import { unlessAborted } from "../../../src/client/pause.ts";
import { Client } from "../regions/client.ts";
import { type DistantCluster, LEADER, type Setup, setups, withDistantCluster } from "../regions/cluster.ts";
import type { Row } from "../regions/row.ts";

export const entryPoint = fileURLToPath(new URL("../worker/shop.ts", import.meta.url));

/** How long an invoice may take before the measurement fails. */
const TIMEOUT_MS = 60_000;

export const ORDER = { price: 30 };

interface Invoice {
  readonly order: number;
  readonly total: number;
}

/** Measures on a new cluster with handlers: three distant nodes, under the strict runtime. */
export function withShop<T>(
  { shards = 1, worker }: Partial<Pick<Setup, "shards" | "worker">>,
  trace: boolean,
  measure: (cluster: DistantCluster) => Promise<T>,
): Promise<T> {
  const setup = { ...setups.three, shards, worker: { entryPoint, strict: {}, ...worker } };
  return withDistantCluster(setup, trace, async (cluster) => {
    await cluster.resetLeaders();
    await new Client(cluster.url, LEADER).create("invoices");
    return measure(cluster);
  });
}

/** Sends an order to the application's own route. Returns its sequence number. */
export async function sendOrder(client: Client): Promise<number> {
  return JSON.parse(await client.ask("/orders", { method: "POST", body: JSON.stringify(ORDER) })).start;
}

/**
 * Follows the invoices from a region while `use` runs. `invoiced` resolves once the reader has the invoice of
 * an order. It throws unless each order has had one invoice, in order.
 */
export async function withInvoices<T>(
  { url }: DistantCluster,
  region: string,
  use: (invoiced: (order: number) => Promise<void>) => Promise<T>,
): Promise<T> {
  const over = new AbortController();
  const log = new Client(url, region).library.log("invoices");
  let { tail: next } = await log.page({ from: { last: 1 } });
  let arrival = Promise.withResolvers<void>();
  const follow = async (): Promise<void> => {
    for await (const { json } of log.tail({ from: next, signal: over.signal })) {
      const { order } = json as Invoice;
      if (order !== next) throw new Error(`Invoice ${next} is for order ${order}.`);
      next += 1;
      arrival.resolve();
      arrival = Promise.withResolvers();
    }
  };
  follow().catch((error: unknown) => over.abort(error));
  const invoiced = async (order: number): Promise<void> => {
    while (next <= order) await arrival.promise;
  };
  try {
    return await use((order) =>
      unlessAborted(unlessAborted(invoiced(order), over.signal), AbortSignal.timeout(TIMEOUT_MS)),
    );
  } finally {
    over.abort();
  }
}

export function atMost(what: string, measured: number, limit: number, note = ""): Row {
  return { what, measured, limit, holds: measured <= limit, note };
}

export function atLeast(what: string, measured: number, limit: number): Row {
  return { what, measured, limit, holds: measured >= limit, note: "the limit is a minimum" };
}

/** Follows a log until it has the record `seq`. */
export async function untilRecord(log: Log, seq: number): Promise<void> {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  for await (const record of log.tail({ from: { last: 1 }, signal })) if (record.seq >= seq) return;
  throw new Error(`${log.name} ended before its record ${seq}.`);
}

/** Runs `count` actions, with callers that each wait for one before they start the next. */
export async function inParallel(
  count: number,
  action: (at: number) => Promise<unknown>,
  callers = 64,
): Promise<void> {
  let next = 0;
  const caller = async (): Promise<void> => {
    while (next < count) await action(next++);
  };
  await Promise.all(Array.from({ length: callers }, caller));
}
