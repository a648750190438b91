import type { DueEntry } from "../../../log/state-machine/ranges.ts";
import type { LeaderTerm } from "../../../node/layer/layer.ts";

/**
 * Reads one queue of the index by due time, for one term. Each entry is taken once, and the caller must then
 * replace it, remove it or `add` it again. The next key is cached, so waiting costs no reads.
 */
export class DueQueue {
  readonly #deps: Pick<LeaderTerm, "logs">;
  readonly #prefix: string;
  /** The entries up to this key are taken. */
  #after: string;
  /** Null if no entry is left, and undefined if that has to be read. */
  #head: string | null | undefined;

  /** `head` is a hint from before a sleep. No entry may come before it. */
  constructor(deps: Pick<LeaderTerm, "logs">, prefix: string, head?: string | null) {
    this.#deps = deps;
    this.#prefix = prefix;
    this.#head = head;
    this.#after = head ?? prefix;
  }

  /** The key of the next entry, or null if there is none. */
  get head(): string | null {
    if (this.#head === undefined) this.#head = keyOf(this.#read(1)[0]);
    return this.#head;
  }

  /**
   * Takes up to `limit` entries, and stops at the first one that is not due. The caller may stop earlier, but
   * must not change the queue in between.
   */
  *take(limit: number, isDue: (key: string) => boolean): Generator<DueEntry> {
    if (limit <= 0 || this.head === null || !isDue(this.head)) return;
    let taken = 0;
    // Usually just one entry is due, so the pages start small.
    for (let size = 2; ; size *= 4) {
      const page = this.#read(size);
      for (const entry of page) {
        this.#head = keyOf(entry);
        if (taken === limit || !isDue(entry.due)) return;
        taken += 1;
        this.#after = entry.due;
        yield entry;
      }
      if (page.length < size) break;
    }
    this.#head = null;
  }

  /** Call this for each entry that is written. Taken entries with later keys are then taken again. */
  add(key: string): void {
    if (key < this.#after) this.#after = key;
    if (this.#head === null || (this.#head !== undefined && key < this.#head)) this.#head = key;
  }

  /** Call this when an entry is replaced or removed. Its shard would otherwise wake up for it. */
  forgetHead(): void {
    if (this.#head !== null) this.#head = undefined;
  }

  #read(limit: number): readonly DueEntry[] {
    const { logs } = this.#deps;
    return logs.due({ prefix: this.#prefix, after: this.#after, limit });
  }
}

/** An entry's key, without the suffix that the storage has added. */
const keyOf = (entry: DueEntry | undefined): string | null =>
  entry === undefined ? null : entry.due.slice(0, entry.due.lastIndexOf(" "));
