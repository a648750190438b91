import { setTimeout } from "node:timers/promises";
import { Random } from "../../../test/simulation/world/random.ts";
import type { DistantCluster } from "../regions/cluster.ts";
import type { Answer, Sender } from "./sender.ts";
import type { Shop } from "./shop.ts";
import { type Arrival, arrivals, cartLog, carts, type Order, type Producer } from "./workload.ts";

/** Raft's messages, and the invocations of runners. */
const uncountedPaths = ["/messages", "/"];

/** An append that has ended. All times are in ms since its run began. */
export interface Append extends Answer, Order {
  readonly log: string;
  /** When it was due. Its latency counts from here, so a generator that falls behind hides no delay. */
  readonly dueMs: number;
  readonly sentMs: number;
  readonly endedMs: number;
}

/** A period with one rate of orders. */
export interface Phase {
  readonly name: string;
  readonly fromMs: number;
  readonly toMs: number;
}

/** Puts open load on a shop, and records what becomes of each append. */
export class Run {
  readonly cluster: DistantCluster;
  readonly appends: Append[] = [];
  readonly phases: Phase[] = [];
  readonly #sender: Sender;
  readonly #producers: readonly Producer[];
  #random = new Random(1);
  readonly #beganAt = performance.now();
  readonly #inFlight: Promise<unknown>[] = [];
  readonly #stopped = new Set<string>();
  #lastCart = -1;

  constructor({ cluster, sender }: Shop, producers: readonly Producer[]) {
    this.cluster = cluster;
    this.#sender = sender;
    this.#producers = producers;
  }

  get nowMs(): number {
    return performance.now() - this.#beganAt;
  }

  /** Sends orders and carts for a time. It does not wait for their answers. */
  async load(name: string, perSecond: number, seconds: number): Promise<Phase> {
    const fromMs = this.nowMs;
    const phase = { name, fromMs, toMs: fromMs + seconds * 1_000 };
    this.phases.push(phase);
    for (const arrival of this.#arrivals(perSecond, seconds * 1_000)) {
      const dueMs = fromMs + arrival.atMs;
      await this.#until(dueMs);
      if (this.#stopped.has(arrival.log)) continue;
      this.#inFlight.push(this.#append(arrival, dueMs), this.#openCartIfDue(arrival));
    }
    await this.#until(phase.toMs);
    return phase;
  }

  /** Lets the next load have the same customers and producers as the first one, in the same order. */
  repeatOrders(): void {
    this.#random = new Random(1);
  }

  /** Leaves this customer's orders out of the load from now on. */
  stopOrders(log: string): void {
    this.#stopped.add(log);
  }

  /** Sends a single order, and waits for its answer. */
  async sendOne(): Promise<void> {
    for (const arrival of this.#arrivals(1, Infinity).take(1)) await this.#append(arrival, this.nowMs);
  }

  /** Lets the load go on during `work`. A busy cluster may take seconds to answer a control request. */
  meanwhile(work: Promise<unknown>): void {
    // `drain` reports a failure.
    work.catch(() => undefined);
    this.#inFlight.push(work);
  }

  /** Waits until all requests have ended. */
  async drain(): Promise<void> {
    await Promise.all(this.#inFlight.splice(0));
  }

  /** The calls to nodes so far, including those that failed or that a node forwarded, but not Raft's. */
  async nodeCalls(): Promise<number> {
    const calls = await this.cluster.distance.calls();
    const counted = Object.entries(calls).filter(([path]) => !uncountedPaths.includes(path));
    return counted.reduce((sum, [, count]) => sum + count, 0);
  }

  async term(): Promise<number> {
    return Math.max(...(await this.cluster.status()).map(({ term }) => term));
  }

  #arrivals(perSecond: number, durationMs: number): Generator<Arrival> {
    return arrivals(() => this.#random.float(), { perSecond, durationMs, from: this.#producers });
  }

  async #until(atMs: number): Promise<void> {
    const waitMs = atMs - this.nowMs;
    if (waitMs > 0) await setTimeout(waitMs);
  }

  async #append(arrival: Arrival, dueMs: number): Promise<void> {
    const sentMs = this.nowMs;
    const answer = await this.#sender.append(arrival);
    this.appends.push({ ...answer, ...arrival.order, log: arrival.log, dueMs, sentMs, endedMs: this.nowMs });
  }

  async #openCartIfDue(arrival: Arrival): Promise<void> {
    const cart = Math.floor((this.nowMs / 1_000) * carts.perSecond);
    if (cart === this.#lastCart) return;
    this.#lastCart = cart;
    const log = cartLog(cart);
    const { failure } = await this.#sender.create(arrival.producer, log, { ttl_s: carts.ttlS });
    if (failure === null) await this.#sender.append({ ...arrival, log });
  }
}
