/** The reference application on a `BilledShard`, with a past. */

import {
  ALL_ORDERS,
  type Arrival,
  arrivals,
  CUSTOMERS,
  cartLog,
  carts,
  invoicesLog,
  ORDERS_PER_SECOND,
  ordersLog,
  ordersRetention,
  producers,
  receiver,
  shareOf,
} from "../../../../scripts/bench/reference/workload.ts";
import { OUTPUT_ID_LENGTH } from "../../../../src/handlers/runner/ids.ts";
import { PRODUCER_MEMORY_MS } from "../../../../src/log/limits.ts";
import { appendCommand, createCommand, defaultSettings, keepAll } from "../../../../src/log/state.ts";
import type { Command, ProducerTuple } from "../../../../src/log/types.ts";
import { EVICTION_MS } from "../../../../src/protocol/platform/eviction.ts";
import { BilledShard } from "../billed-shard.ts";
import { clientId, DAY_MS, handler, idAt, type Run, recordOf, runAll, steadyBill } from "./load.ts";
import { loadPast, PAST_RECORDS, type Past, tupleOf } from "./past.ts";
import { type Bill, mapBill } from "./world.ts";

const reference = {
  /** With any other number, all are equally busy. */
  customers: CUSTOMERS,
  /** The carts follow this rate. */
  perSecond: ORDERS_PER_SECOND,
  /** The invoices that each customer begins with. These are more than a page. */
  invoices: 500,
  hasRandomIds: false,
};

export type Variant = Readonly<typeof reference>;

export class Shop {
  readonly shard: BilledShard;
  readonly #variant: Variant;
  readonly #arrivals: Iterator<Arrival>;
  readonly #producerIds: readonly string[];
  /** The client's pools of producers, by isolate and log. */
  readonly #pools = new Map<string, ProducerTuple[]>();
  /** When each isolate last sent an order. */
  readonly #usedAt = new Map<number, number>();
  #lastArrivalMs = 0;
  #lastCart = -1;
  #orders = 0;

  private constructor(shard: BilledShard, variant: Variant) {
    const { random, now } = shard.world;
    this.shard = shard;
    this.#variant = variant;
    this.#arrivals = arrivals(random, { perSecond: variant.perSecond, durationMs: Infinity });
    this.#producerIds = producers.map(() => clientId(now() - DAY_MS, random()));
  }

  static async open(disk: DurableObjectStorage, variant: Partial<Variant> = {}): Promise<Shop> {
    const invoice: Run = ({ seq }, { log, emit }) =>
      emit(invoicesLog(log), { json: { order: seq, total: 50 } });
    const ship: Run = async () => {
      await new Promise<void>((resolve) => shard.world.resumeAfter(receiver.latencyMs, resolve));
      if (shard.world.random() < receiver.failureRate) throw new Error("The receiver answered 503.");
    };
    const orders = { logs: ALL_ORDERS };
    const shard = await BilledShard.start(disk, [
      handler(invoice, orders, "invoicing"),
      handler(ship, orders, "shipping"),
    ]);
    const shop = new Shop(shard, { ...reference, ...variant });
    const first = {
      settings: { ...defaultSettings, retention: { ...keepAll, ...ordersRetention } },
      batch: recordOf({ price: 50 }),
    };
    await runAll(
      shard,
      shop.#customers.map((customer) => createCommand(ordersLog(customer), first)),
    );
    await loadPast(shard, shop.#pasts());
    return shop;
  }

  /** The bill of an order, with its share of the daily work. */
  async bill(checkpoints: number): Promise<Bill> {
    const { shard } = this;
    const steady = await steadyBill(shard, checkpoints, () => this.order());
    this.#checkLogs();
    // After a day the nodes vacuum, and begin to clean up. A day later, that keeps them awake until it ends.
    const daily = await shard.billOf(async () => {
      for (const _ of [1, 2]) {
        await shard.pass(1.01 * DAY_MS);
        await this.order();
        await shard.rest();
      }
    });
    return mapBill((item) => steady[item] + daily[item] / this.#ordersIn(DAY_MS));
  }

  /** How many bytes the replicas compare in a second, over half a minute of orders. */
  async comparisonRate(): Promise<number> {
    const { now } = this.shard.world;
    const comparedBytes = async (): Promise<number> => {
      await this.order();
      const progress = this.shard.leader.status()?.comparison;
      if (progress?.isFast !== false) throw new Error("No ordinary pass is running.");
      return progress.bytes;
    };
    const beganAt = now();
    let sum = 0;
    for (let before = await comparedBytes(); now() < beganAt + 30_000; ) {
      const bytes = await comparedBytes();
      // A new pass begins at 0.
      sum += Math.max(0, bytes - before);
      before = bytes;
    }
    return (1_000 * sum) / (now() - beganAt);
  }

  /** Waits for the next order's time, and sends it. */
  async order(): Promise<void> {
    const { random, now } = this.shard.world;
    const { customers, hasRandomIds, perSecond } = this.#variant;
    const { atMs, log, order, producer: isolate }: Arrival = this.#arrivals.next().value;
    await this.shard.pass(atMs - this.#lastArrivalMs);
    this.#lastArrivalMs = atMs;
    this.#orders += 1;
    // After a pause, an isolate also starts the two other nodes.
    if (atMs - (this.#usedAt.get(isolate.id) ?? 0) >= EVICTION_MS) this.shard.world.sums.requests += 2;
    this.#usedAt.set(isolate.id, atMs);
    const send = (command: Command, done?: () => void) =>
      this.shard.ask({ kind: "command", command }, isolate.region, done);
    const append = (
      name: string,
      producer = tupleOf(clientId(now(), random())),
      pool: ProducerTuple[] = [],
    ) =>
      send(appendCommand(name, recordOf(order), { producer }), () =>
        pool.push(tupleOf(producer.id, producer.seq + 1)),
      );

    const name = customers === CUSTOMERS ? log : ordersLog(Math.floor(random() * customers));
    const pool = this.#poolOf(isolate.id, name);
    if (hasRandomIds) append(name, tupleOf(idAt(random())));
    else append(name, pool.pop(), pool);

    const cart = Math.floor((atMs / 1_000) * carts.perSecond * (perSecond / ORDERS_PER_SECOND));
    if (cart === this.#lastCart) return;
    this.#lastCart = cart;
    const settings = { ...defaultSettings, ttlS: carts.ttlS };
    send(createCommand(cartLog(cart), { settings }), () => append(cartLog(cart)));
  }

  #poolOf(isolate: number, log: string): ProducerTuple[] {
    const pool = this.#pools.get(`${isolate} ${log}`) ?? [tupleOf(this.#producerIds[isolate] ?? "", 1)];
    this.#pools.set(`${isolate} ${log}`, pool);
    return pool;
  }

  /** In the order in which they came. A prime stride keeps the busy ones from sharing pages. */
  get #customers(): readonly number[] {
    const { customers } = this.#variant;
    return Array.from({ length: customers }, (_, at) => (at * 617) % customers);
  }

  #ordersIn(ms: number): number {
    return (this.#variant.perSecond * ms) / 1_000;
  }

  *#pasts(): Generator<Past> {
    const { customers, invoices, hasRandomIds } = this.#variant;
    const order = recordOf({ price: 50 });
    const emitter = { emittedBy: "invoicing", outputId: "x".repeat(OUTPUT_ID_LENGTH) };
    const invoice = recordOf({ order: PAST_RECORDS, total: 50 }, emitter);
    for (const customer of this.#customers) {
      const name = ordersLog(customer);
      const share = customers === CUSTOMERS ? shareOf(customer) : 1 / customers;
      const keys = hasRandomIds ? this.#pastIds(share) : this.#pastProducers(share);
      yield { name, kept: ordersRetention.records, records: order.records, producers: [...keys] };
      yield { name: invoicesLog(name), kept: invoices, records: invoice.records };
    }
  }

  /** A producer has a key for each 1,024 records since the last cleanup, which was half a day ago. */
  *#pastProducers(share: number) {
    const at = this.shard.world.now();
    for (let back = 0; back < share * this.#ordersIn(DAY_MS / 2); back += 1_024)
      for (const id of this.#producerIds) yield { id, back: back + ordersRetention.records, at };
  }

  /** A week of ids, of which the next cleanup frees one in seven. */
  *#pastIds(share: number) {
    const { random, now } = this.shard.world;
    const gap = (): number => -Math.log(1 - random()) / (share * this.#ordersIn(PRODUCER_MEMORY_MS));
    for (let place = gap(); place < 1; place += gap())
      yield {
        id: idAt(place),
        back: ordersRetention.records,
        at: now() - (random() < 1 / 7 ? PRODUCER_MEMORY_MS : 0),
      };
  }

  /** Throws unless each order has its invoice, and retention has kept up. */
  #checkLogs(): void {
    const view = this.shard.leader.deps?.storage.latest;
    const names = this.#customers.map(ordersLog);
    const sum = (counts: readonly number[] = []) => counts.reduce((all, count) => all + count, 0);
    const invoices = sum(view?.heads(names.map(invoicesLog)).map(({ tail }) => tail.seq - PAST_RECORDS));
    const untrimmed = sum(
      view
        ?.heads(names)
        .map(({ tail, incarnation }) => tail.seq - incarnation.state.earliest - ordersRetention.records),
    );
    if (invoices !== this.#orders || untrimmed > ORDERS_PER_SECOND)
      throw new Error(`${this.#orders} orders have ${invoices} invoices, and ${untrimmed} are not trimmed.`);
  }
}
