import { type Life, presentLife } from "../log/view.ts";
import type { Index } from "../raft/types.ts";
import type { Storage } from "../storage/contract.ts";

/** Logs that have their turn in one look … */
const turnsMax = 100;
/** … and in the first one after a sleep. */
const turnsAfterSleep = 8;

interface Look {
  /** Logs that are looked at out of turn. */
  readonly changed: readonly Life[];
  /** How many have their turn. */
  readonly turns: number;
}

/**
 * Sizes the looks of a leader that goes through all logs in turn. Rows read are billed, and most wakes are for one request. So the
 * first look after a sleep takes only the logs that have changed since the last look, and a few others.
 */
export class Looks {
  readonly #storage: Storage;
  /** The end of the log at the last look; null: there was none. */
  #lookedTo: Index | null;
  #hasSlept: boolean;

  /** `lookedTo`: what `sleep` returned in an earlier life. */
  constructor(storage: Storage, lookedTo: Index | null = null) {
    this.#storage = storage;
    this.#lookedTo = lookedTo;
    this.#hasSlept = lookedTo !== null;
  }

  /** The leader falls asleep. */
  sleep(): Index | null {
    this.#hasSlept = true;
    return this.#lookedTo;
  }

  next(upTo: Index): Look {
    const after = this.#hasSlept ? this.#lookedTo : null;
    this.#hasSlept = false;
    this.#lookedTo = upTo;
    if (after === null || upTo - after > turnsMax) return { changed: [], turns: turnsMax };
    const view = this.#storage.view(upTo);
    const changed = this.#storage.touched(after, upTo).flatMap((log) => presentLife(log, view) ?? []);
    return { changed, turns: turnsAfterSleep };
  }
}
