import type { Scheduler } from "./scheduler.ts";

/**
 * What work costs, as a fraction of what one append costs its leader.
 *
 * Cloudflare documents about 1,000 simple requests a second for an object, and down to 200 with a write each.
 * So a request that stores nothing costs a fifth of an append. We assume that half of that is spent before
 * the node can refuse it. An append is a call, its admission, an entry, and the replies of two followers.
 */
const costs = {
  /** Anything that arrives: a request, Raft's messages, or a reply. A refusal costs no more than this. */
  call: 0.1,
  admission: 0.1,
  "leader's entry": 0.6,
  "follower's entry": 0.3,
};

/** The single thread of an object. Events wait for it in one FIFO queue, which the node can't see. */
export class Thread {
  readonly #scheduler: Scheduler;
  readonly #appendMs: number;
  readonly #queue: (() => void)[] = [];
  #busyUntil = 0;

  /** `capacity` is the number of appends a second that keep a leader busy, without any batching. */
  constructor(scheduler: Scheduler, capacity: number) {
    this.#scheduler = scheduler;
    this.#appendMs = 1_000 / capacity;
  }

  enqueue(event: () => void): void {
    if (this.#queue.push(event) === 1) this.#scheduleNext();
  }

  /** Keeps the next event waiting for as long as this work takes. */
  charge(work: keyof typeof costs, count = 1): void {
    this.#busyUntil = Math.max(this.#busyUntil, this.#scheduler.now) + count * costs[work] * this.#appendMs;
  }

  #scheduleNext(): void {
    this.#scheduler.after(Math.max(0, this.#busyUntil - this.#scheduler.now), () => {
      this.#queue[0]?.();
      this.#queue.shift();
      if (this.#queue.length > 0) this.#scheduleNext();
    });
  }
}
