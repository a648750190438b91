/** The entries that the reference application makes a leader write, cycle by cycle, on a simulated clock. */
import { fingerprintOf } from "../../../src/core/log/fingerprint.ts";
import { HANDLERS_LOG } from "../../../src/core/log/limits.ts";
import { encodeRecords } from "../../../src/core/log/records.ts";
import type { Settings } from "../../../src/core/log/settings.ts";
import { keepAll, plainState } from "../../../src/core/log/state.ts";
import { type AppendEntry, type ProducerTuple, toSeq } from "../../../src/core/log/types.ts";
import {
  type Arrival,
  arrivals,
  CUSTOMERS,
  cartLog,
  carts,
  invoicesLog,
  ordersLog,
  ordersRetention,
  type RandomSource,
  receiver,
} from "../reference/workload.ts";
import { type Engine, entryAt, type Handler, type Log } from "./engine.ts";

export const ORDERS_PER_SECOND = 10;
export const OPENED_AT = Date.UTC(2027, 0);
/** The first record of each log. Large numbers take more bytes. */
const FIRST_SEQ = toSeq(100_000);
/** How long background work waits for a client's cycle. */
const SHARING_MS = 250;
/** From an order's entry to its handlers' start. */
const COMMIT_MS = 80;
const RETRY_MS = 1_000;
const SWEEP_MS = 1_000;

export interface Variant {
  /** With any other number than `CUSTOMERS`, all are equally busy. */
  readonly customers: number;
  /** The invoices that each customer begins with. */
  readonly invoices: number;
  readonly hasRandomIds: boolean;
}

/** The order in which customers came. A prime stride keeps the busy ones from sharing pages. */
export const customersByAge = ({ customers }: Variant): readonly number[] =>
  Array.from({ length: customers }, (_, at) => (at * 617) % customers);

const encoder = new TextEncoder();

export const recordOf = (json: unknown, origin: { readonly emittedBy?: Handler } = {}): Uint8Array =>
  encodeRecords([{ format: "json", headers: [], value: encoder.encode(JSON.stringify(json)), ...origin }]);

export const invoiceOf = (order: number): Uint8Array =>
  recordOf({ order, total: 50 }, { emittedBy: "invoicing" });

/** An id as long as the client's. Ids sort by `share`, which is in [0, 1). */
export const idAt = (share: number): string =>
  Math.floor(share * 2 ** 30)
    .toString(16)
    .padStart(8, "0")
    .repeat(3);

/** The Worker computes fingerprints, so only their size matters to a node. */
const fingerprint = fingerprintOf(new Uint8Array(0));

export const tupleOf = (id: string, seq: number): ProducerTuple => ({ id, epoch: 0, seq, fingerprint });
export const producerId = (producer: number): string => idAt((producer * Math.SQRT2) % 1);

export function appendTo(
  log: Log,
  now: number,
  records: Uint8Array,
  producer: ProducerTuple | null,
): AppendEntry {
  return { kind: "append", ...entryAt(log, now), count: 1, records, producer };
}

interface Task {
  readonly at: number;
  /** When it begins a cycle, if nothing else has. */
  readonly by: number;
  readonly run: () => void;
}

export class Shop {
  now = OPENED_AT;
  orders = 0;
  readonly #engine: Engine;
  readonly #variant: Variant;
  readonly #random: RandomSource;
  readonly #arrivals: Iterator<Arrival>;
  readonly #overRetention = new Set<string>();
  #tasks: Task[] = [];

  constructor(engine: Engine, variant: Variant, random: RandomSource) {
    this.#engine = engine;
    this.#variant = variant;
    this.#random = random;
    this.#arrivals = arrivals(random, { perSecond: ORDERS_PER_SECOND, durationMs: Infinity });
    this.#awaitOrder();
    this.#awaitCart(0);
    this.eachSecond(() => this.#trim());
  }

  /** Creates the logs, and yields after each cycle. A customer's two logs are not neighbors. */
  *open(): Generator<void> {
    const orders = customersByAge(this.#variant).map(ordersLog);
    const names = [HANDLERS_LOG, ...orders, ...orders.map(invoicesLog)];
    const retention = { ...keepAll, ...ordersRetention };
    while (names.length > 0)
      yield this.#engine.cycle(this.now, () => {
        for (const name of names.splice(0, 100))
          this.create(name, name.startsWith("orders/") ? { retention } : {});
      });
  }

  /** Moves the clock to the next cycle, and runs it. */
  cycle(): void {
    this.now = Math.min(...this.#tasks.map(({ by }) => by));
    const due = this.#tasks.filter(({ at }) => at <= this.now);
    this.#tasks = this.#tasks.filter(({ at }) => at > this.now);
    this.#engine.cycle(this.now, () => {
      for (const { run } of due) run();
    });
  }

  eachSecond(run: () => void, at = this.now + SWEEP_MS): void {
    this.#background(at - this.now, () => {
      run();
      this.eachSecond(run, at + SWEEP_MS);
    });
  }

  create(name: string, settings: Partial<Settings> = {}): void {
    const state = { ...plainState(FIRST_SEQ, this.now), ...settings };
    const empty = { start: FIRST_SEQ, bytes: 0, batch: null, producer: null };
    this.#engine.propose({ kind: "create", name, state, timestamp: this.now, ...empty });
  }

  delete(name: string): void {
    const log = this.#engine.log(name);
    this.#engine.propose({ kind: "delete", name, state: log.state, ...entryAt(log, this.now) });
  }

  /** Returns the record's position. */
  append(name: string, records: Uint8Array, id: string | null = null): number {
    const log = this.#engine.log(name);
    const producer = id === null ? null : tupleOf(id, this.#engine.nextBatch(log.id, id));
    this.#engine.propose(appendTo(log, this.now, records, producer));
    return log.tail.seq;
  }

  #request(at: number, run: () => void): void {
    this.#tasks.push({ at, by: at, run });
  }

  #background(afterMs: number, run: () => void): void {
    this.#tasks.push({ at: this.now + afterMs, by: this.now + afterMs + SHARING_MS, run });
  }

  #awaitOrder(): void {
    const { atMs, log, order, producer }: Arrival = this.#arrivals.next().value;
    const { customers, hasRandomIds } = this.#variant;
    const name = customers === CUSTOMERS ? log : ordersLog(Math.floor(this.#random() * customers));
    this.#request(OPENED_AT + Math.ceil(atMs), () => {
      const seq = this.append(
        name,
        recordOf(order),
        hasRandomIds ? idAt(this.#random()) : producerId(producer.id),
      );
      this.orders += 1;
      this.#overRetention.add(name);
      this.#background(COMMIT_MS, () => this.#handle("invoicing", name, seq));
      this.#background(COMMIT_MS + receiver.latencyMs, () => this.#handle("shipping", name, seq));
      this.#awaitOrder();
    });
  }

  #handle(handler: Handler, name: string, seq: number): void {
    const log = this.#engine.log(name);
    if (this.#engine.read(log.id, seq, 1)[0]?.start !== seq) throw new Error("An order is lost.");
    const fails = handler === "shipping" && this.#random() < receiver.failureRate;
    if (fails) this.#background(RETRY_MS, () => this.#handle(handler, name, seq));
    if (handler === "invoicing") this.append(invoicesLog(name), invoiceOf(seq));
    this.#engine.moveCursor(handler, log, fails ? seq : seq + 1);
  }

  #awaitCart(cart: number): void {
    const name = cartLog(cart);
    this.#request(this.now + 1_000 / carts.perSecond, () => {
      this.create(name, { ttlS: carts.ttlS });
      this.#request(this.now + COMMIT_MS, () => this.append(name, recordOf({ price: 1 })));
      this.#background(COMMIT_MS + 1_000 * carts.ttlS, () => this.delete(name));
      this.#awaitCart(cart + 1);
    });
  }

  #trim(): void {
    for (const name of this.#overRetention) {
      const log = this.#engine.log(name);
      const earliest = toSeq(log.tail.seq - ordersRetention.records);
      const state = { ...log.state, earliest, trimmedBytes: this.#engine.bytesBefore(log.id, earliest) };
      const base = entryAt(log, log.tail.timestamp);
      this.#engine.propose({ kind: "alter", name, trims: true, state, batch: null, producer: null, ...base });
    }
    this.#overRetention.clear();
  }
}
