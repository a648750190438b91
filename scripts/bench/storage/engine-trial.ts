/** The same work for either engine, to compare their processor times. This runs in a Durable Object. */
import {
  CUSTOMERS,
  invoicesLog,
  ordersLog,
  ordersRetention,
  producers,
  type RandomSource,
} from "../reference/workload.ts";
import type { Engine } from "./engine.ts";
import type { ObjectStorage } from "./meter.ts";
import { invoiceOf, producerId, recordOf, Shop } from "./shop.ts";

const PAGE_RECORDS = 100;

export class EngineTrial {
  readonly #storage: ObjectStorage;
  readonly #engine: Engine;
  readonly #random: RandomSource;
  readonly #shop: Shop;

  constructor(storage: ObjectStorage, engine: Engine, random: RandomSource) {
    this.#storage = storage;
    this.#engine = engine;
    this.#random = random;
    this.#shop = new Shop(
      engine,
      { customers: CUSTOMERS, invoices: ordersRetention.records, hasRandomIds: false },
      random,
    );
  }

  /** Fills each log up to its retention. Its rows then lie together, which is the table's best case. */
  async age(): Promise<void> {
    for (const _ of this.#shop.open()) await this.#settle();
    for (let customer = 0; customer < CUSTOMERS; customer += 1) {
      this.#engine.cycle(this.#shop.now, () => this.#fill(ordersLog(customer)));
      await this.#settle();
    }
    // The table's garbage collection must pass these rows before the measurement.
    await this.order(200);
    await this.#settle();
  }

  async order(count: number): Promise<void> {
    for (const end = this.#shop.orders + count; this.#shop.orders < end; ) {
      this.#shop.cycle();
      this.#engine.step();
      await this.#storage.sync();
    }
  }

  /** Reads the newest orders of any customer. Most are not in the store's cache. */
  readPages(count: number): void {
    for (let page = 0; page < count; page += 1) {
      const { id, tail } = this.#engine.log(ordersLog(Math.floor(this.#random() * CUSTOMERS)));
      const batches = this.#engine.read(id, tail.seq - PAGE_RECORDS, PAGE_RECORDS);
      if (batches.length !== PAGE_RECORDS) throw new Error("A page is not full.");
    }
  }

  #fill(name: string): void {
    for (let at = 0; at < ordersRetention.records; at += 1) {
      const seq = this.#shop.append(name, recordOf({ price: 50 }), producerId(at % producers.length));
      this.#shop.append(invoicesLog(name), invoiceOf(seq));
    }
  }

  async #settle(): Promise<void> {
    do await this.#storage.sync();
    while (this.#engine.step());
  }
}
