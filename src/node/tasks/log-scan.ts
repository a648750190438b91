import { type Incarnation, presentIncarnation } from "../../core/log/view.ts";
import type { Index } from "../../core/raft/types.ts";
import type { Storage } from "../storage/contract.ts";

/** How many logs a step normally checks. */
const LOGS_MAX = 100;
/** How many logs the first step after a sleep checks, in addition to those that have changed. */
const LOGS_AFTER_SLEEP = 8;

interface ScanStep {
  /** Logs that are checked out of turn, because they have changed. */
  readonly changed: readonly Incarnation[];
  /** How many logs to check next in round-robin order. */
  readonly limit: number;
}

/**
 * Paces a task that visits all logs round-robin, a few in each step. Every row read is billed, and a shard
 * usually wakes up for a single request. So the first step after a sleep checks only the logs that have
 * changed since the previous step, plus a few others.
 */
export class LogScan {
  readonly #storage: Storage;
  /** The last index of the Raft log at the previous step, or null before the first step. */
  #scannedTo: Index | null;
  #hasSlept: boolean;

  /** `scannedTo` is the value that `sleep` returned in an earlier instance. */
  constructor(storage: Storage, scannedTo: Index | null = null) {
    this.#storage = storage;
    this.#scannedTo = scannedTo;
    this.#hasSlept = scannedTo !== null;
  }

  /** Called when the leader falls asleep. Returns the position to store as a hint. */
  sleep(): Index | null {
    this.#hasSlept = true;
    return this.#scannedTo;
  }

  next(upTo: Index): ScanStep {
    const after = this.#hasSlept ? this.#scannedTo : null;
    this.#hasSlept = false;
    this.#scannedTo = upTo;
    if (after === null || upTo - after > LOGS_MAX) return { changed: [], limit: LOGS_MAX };
    const view = this.#storage.view(upTo);
    const changed = this.#storage.touched(after, upTo).flatMap((log) => presentIncarnation(log, view) ?? []);
    return { changed, limit: LOGS_AFTER_SLEEP };
  }
}
