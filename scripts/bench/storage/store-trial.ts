/** The measurements of the store alone. This runs in a Durable Object. */
import { AFTER_KEYS } from "../../../src/node/store/keys.ts";
import { defaultStoreOptions } from "../../../src/node/store/store.ts";
import { invoicesLog, ordersLog, type RandomSource } from "../reference/workload.ts";
import type { KeyWrite } from "./keys.ts";
import { Meter, type ObjectStorage } from "./meter.ts";
import { pastBatches, pastIds, pastOrders, pastProducers } from "./past.ts";
import { customersByAge, invoiceOf, ORDERS_PER_SECOND, recordOf, Shop, type Variant } from "./shop.ts";
import { StoreEngine } from "./store-engine.ts";

const LOAD_BYTES = 200_000;
const PROBE_EVERY_STEPS = 16;

/** Needs V8's flag `--expose-gc`. */
declare const gc: () => void;

export class StoreTrial {
  readonly #storage: ObjectStorage;
  readonly #variant: Variant;
  readonly #random: RandomSource;
  readonly #meter: Meter;
  readonly #engine: StoreEngine;
  readonly #shop: Shop;
  #stepsMs: number[] = [];
  #isProbing = false;

  constructor(storage: ObjectStorage, variant: Variant, random: RandomSource) {
    this.#storage = storage;
    this.#variant = variant;
    this.#random = random;
    this.#meter = new Meter(storage);
    this.#engine = new StoreEngine(this.#meter.database);
    this.#shop = new Shop(this.#engine, variant, random);
    if (variant.hasRandomIds)
      this.#shop.eachSecond(() => this.#engine.expireIds(this.#shop.now, ORDERS_PER_SECOND));
  }

  /** Creates the logs, and loads their past. */
  async age(): Promise<void> {
    for (const _ of this.#shop.open()) await this.#step();
    await this.#load(this.#past());
  }

  *#past(): Generator<KeyWrite> {
    const { invoices, hasRandomIds } = this.#variant;
    for (const customer of customersByAge(this.#variant)) {
      const log = this.#engine.log(ordersLog(customer));
      yield* pastOrders(log);
      yield* hasRandomIds ? pastIds(log, customer, this.#random) : pastProducers(log);
      yield* pastBatches(this.#engine.log(invoicesLog(log.name)), invoices, invoiceOf(log.tail.seq));
    }
  }

  /** Runs the shop until this many checkpoints have ended. */
  async run(checkpoints: number) {
    const [before, ordersBefore] = [this.#meter.sums, this.#shop.orders];
    this.#stepsMs = [];
    while (this.#meter.sums.checkpoints < Math.floor(before.checkpoints) + checkpoints) {
      this.#shop.cycle();
      await this.#step();
    }
    const [after, orders] = [this.#meter.sums, this.#shop.orders - ordersBefore];
    return {
      mapRows: (after.mapRows - before.mapRows) / orders,
      logRows: (after.logRows - before.logRows) / orders,
      stepsMs: this.#stepsMs,
      bytes: this.#storage.sql.databaseSize,
    };
  }

  /** Creates a log with this many bytes of keys and values, as fast as the store takes them. */
  async fill(name: string, bytes: number, recordBytes: number): Promise<void> {
    const filler = recordOf("x".repeat(recordBytes));
    this.#engine.cycle(this.#shop.now, () => this.#shop.create(name));
    const log = this.#engine.log(name);
    const [batchBytes = 0] = Array.from(pastBatches(log, 1, filler), sizeOf);
    await this.#load(pastBatches(log, Math.ceil(bytes / batchBytes), filler));
  }

  /** The next checkpoint removes the log's pages. */
  delete(name: string): void {
    this.#engine.cycle(this.#shop.now, () => this.#shop.delete(name));
  }

  /** The most rows that a wake and its first cycle read. It tries each length of the log several times. */
  async coldStart(): Promise<number> {
    let most = 0;
    for (let wake = 0; wake < 5 * defaultStoreOptions.replayAsleepMax.rows; wake += 1) {
      this.#engine.store.prepareSleep();
      await this.#settle();
      const { read } = this.#meter.sums;
      this.#engine.restart();
      this.#shop.cycle();
      most = Math.max(most, this.#meter.sums.read - read);
    }
    return most;
  }

  /** Deletes a random half of all keys. Returns the database's size for each byte of the rest. */
  async deleteHalf(): Promise<number> {
    const deletions: KeyWrite[] = [];
    let liveBytes = 0;
    for (const item of this.#engine.store.map.scan("", AFTER_KEYS)) {
      if (this.#random() < 0.5) deletions.push([item[0], null]);
      else liveBytes += sizeOf(item);
    }
    await this.#load(deletions);
    return this.#storage.sql.databaseSize / liveBytes;
  }

  /** While this is on, the isolate often collects its garbage and stops for the inspector. */
  probe(isOn: boolean): void {
    this.#isProbing = isOn;
  }

  async #load(writes: Iterable<KeyWrite>): Promise<void> {
    for (const part of inParts(writes)) {
      this.#engine.cycle(this.#shop.now, () => this.#engine.proposeKeys(part));
      // Steps wait for as long as the store allows, which takes the most memory.
      while (this.#engine.store.lacksMemory) await this.#step();
    }
    this.#engine.store.requestCheckpoint();
    await this.#settle();
  }

  async #settle(): Promise<void> {
    while (await this.#step());
  }

  /** Commits the cycle before it, and then times a step with its own commit. */
  async #step(): Promise<boolean> {
    await this.#storage.sync();
    const { checkpoints } = this.#meter.sums;
    const began = performance.now();
    if (!this.#engine.step()) return false;
    await this.#storage.sync();
    const steps = this.#stepsMs.push(performance.now() - began);
    if (this.#isProbing && (steps % PROBE_EVERY_STEPS === 0 || this.#meter.sums.checkpoints > checkpoints)) {
      gc();
      // biome-ignore lint/suspicious/noDebugger: the inspector reads the heap's size during this pause.
      debugger;
    }
    return true;
  }
}

const sizeOf = ([key, value]: KeyWrite): number => key.length + (value?.length ?? 0);

function* inParts(writes: Iterable<KeyWrite>): Generator<readonly KeyWrite[]> {
  let part: KeyWrite[] = [];
  let bytes = 0;
  for (const write of writes) {
    part.push(write);
    bytes += sizeOf(write);
    if (bytes < LOAD_BYTES) continue;
    yield part;
    part = [];
    bytes = 0;
  }
  yield part;
}
