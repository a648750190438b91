// A worker's lease on a consumer (decision 84).
//
// Invariants:
// - A record is handed to the loop only while the worker's lease is valid.
// - The stored position never passes a record that is not done.
// - Each write expects the version that the previous write returned. So if a worker stalls and another takes
//   over, the first one's late write is refused, and can't move the position back.

import { checkedAdvance } from "../base/soft-invariant.ts";
import { startInterval, startPlainTimer } from "../isolate/timers.ts";
import { randomId } from "./appending.ts";
import type { Consumer } from "./consumer.ts";
import { isProblem, isRefusal, OutcomeUnknownError, TimberlineError } from "./errors.ts";
import { backoffMs, eitherSignal, pause, unlessAborted } from "./pause.ts";

/** The position is stored every `SAVE_MS`, or after `UNSAVED_MAX` records. */
const SAVE_MS = 1_000;
const UNSAVED_MAX = 1_000;

/** With more unsaved work than this, the loop waits for the write. */
const UNSAVED_MS_MAX = 1_500;

/** How long a finishing worker waits for its last write. A slow cluster may need all of an attempt. */
const END_MS = 15_000;

/** The abort reason of a lease that has ended without a fault. */
export const takenOver = new Error("Another worker has taken the lease.");

/**
 * The abort reason of a lease that has had no work for `IDLE_MS`, or for its own duration if that is less.
 */
export const idle = new Error("There is no work.");
const IDLE_MS = 10_000;

/** A worker's lease on a consumer, and its progress under that lease. */
export class WorkerLease {
  /**
   * Aborted when the work must stop: with the reason of the worker's own signal, with `takenOver` or `idle`,
   * or with a problem.
   */
  readonly signal: AbortSignal;
  readonly #consumer: Consumer;
  readonly #ms: number;
  #holder = randomId();
  readonly #ended = new AbortController();
  readonly #idle = new AbortController();
  #stopSaves: (() => void) | undefined;
  #version = 0;
  /**
   * When the lease expires unless it is renewed. We count from sending the request and the server from
   * receiving it, so we stop first. This uses `Date.now`, which keeps running while the machine is suspended.
   */
  #until = 0;
  /** One after the current record. */
  #next = 0;
  /** All records before this one are done. It is undefined until we know a number. */
  #position: number | undefined;
  /** The stored position, or undefined while the consumer floats. */
  #saved: number | undefined;
  /** When the oldest unsaved job began. */
  #unsavedSince = 0;
  /** When the last write was answered. */
  #savedAt = 0;
  /** Whether this worker has waited for another one, and has had no record since. */
  #isStandby = false;
  #hasCaughtUp = false;
  /** Since when the loop has been waiting for a record. Infinite while it has one. */
  #waitingSince = 0;
  /** When the thread was last known not to be blocked. */
  #unblockedAt = 0;
  #saving: Promise<void> | null = null;

  constructor(consumer: Consumer, ms: number, signal?: AbortSignal) {
    this.signal = eitherSignal(signal, eitherSignal(this.#idle.signal, this.#ended.signal));
    this.#consumer = consumer;
    this.#ms = ms;
  }

  /** Where the work continues. */
  get position(): number | "earliest" {
    return this.#position ?? "earliest";
  }

  /**
   * Waits for the lease, and acquires it. If a worker's very first request gets no answer, this throws. Once
   * the server has answered, it keeps trying through outages.
   */
  async take(previous: WorkerLease | null): Promise<void> {
    if (previous !== null) {
      // Suppose that its release was lost. Under a new name, the worker would have to wait for its own lease.
      this.#holder = previous.#holder;
      this.#version = previous.#version;
    }
    for (let mayWait = previous !== null; ; mayWait = true) {
      try {
        await this.#write(this.#ms, this.signal);
        this.#position = this.#saved;
        this.#next = this.#saved ?? 0;
        this.#waitingSince = this.#unblockedAt = Date.now();
        this.#stopSaves = startInterval(Math.min(SAVE_MS, this.#ms / 6), () => this.#tick());
        return;
      } catch (error) {
        // The write may have acquired the lease despite the error, so make sure that `end` releases it.
        if (this.signal.aborted || !isRefusal(error)) this.#until = Date.now() + this.#ms;
        this.signal.throwIfAborted();
        const refusal = error instanceof OutcomeUnknownError ? error.cause : error;
        this.#isStandby ||= isProblem(refusal, "lease-held");
        // The consumer exists, so we must not create it again. Any version but 0 says that.
        if (this.#isStandby) this.#version ||= 1;
        if (isProblem(refusal, "version-mismatch")) this.#adoptVersion(refusal.problem.version);
        else if (isProblem(refusal, "misconfigured")) throw error;
        else if (isProblem(refusal, "lease-held") || (mayWait && !isRefusal(refusal)))
          await pause((this.#ms / 10) * (0.5 + Math.random()), this.signal);
        else throw error;
      }
    }
  }

  /**
   * Takes the consumer's real version from a refusal. Suppose that an operator has deleted the consumer while
   * this worker was idle. With version 0, the worker would create it again, and repeat every job.
   */
  #adoptVersion(version: number): void {
    if (version === 0 && this.#version > 0) {
      const detail = `The consumer ${this.#consumer.name} was deleted. A new worker would start over.`;
      throw new TimberlineError({ kind: "not-found", status: 404, detail });
    }
    this.#version = version;
  }

  caughtUp(): void {
    this.#hasCaughtUp = true;
  }

  /**
   * Called before a record is handed to the loop. If the lease may have expired, for example while the
   * process was suspended, this renews it first. Throws the abort reason if the lease is lost.
   *
   * A floating consumer stores this record's number first. Suppose that it didn't, the job crashed, and
   * retention took the record. The next worker would float past it, and nobody would notice.
   */
  async deliver(seq: number): Promise<void> {
    this.signal.throwIfAborted();
    this.#waitingSince = Number.POSITIVE_INFINITY;
    this.#isStandby = false;
    if (this.#position === undefined) this.#position = this.#next = seq;
    while (this.#saved === undefined || Date.now() >= this.#until)
      await unlessAborted(this.#save(this.#ms), this.signal);
    this.signal.throwIfAborted();
    this.#next = seq + 1;
    this.#unblockedAt = Date.now();
    if (this.#unsaved === 0) this.#unsavedSince = this.#unblockedAt;
  }

  /**
   * Called when the loop asks for its next record. While a job blocks the thread, no timer fires and no
   * request gets on. So a write that is overdue must finish before the next job begins.
   */
  async afterJob(): Promise<void> {
    this.#reportIfBlocked();
    // On a slow link, a short lease is due again as soon as it is renewed. The loop must still get some time.
    if (this.#isOverdue && Date.now() - this.#savedAt >= Math.min(SAVE_MS, this.#ms / 6)) {
      // A write that began before the job has neither its progress nor a fresh lease.
      if (this.#saving !== null) await unlessAborted(this.#saving, this.signal);
      if (this.#isOverdue) await unlessAborted(this.#save(this.#ms), this.signal);
    }
    this.#waitingSince = Date.now();
  }

  /** Marks the current record and all earlier ones as done. */
  done(): void {
    this.#position = checkedAdvance(this.#position ?? 0, this.#next, "the position of a consumer");
    if (this.#unsaved >= UNSAVED_MAX) void this.#save(this.#ms);
  }

  /**
   * Calls `done`, and waits until the position is stored. Returns false if another worker has taken over, and
   * throws if the work has ended for any other reason.
   */
  async commit(): Promise<boolean> {
    // A floating consumer has had no record yet.
    if (this.#saved === undefined) return true;
    this.done();
    try {
      while (this.#unsaved > 0) await unlessAborted(this.#save(this.#ms), this.signal);
      return true;
    } catch (error) {
      if (error === takenOver) return false;
      throw error;
    }
  }

  /** Stores the position and releases the lease, unless it has already expired. */
  async end(): Promise<void> {
    this.#reportIfBlocked();
    this.#stopSaves?.();
    const leftMs = Math.min(this.#until - Date.now(), END_MS);
    const cancelTimer = startPlainTimer(leftMs, () => this.#ended.abort(takenOver));
    while (this.#saving !== null) await this.#saving;
    if (leftMs > 0) await this.#save(0);
    cancelTimer();
    this.#ended.abort(takenOver);
  }

  get #unsaved(): number {
    return (this.#position ?? 0) - (this.#saved ?? 0);
  }

  get #isRenewalDue(): boolean {
    return Date.now() > this.#until - (this.#ms * 2) / 3;
  }

  get #isOverdue(): boolean {
    return this.#isRenewalDue || (this.#unsaved > 0 && Date.now() - this.#unsavedSince > UNSAVED_MS_MAX);
  }

  #reportIfBlocked(): void {
    const blockedMs = Date.now() - this.#unblockedAt;
    this.#unblockedAt += blockedMs;
    const isInJob = this.#waitingSince === Number.POSITIVE_INFINITY;
    if (!isInJob || blockedMs < this.#ms / 2 || Date.now() < this.#until) return;
    console.warn(
      `The consumer ${this.#consumer.name} was blocked for ${blockedMs} ms at record ${this.#next - 1}, ` +
        "and its lease expired. Another worker may repeat the job. Make it asynchronous, or raise `lease`.",
    );
  }

  #tick(): void {
    const now = Date.now();
    this.#reportIfBlocked();
    const isAllStored = this.#hasCaughtUp && this.#next === (this.#saved ?? 0);
    // Suppose that a record wakes six workers. If each in turn waited for more, the shard would hardly sleep.
    const idleMs = this.#isStandby ? 0 : Math.min(IDLE_MS, this.#ms);
    if (isAllStored && now - this.#waitingSince >= idleMs) this.#idle.abort(idle);
    else if (this.#unsaved > 0 || this.#isRenewalDue) void this.#save(this.#ms);
  }

  /** Stores the position and renews the lease for `ms`, or joins a write in flight. Never rejects. */
  #save(ms: number): Promise<void> {
    this.#saving ??= this.#store(ms).finally(() => {
      this.#saving = null;
    });
    return this.#saving;
  }

  /** Writes until it is known that the position is stored, or that the lease has ended. */
  async #store(ms: number): Promise<void> {
    const { signal } = this.#ended;
    for (let attempt = 1; !signal.aborted; attempt += 1) {
      try {
        if (attempt > 1) await this.#refresh(signal);
        await this.#write(ms, signal);
        return;
      } catch (error) {
        if (isProblem(error, "lease-held")) this.#ended.abort(takenOver);
        else if (isRefusal(error) && !isProblem(error, "version-mismatch")) this.#ended.abort(error);
        await pause(backoffMs(attempt), signal).catch(() => {});
      }
    }
  }

  /** Finds out whether an earlier write has taken effect, or another worker has taken the lease. */
  async #refresh(signal: AbortSignal): Promise<void> {
    const { version, lease } = await this.#consumer.get({ signal });
    if (lease?.holder !== this.#holder) this.#ended.abort(takenOver);
    this.#version = version;
  }

  async #write(ms: number, signal: AbortSignal): Promise<void> {
    const sentAt = Date.now();
    const change = { position: this.#position, lease: { holder: this.#holder, ttl_ms: ms } };
    const { version, position, floating } = await this.#consumer.write(change, this.#version, { signal });
    this.#version = version;
    this.#until = sentAt + ms;
    this.#saved = floating ? undefined : position;
    this.#unsavedSince = sentAt;
    this.#savedAt = Date.now();
  }
}
