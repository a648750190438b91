/** Collects what a run of the reference application has left behind, for the oracle. */
import type { Run } from "../../../../scripts/bench/reference/run.ts";
import { invoicesLog } from "../../../../scripts/bench/reference/workload.ts";
import type { DeadLetter } from "../../../../src/client/handler.ts";
import type { Timberline } from "../../../../src/client/timberline.ts";
import { untilIdle } from "../clients/until-idle.ts";
import type { Customer } from "../oracle/judge-shop.ts";
import type { Receiver } from "./receiver.ts";

export const handlerNames = ["invoicing", "shipping"];

/** What the cluster and the receiver have, once the handlers have caught up. */
export interface Remains {
  readonly tails: ReadonlyMap<string, number>;
  readonly letters: readonly (readonly [handler: string, letters: readonly DeadLetter[]])[];
  readonly shipments: Receiver["shipments"];
}

export async function remainsOf(client: Timberline, { shipments }: Receiver): Promise<Remains> {
  const handlers = handlerNames.map((name) => client.handler(name));
  for (const handler of handlers) await untilIdle(handler);
  const letters = handlers.map(async (one) => [one.name, await Array.fromAsync(one.deadLetters())] as const);
  const tails = await Array.fromAsync(client.logs(), ({ name, tail }) => [name, tail] as const);
  return { tails: new Map(tails), letters: await Promise.all(letters), shipments };
}

/** Describes a customer, on the assumption that it is healthy. */
export async function customerOf(
  { client, run }: { readonly client: Timberline; readonly run: Run },
  { tails, letters, shipments }: Remains,
  log: string,
): Promise<Customer> {
  const invoices = client.log<{ order: number; total: number }>(invoicesLog(log));
  const records = tails.has(invoices.name) ? await Array.fromAsync(invoices.read()) : [];
  const beganAt = Date.now() - run.nowMs;
  const positionsOf = (all: readonly DeadLetter[]): readonly number[] =>
    all
      .filter((letter) => letter.log === log)
      .flatMap(({ seq, count }) => Array.from({ length: count }, (_, at) => seq + at))
      .toSorted((a, b) => a - b);
  return {
    log,
    tail: tails.get(log) ?? 0,
    orders: run.appends.filter((append) => append.log === log),
    garbage: [],
    letters: Object.fromEntries(letters.map(([handler, all]) => [handler, positionsOf(all)])),
    invoices: records.map(({ json, timestamp }) => ({ ...json, atMs: timestamp - beganAt })),
    shipments: shipments.get(log) ?? [],
    isHealthy: true,
  };
}
