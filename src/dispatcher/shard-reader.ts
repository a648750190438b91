import { shardsMax } from "../core/log/slot.ts";
import { Problem } from "../protocol/http/problem.ts";
import type { ResultOf } from "../protocol/transport/answers.ts";
import type { Query } from "../protocol/transport/requests.ts";
import type { Backend } from "../routing/subscription-store.ts";

/** Why a shard is skipped, and whether a query has skipped it since the last probe began. */
interface Outage {
  readonly problem: Problem;
  isNeeded: boolean;
}

/**
 * Asks the shards of a cluster about their streams. A query waits for a shard without a leader until its deadline, and holds up
 * the alarm with all subscriptions. So after one such query the shard is skipped, until it answers a probe.
 */
export class ShardReader {
  readonly #backend: Backend;
  readonly #outages = new Map<number, Outage>();
  /** The shards that have answered. The first shard has answered when the subscriptions were read. */
  readonly #answered = new Set([0]);

  constructor(backend: Backend) {
    this.#backend = backend;
  }

  /** See `Backend.shards`. */
  get shards(): readonly number[] {
    return this.#backend.shards;
  }

  /** How many shards a scan must be ready for. A shard that has not answered yet may name many more. */
  get shardsAtMost(): number {
    const { shards } = this;
    return shards.every((shard) => this.#answered.has(shard)) ? shards.length : shardsMax;
  }

  /** Returns the problem if a later shard can't answer. Throws the problems of the first shard: nothing works without it. */
  async ask<Q extends Query>(query: Q, shard: number): Promise<ResultOf<Q> | Problem> {
    const outage = this.#outages.get(shard);
    if (outage !== undefined) {
      outage.isNeeded = true;
      return outage.problem;
    }
    try {
      const result = await this.#backend.query(query, shard);
      this.#answered.add(shard);
      return result;
    } catch (error) {
      if (shard === 0 || !(error instanceof Problem)) throw error;
      if (!this.#outages.has(shard)) void this.#probe(shard, { problem: error, isNeeded: true });
      return error;
    }
  }

  /** Asks a shard until it answers, or until no query needs it. */
  async #probe(shard: number, outage: Outage): Promise<void> {
    console.error("the streams of one shard must wait:", outage.problem);
    this.#outages.set(shard, outage);
    for (let hasAnswered = false; outage.isNeeded && !hasAnswered; ) {
      outage.isNeeded = false;
      hasAnswered = await this.#backend.query({ kind: "ends", names: [] }, shard).then(Boolean, () => false);
    }
    this.#outages.delete(shard);
  }
}
