/**
 * The reference application: a shop with a log of orders for each customer. This file defines its load. It
 * uses no clock and no runtime, so that a real cluster and the simulator can run the same shop.
 */

export const CUSTOMERS = 1_000;

/** The usual load, at which the shop is priced. */
export const ORDERS_PER_SECOND = 10;

/** Where the nodes and the producers are. */
export const regions = ["wnam", "enam", "weur"] as const;

/** An isolate of the shop's Worker. It shares no routing state with the others. */
export interface Producer {
  /** Its index in `producers`. */
  readonly id: number;
  readonly region: (typeof regions)[number];
}

export const producers: readonly Producer[] = Array.from({ length: 50 }, (_, id) => ({
  id,
  region: regions[id % regions.length] ?? regions[0],
}));

export const ordersLog = (customer: number): string => `orders/${customer}`;

/** The pattern that both handlers subscribe to. */
export const ALL_ORDERS = "orders/*";

/** The log to which a handler emits the invoices for a log of orders. */
export const invoicesLog = (orders: string): string => orders.replace("orders/", "invoices/");

/** Logs of orders have retention. A busy customer reaches the limit within a short run. */
export const ordersRetention = { records: 200 };

/** The short-lived logs. Each is created, gets one record, and expires. */
export const carts = { perSecond: 1, ttlS: 5 };

export const cartLog = (cart: number): string => `carts/${cart}`;

/** The service that the second handler calls for each order. */
export const receiver = { latencyMs: 200, failureRate: 0.01 };

/** Returns a uniformly distributed number in [0, 1), like `Math.random`. */
export type RandomSource = () => number;

export interface Order {
  readonly price: number;
}

/** An order that a producer appends. */
export interface Arrival {
  /** When it is sent, in ms since the load began. */
  readonly atMs: number;
  readonly producer: Producer;
  readonly log: string;
  readonly order: Order;
}

export interface Load {
  /** The mean rate of all producers together. */
  readonly perSecond: number;
  readonly durationMs: number;
  /** By default, all producers. */
  readonly from?: readonly Producer[];
}

/**
 * The orders of an open load, in order of time: a Poisson process. Send each at its time, whether or not the
 * earlier ones were answered.
 */
export function* arrivals(random: RandomSource, load: Load): Generator<Arrival> {
  const { perSecond, durationMs, from = producers } = load;
  const gapMs = (): number => (-Math.log(1 - random()) * 1_000) / perSecond;
  for (let atMs = gapMs(); atMs < durationMs; atMs += gapMs()) {
    const producer = from[Math.floor(random() * from.length)];
    if (producer === undefined) throw new RangeError("A load needs a producer.");
    const order = { price: 1 + Math.floor(random() * 100) };
    yield { atMs, producer, log: ordersLog(drawCustomer(random)), order };
  }
}

/**
 * A log-uniform draw, which is close to Zipf's law. Customer 0 places 10 % of the orders, the busiest ten
 * place 35 %, and the quieter half places 10 %.
 */
const drawCustomer = (random: RandomSource): number => Math.floor((CUSTOMERS + 1) ** random()) - 1;

/** A customer's share of all orders. */
export const shareOf = (customer: number): number =>
  Math.log((customer + 2) / (customer + 1)) / Math.log(CUSTOMERS + 1);
