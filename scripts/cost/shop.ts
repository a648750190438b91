/** The reference application, in the terms of the cost model. */
import type { BilledWork, Workload } from "../../src/tools/cli/cost.ts";
import {
  CUSTOMERS,
  carts,
  ORDERS_PER_SECOND,
  receiver,
  regions,
  shareOf,
} from "../bench/reference/workload.ts";
import type { Records } from "./checkpoints.ts";
import { distancesOf, monthlyBill, type Places, scaled } from "./month.ts";

/** The carts follow the rate of orders. Each takes two writes. */
export const shopLoad = (
  perSecond: number,
  places: Places = { nodes: regions, producers: regions },
): Workload => ({
  ...distancesOf(places),
  appendsPerS: perSecond,
  areRandom: true,
  otherWritesPerS: (2 * carts.perSecond * perSecond) / ORDERS_PER_SECOND,
  readers: 0,
  logs: CUSTOMERS,
  handlers: 2,
  emitting: 1,
  waitMs: receiver.latencyMs,
});

/** The orders that a log keeps fit into one page. */
export const shopRecords: Records = {
  bytes: 50,
  keptDays: 0,
  shares: Array.from({ length: CUSTOMERS }, (_, customer) => shareOf(customer)),
};

/** The prices of a month, given the measured work of one order. */
export const shopMonth = (order: BilledWork, perSecond: number) =>
  monthlyBill(scaled(order, perSecond), shopLoad(perSecond), shopRecords);
