import type { LogId } from "../../core/log/types.ts";
import type { LogView, Tail } from "../../core/log/view.ts";
import { type Index, type Term, toIndex } from "../../core/raft/types.ts";
import type { Storage } from "../storage/contract.ts";

/** The most tails in memory. */
const TAILS_MAX = 10_000;

/** To look through this many new entries costs about as much as to read one tail again. */
const ENTRIES_PER_TAIL = 20;

/**
 * The tails of logs that have not changed since a background task last checked them. Reading a tail scans
 * runs of the sparse index. For 100 idle logs, that would bill thousands of rows each second.
 *
 * A task uses these tails only to skip logs. Before it acts, it reads the tail from the storage.
 */
export class QuietTails {
  readonly #storage: Storage;
  readonly #tails = new Map<LogId, Tail>();
  #term: Term | null = null;
  #upTo = toIndex(0);

  constructor(storage: Storage) {
    this.#storage = storage;
  }

  /** Forgets the logs that have changed up to `upTo`. Between two terms, entries may have been replaced. */
  advance(term: Term, upTo: Index): void {
    const entries = upTo - this.#upTo;
    if (term !== this.#term || entries > ENTRIES_PER_TAIL * this.#tails.size) this.#tails.clear();
    else if (entries > 0) for (const log of this.#storage.touched(this.#upTo, upTo)) this.#tails.delete(log);
    this.#term = term;
    this.#upTo = upTo;
  }

  /** `view` is as of the last `advance`. */
  get(log: LogId, view: LogView): Tail {
    const tail = this.#tails.get(log) ?? view.tail(log);
    if (this.#tails.size < TAILS_MAX) this.#tails.set(log, tail);
    return tail;
  }
}
