import { type Incarnation, presentIncarnation } from "../../core/log/view.ts";
import type { Index } from "../../core/raft/types.ts";
import type { Storage } from "../storage/contract.ts";

/** How many logs are checked in turn in one step. */
const LOGS_MAX = 100;
/** How many logs are checked in turn in the first step after a sleep. */
const LOGS_AFTER_SLEEP = 8;

interface ScanStep {
  /** Logs that are checked out of turn, because they have changed. */
  readonly changed: readonly Incarnation[];
  /** How many logs are checked in turn. */
  readonly limit: number;
}

/**
 * A leader goes through all logs in turn, a few in each step. This decides how many logs a step checks. Rows
 * read are billed, and most wakes are for one request. So the first step after a sleep takes only the logs
 * that have changed since the last step, and a few others.
 */
export class LogScan {
  readonly #storage: Storage;
  /** The end of the log at the last step; null: there was none. */
  #scannedTo: Index | null;
  #hasSlept: boolean;

  /** `scannedTo`: what `sleep` returned in an earlier instance. */
  constructor(storage: Storage, scannedTo: Index | null = null) {
    this.#storage = storage;
    this.#scannedTo = scannedTo;
    this.#hasSlept = scannedTo !== null;
  }

  /** The hint of a leader that falls asleep. */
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
