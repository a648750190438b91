// The token buckets for tenants' limits on appends per second. A bucket holds one second's appends.
//
// A request needs a whole token. Work that follows from an accepted request may overdraw the bucket, so a
// tenant's new requests are refused before that work has to wait (decision 64).

import type { Quota } from "../../log/metadata.ts";
import type { NodeDeps } from "../host.ts";

/** Times are on Raft's clock. */
interface Bucket {
  readonly prefix: string;
  readonly rate: number;
  /** How many appends were left at the time `at`. */
  left: number;
  at: number;
  /** The last turn that `reserveTurn` has given out. */
  lastTurnAt: number;
}

/** An overdrawn bucket. `at` is in ms since the epoch, because Raft's clock ends with the instance. */
export type Debt = Readonly<Omit<Bucket, "lastTurnAt">>;

const keyOf = (prefix: string, rate: number): string => `${rate} ${prefix}`;

export class AppendRates {
  readonly #deps: Pick<NodeDeps, "host" | "now">;
  readonly #buckets = new Map<string, Bucket>();

  constructor(deps: Pick<NodeDeps, "host" | "now">, debts: readonly Debt[]) {
    this.#deps = deps;
    for (const debt of debts) {
      const at = deps.now() - Math.max(0, deps.host.now() - debt.at);
      this.#buckets.set(keyOf(debt.prefix, debt.rate), { ...debt, at, lastTurnAt: at });
    }
  }

  /** The shard may sleep while a tenant pays off its debt, and an eviction must not forgive that. */
  get debts(): readonly Debt[] {
    const at = this.#deps.host.now();
    const overdrawn = [...this.#buckets.values()].filter((bucket) => this.#refilled(bucket).left < 0);
    return overdrawn.map(({ prefix, rate, left }) => ({ prefix, rate, left, at }));
  }

  get size(): number {
    return this.#buckets.size;
  }

  clear(): void {
    this.#buckets.clear();
  }

  /** Takes one append from each bucket, if all of them have one. */
  admitRequest(quotas: readonly Quota[]): boolean {
    const buckets = this.#bucketsOf(quotas);
    if (buckets.some(({ left }) => left < 1)) return false;
    for (const bucket of buckets) bucket.left -= 1;
    return true;
  }

  /** How many appends accepted work may make now. Its reserve is one more second's worth. */
  allowance(quotas: readonly Quota[]): number {
    return Math.ceil(Math.min(...this.#bucketsOf(quotas).map(({ left, rate }) => left + rate)));
  }

  charge(quotas: readonly Quota[], appends: number): void {
    for (const bucket of this.#bucketsOf(quotas)) bucket.left -= appends;
  }

  /**
   * Gives work a turn after the debt is paid, and returns the ms until then. Suppose that 10,000 logs of a
   * tenant wait. Their turns are spaced by the rate, or they would all come back at the same moment.
   */
  reserveTurn(quotas: readonly Quota[]): number {
    let waitMs = 0;
    for (const bucket of this.#bucketsOf(quotas).filter(({ left }) => left < 0)) {
      const appendMs = 1_000 / bucket.rate;
      const paidAt = bucket.at - bucket.left * appendMs;
      bucket.lastTurnAt = Math.max(paidAt, bucket.lastTurnAt + appendMs);
      waitMs = Math.max(waitMs, bucket.lastTurnAt - bucket.at);
    }
    return Math.ceil(waitMs);
  }

  /** A token may repeat a stored limit. The two then share a bucket, which is listed once. */
  #bucketsOf(quotas: readonly Quota[]): readonly Bucket[] {
    const at = this.#deps.now();
    const buckets = new Set<Bucket>();
    for (const { prefix, appendsPerSecond: rate } of quotas) {
      if (rate === null) continue;
      const key = keyOf(prefix, rate);
      const bucket = this.#buckets.get(key) ?? { prefix, rate, left: rate, at, lastTurnAt: at };
      this.#buckets.set(key, bucket);
      buckets.add(this.#refilled(bucket));
    }
    return [...buckets];
  }

  #refilled(bucket: Bucket): Bucket {
    const now = this.#deps.now();
    bucket.left = Math.min(bucket.rate, bucket.left + ((now - bucket.at) * bucket.rate) / 1_000);
    bucket.at = now;
    return bucket;
  }
}
