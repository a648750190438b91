import type { LogId } from "../../core/log/types.ts";
import type { LogView, Tail } from "../../core/log/view.ts";
import { type Index, type Term, toIndex } from "../../core/raft/types.ts";
import type { Storage } from "../storage/contract.ts";

/** The maximum number of cached tails. */
const TAILS_MAX = 10_000;

/** Scanning this many new entries costs about as much as reading one tail again. */
const ENTRIES_PER_TAIL = 20;

/**
 * Caches the tails of logs that have not changed since a background task last checked them. Reading a tail
 * scans part of the sparse index, so checking 100 idle logs would be billed as thousands of rows a second.
 *
 * A task uses a cached tail only to skip a log. Before it acts, it reads the tail from storage.
 */
export class QuietTails {
  readonly #storage: Storage;
  readonly #tails = new Map<LogId, Tail>();
  #term: Term | null = null;
  #upTo = toIndex(0);

  constructor(storage: Storage) {
    this.#storage = storage;
  }

  /**
   * Evicts the logs that have changed up to `upTo`. A new term clears the cache, because another leader may
   * have replaced entries.
   */
  advance(term: Term, upTo: Index): void {
    const entries = upTo - this.#upTo;
    if (term !== this.#term || entries > ENTRIES_PER_TAIL * this.#tails.size) this.#tails.clear();
    else if (entries > 0) for (const log of this.#storage.touched(this.#upTo, upTo)) this.#tails.delete(log);
    this.#term = term;
    this.#upTo = upTo;
  }

  /** `view` must be as of the index that was last passed to `advance`. */
  get(log: LogId, view: LogView): Tail {
    const tail = this.#tails.get(log) ?? view.tail(log);
    if (this.#tails.size < TAILS_MAX) this.#tails.set(log, tail);
    return tail;
  }
}
