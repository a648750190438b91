/** What the soak test checks in addition to `judge-shop.ts`. */
import { type Customer, judgeCustomer, type SentOrder } from "./judge-shop.ts";

/** What was measured in the calm part of a quarter of the run. */
export interface Calm {
  /** The workerd process. Another one has a new heap. */
  readonly pid: number;
  readonly heapMegabytes: readonly number[];
  readonly orders: readonly Pick<SentOrder, "seq">[];
}

const GROWTH_MAX = 0.1;

/** A busy machine may fail some orders. But a cluster that does no work would lose and leak nothing. */
const ACKNOWLEDGED_SHARE_MIN = 0.5;

/** The heap rises and falls with each checkpoint, so a single sample says little. */
export const meanHeapOf = ({ heapMegabytes }: Calm): number =>
  heapMegabytes.reduce((sum, one) => sum + one, 0) / heapMegabytes.length;

export function* judgeCalms(calms: readonly Calm[]): Generator<string> {
  for (const [at, { orders }] of calms.entries()) {
    const acknowledged = orders.filter(({ seq }) => seq !== null).length;
    if (acknowledged <= ACKNOWLEDGED_SHARE_MIN * orders.length)
      yield `quarter ${at + 1} acknowledged only ${acknowledged} of ${orders.length} orders without a fault`;
  }
  const [, second, , last] = calms;
  if (!second?.heapMegabytes.length || !last?.heapMegabytes.length) yield "the heap was not measured";
  else if (second.pid !== last.pid) yield "workerd was replaced after the second quarter";
  else if (meanHeapOf(last) > (1 + GROWTH_MAX) * meanHeapOf(second))
    yield `the heap has grown from ${meanHeapOf(second).toFixed(1)} to ${meanHeapOf(last).toFixed(1)} MB`;
}

/** Checks safety and completion. It excuses delays and failed orders, as if all had been one outage. */
export const judgeEventually = (customer: Customer): readonly string[] =>
  judgeCustomer(customer, [{ fromMs: 0, toMs: Infinity }]);

export interface BackupTimes {
  readonly beganMs: number;
  readonly endedMs: number;
  /** When the original cluster had stopped, and the restore began. */
  readonly restoredMs: number;
}

/**
 * A customer of the restored cluster, without what only the original did. An order may be missing if it was
 * acknowledged after the backup began. What the original shipped after the backup must be shipped again.
 */
export function asRestored(customer: Customer, { beganMs, endedMs, restoredMs }: BackupTimes): Customer {
  const isDue = (order: SentOrder): boolean =>
    order.seq === null || order.seq < customer.tail || order.endedMs < beganMs;
  return {
    ...customer,
    orders: customer.orders.filter(isDue),
    shipments: customer.shipments.filter(({ calledMs }) => calledMs < endedMs || calledMs > restoredMs),
  };
}
