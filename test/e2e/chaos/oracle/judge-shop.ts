/** Checks the bad day of the reference application. All times are in ms since that day began. */

/** All that is known about a customer who was not erased, once the handlers have caught up. */
export interface Customer {
  readonly log: string;
  /** How many records the log has ever had. */
  readonly tail: number;
  readonly orders: readonly SentOrder[];
  /** The positions of its invalid records, in order. */
  readonly garbage: readonly number[];
  /** The positions with a dead letter, in order, for each handler. */
  readonly letters: Readonly<Record<string, readonly number[]>>;
  readonly invoices: readonly { readonly order: number; readonly total: number; readonly atMs: number }[];
  readonly shipments: readonly Shipment[];
  /** False if it has sent garbage, or if its receiver has hung. */
  readonly isHealthy: boolean;
}

export interface SentOrder {
  /** Null unless it was acknowledged. */
  readonly seq: number | null;
  readonly price: number;
  readonly sentMs: number;
  readonly endedMs: number;
}

/** A call that reached the receiver. */
export interface Shipment {
  readonly seq: number;
  readonly calledMs: number;
  /** When the receiver answered with a success, or Infinity. */
  acceptedMs: number;
}

/** A period without a majority of the regions. No other fault excuses a delay. */
export interface Outage {
  readonly fromMs: number;
  readonly toMs: number;
}

/** Enough for a failover on a busy machine, and far below the minute for which a hanging call lasts. */
export const WAIT_MS_MAX = 10_000;

/** Describes each promise to this customer that was broken. */
export function judgeCustomer(customer: Customer, outages: readonly Outage[]): readonly string[] {
  const { log, tail, garbage, letters, invoices } = customer;
  const valid = Array.from({ length: tail }, (_, seq) => seq).filter((seq) => !garbage.includes(seq));
  return [
    ...judgeOrders(customer, outages),
    ...compare(
      "invoices",
      invoices.map(({ order }) => order),
      valid,
    ),
    ...Object.entries(letters).flatMap(([handler, seqs]) => compare(`letters of ${handler}`, seqs, garbage)),
    ...judgeShipments(customer, valid),
    ...waitsOf(customer, outages)
      .filter(({ ms }) => ms > WAIT_MS_MAX)
      .map(({ seq, what, ms }) => `order ${seq} waited ${Math.round(ms)} ms for its ${what}`),
  ].map((finding) => `${log}: ${finding}`);
}

function compare(what: string, found: readonly number[], due: readonly number[]): readonly string[] {
  const at = (found.length > due.length ? found : due).findIndex((_, at) => found[at] !== due[at]);
  return at === -1 ? [] : [`the ${what} have ${found[at] ?? "nothing"} instead of ${due[at] ?? "nothing"}`];
}

function* judgeOrders(
  { orders, tail, garbage, invoices }: Customer,
  outages: readonly Outage[],
): Generator<string> {
  if (tail > orders.length + garbage.length) yield "it has more records than were sent";
  const totals = new Map(invoices.map(({ order, total }) => [order, total]));
  for (const { seq, price, sentMs, endedMs } of orders) {
    if (seq !== null) {
      if (totals.get(seq) !== price) yield `order ${seq} was acknowledged, but has no invoice over ${price}`;
      // Two orders that were told the same position can't share its invoice.
      totals.delete(seq);
    } else if (!outages.some(({ fromMs, toMs }) => endedMs > fromMs && sentMs < toMs + WAIT_MS_MAX))
      yield `an order failed at ${Math.round(endedMs)} ms, without an outage`;
  }
}

/** A call may be repeated. But the first one for an order comes after a success for the order before it. */
function* judgeShipments(customer: Customer, valid: readonly number[]): Generator<string> {
  let previousMs = 0;
  for (const seq of valid) {
    const { calledMs, acceptedMs } = firstTimesOf(customer, seq);
    if (calledMs < previousMs) yield `order ${seq} was shipped out of turn`;
    if (acceptedMs === Infinity) yield `order ${seq} was never shipped`;
    else previousMs = acceptedMs;
  }
}

function firstTimesOf({ shipments }: Customer, seq: number): Omit<Shipment, "seq"> {
  const calls = shipments.filter((call) => call.seq === seq);
  return {
    calledMs: Math.min(...calls.map(({ calledMs }) => calledMs)),
    acceptedMs: Math.min(...calls.map(({ acceptedMs }) => acceptedMs)),
  };
}

export interface Wait {
  readonly seq: number;
  readonly what: "invoice" | "shipment";
  readonly ms: number;
}

/**
 * How long each order of a healthy customer waited for each handler after its acknowledgement, apart from
 * outages. A shipment only begins to wait once the receiver has accepted the one before it.
 */
export function waitsOf(customer: Customer, outages: readonly Outage[]): readonly Wait[] {
  const between = (from: number, to: number): number =>
    outages.reduce(
      (ms, { fromMs, toMs }) => ms - Math.max(0, Math.min(to, toMs) - Math.max(from, fromMs)),
      Math.max(0, to - from),
    );
  return customer.orders.flatMap(({ seq, endedMs }): Wait[] => {
    if (seq === null || !customer.isHealthy) return [];
    const readyMs = Math.max(endedMs, seq === 0 ? 0 : firstTimesOf(customer, seq - 1).acceptedMs);
    return [
      { seq, what: "invoice", ms: between(endedMs, customer.invoices[seq]?.atMs ?? Infinity) },
      { seq, what: "shipment", ms: between(readyMs, firstTimesOf(customer, seq).calledMs) },
    ];
  });
}
