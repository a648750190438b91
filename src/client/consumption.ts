// Implements `Log.consume`: at-least-once processing by one worker at a time.
//
// Invariants:
// - A record is handed to the loop only while the worker's lease is valid.
// - The stored position never passes a record that is not done.
// - Each write expects the version that the previous write returned. So if a worker stalls and another takes
//   over, the first one's late write is refused, and can't move the position back.

import { checkedAdvance } from "../base/soft-invariant.ts";
import { startInterval, startPlainTimer } from "../isolate/timers.ts";
import { randomId } from "./appending.ts";
import { ArgumentError } from "./arguments.ts";
import type { LogRecord } from "./codec.ts";
import type { Consumer } from "./consumer.ts";
import { isProblem, isRefusal, OutcomeUnknownError } from "./errors.ts";
import { type Duration, toMs } from "./options.ts";
import { backoffMs, eitherSignal, pause, unlessAborted } from "./pause.ts";

/** A shorter lease than this could expire before the server's response arrives. */
const LEASE_MS_MIN = 1_000;

/** How a worker shares a consumer with others. */
export interface ConsumeOptions {
  /**
   * How long other workers wait before they take over from this one if it dies. The minimum is one second.
   * The lease is renewed while this worker is alive, however long a record takes. That costs about three
   * writes per lease period, so choose minutes if records are rare.
   * @default "30s"
   */
  readonly lease?: Duration;
  /**
   * With `manual`, records are done only when you call `commit`. Use it to work on several records at once.
   * @default a record is done when the next one is asked for
   */
  readonly commit?: "manual";
  /**
   * With `false`, the loop ends once it has caught up: after the records that the log had when this worker
   * took the lease.
   * @default true: it waits for new records
   */
  readonly follow?: boolean;
  /** Ends the work: the position is stored, and the loop throws the signal's reason. @default none */
  readonly signal?: AbortSignal | undefined;
}

type Follow<Json> = (options: {
  readonly from: number;
  readonly signal: AbortSignal;
}) => AsyncIterable<LogRecord<Json>>;

/**
 * Iterates over the records that a consumer has not processed yet. Use it in a single `for await`. Only one
 * worker per consumer receives records, while the others wait to take over.
 */
export class Consumption<Json> implements AsyncIterable<LogRecord<Json>> {
  readonly #consumer: Consumer;
  readonly #follow: Follow<Json>;
  readonly #options: ConsumeOptions;
  #lease: Lease | null = null;

  constructor(consumer: Consumer, follow: Follow<Json>, options: ConsumeOptions) {
    this.#consumer = consumer;
    this.#follow = follow;
    this.#options = options;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<LogRecord<Json>, void, undefined> {
    const { lease: time = "30s", signal } = this.#options;
    const ms = toMs(time);
    if (!(ms >= LEASE_MS_MIN))
      throw new ArgumentError(`A lease of ${ms} ms is too short. "30s" is 30 seconds.`);
    for (let hasWorked = false; ; hasWorked = true) {
      const lease = new Lease(this.#consumer, ms, signal);
      this.#lease = lease;
      try {
        return yield* this.#work(lease, await lease.take(hasWorked));
      } catch (error) {
        if (error !== takenOver) throw error;
      } finally {
        await lease.end();
      }
    }
  }

  /**
   * Marks the current record and all earlier ones as done, and waits until that is stored. Returns false if
   * another worker has taken over, which then continues from the last stored position.
   * @example
   * const records = log.consume("export", { commit: "manual" });
   * for await (const { seq } of records) if (seq % 100 === 99) await records.commit();
   */
  async commit(): Promise<boolean> {
    return (await this.#lease?.commit()) ?? false;
  }

  async *#work(lease: Lease, from: number): AsyncGenerator<LogRecord<Json>, void, undefined> {
    for await (const record of this.#follow({ from, signal: lease.signal })) {
      await lease.deliver(record.seq);
      yield record;
      if (this.#options.commit !== "manual") lease.done();
    }
  }
}

/** The position is stored every `SAVE_MS`, or after `UNSAVED_MAX` records. */
const SAVE_MS = 1_000;
const UNSAVED_MAX = 1_000;

/** How long a finishing worker waits for its last write. A slow cluster may need all of an attempt. */
const END_MS = 15_000;

/** The abort reason of a lease that has ended without a fault. */
const takenOver = new Error("Another worker has taken the lease.");

/** A worker's lease on a consumer, and its progress under that lease. */
class Lease {
  /**
   * Aborted when the work must stop: with the reason of the worker's own signal, with `takenOver`, or with a
   * problem.
   */
  readonly signal: AbortSignal;
  readonly #consumer: Consumer;
  readonly #ms: number;
  readonly #holder = randomId();
  readonly #ended = new AbortController();
  #stopSaves: (() => void) | undefined;
  #version = 0;
  /**
   * When the lease expires unless it is renewed. We count from sending the request and the server from
   * receiving it, so we stop first. This uses `Date.now`, which keeps running while the machine is suspended.
   */
  #until = 0;
  /** One after the current record. */
  #next = 0;
  /** All records before this one are done. It is undefined until the lease is acquired. */
  #position: number | undefined;
  #saved = 0;
  #saving: Promise<void> | null = null;

  constructor(consumer: Consumer, ms: number, signal?: AbortSignal) {
    const { signal: ended } = this.#ended;
    this.signal = eitherSignal(signal, ended);
    this.#consumer = consumer;
    this.#ms = ms;
  }

  /**
   * Waits for the lease, acquires it, and returns the stored position. If the very first request gets no
   * answer, this throws. Once the server has answered (`isKnown`), it keeps trying through outages.
   */
  async take(isKnown: boolean): Promise<number> {
    for (let mayWait = isKnown; ; mayWait = true) {
      try {
        const position = await this.#write(this.#ms, this.signal);
        this.#next = this.#position = this.#saved = position;
        this.#stopSaves = startInterval(Math.min(SAVE_MS, this.#ms / 6), () => this.#saveIfDue());
        return position;
      } catch (error) {
        // The write may have acquired the lease despite the error, so make sure that `end` releases it.
        if (this.signal.aborted || !isRefusal(error)) this.#until = Date.now() + this.#ms;
        this.signal.throwIfAborted();
        const refusal = error instanceof OutcomeUnknownError ? error.cause : error;
        // We start by expecting version 0. If the consumer exists, the refusal tells us its real version.
        if (isProblem(refusal, "version-mismatch")) this.#version = refusal.problem.version;
        else if (isProblem(refusal, "misconfigured")) throw error;
        else if (isProblem(refusal, "lease-held") || (mayWait && !isRefusal(refusal)))
          await pause((this.#ms / 10) * (0.5 + Math.random()), this.signal);
        else throw error;
      }
    }
  }

  /**
   * Called before a record is handed to the loop. If the lease may have expired, for example while the
   * process was suspended, this renews it first. Throws the abort reason if the lease is lost.
   */
  async deliver(seq: number): Promise<void> {
    while (Date.now() >= this.#until) await unlessAborted(this.#save(this.#ms), this.signal);
    this.signal.throwIfAborted();
    this.#next = seq + 1;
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
    // A worker that is still waiting for the lease has no position, and would move the consumer back to 0.
    if (this.#position === undefined) return false;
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
    this.#stopSaves?.();
    const leftMs = Math.min(this.#until - Date.now(), END_MS);
    const cancelTimer = startPlainTimer(leftMs, () => this.#ended.abort(takenOver));
    while (this.#saving !== null) await this.#saving;
    if (leftMs > 0) await this.#save(0);
    cancelTimer();
    this.#ended.abort(takenOver);
  }

  get #unsaved(): number {
    return (this.#position ?? 0) - this.#saved;
  }

  #saveIfDue(): void {
    const isRenewalDue = Date.now() > this.#until - (this.#ms * 2) / 3;
    if (this.#unsaved > 0 || isRenewalDue) void this.#save(this.#ms);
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
        this.#saved = await this.#write(ms, signal);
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

  /** Returns the stored position. */
  async #write(ms: number, signal: AbortSignal): Promise<number> {
    const sentAt = Date.now();
    const change = { position: this.#position, lease: { holder: this.#holder, ttl_ms: ms } };
    const { version, position } = await this.#consumer.write(change, this.#version, { signal });
    this.#version = version;
    this.#until = sentAt + ms;
    return position;
  }
}
