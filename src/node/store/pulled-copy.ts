/**
 * A copy for a reader outside the Raft group, such as a backup or a new shard. The reader pulls all chunks,
 * and then the entries after `baseIndex`. Its map is right once it has applied the last chunk's `asOf`.
 *
 * The reader names its place in each call, so it can repeat one whose answer was lost. Only a new place
 * renews the pin. Otherwise a reader that is stuck in a loop would hold the log for ever.
 */

import type { Chunk } from "../../core/raft/copy.ts";
import { type Entry, type Index, toIndex } from "../../core/raft/types.ts";
import { firstEntries, scanChunk } from "./chunks.ts";
import type { Store } from "./store.ts";

export interface CopyOptions {
  /** The size of a chunk. A single key always fits. */
  readonly chunkBytes: number;
  /** How much the log may grow after the base of a copy. */
  readonly pinBytesMax: number;
  /** A reader that gets no further for this long loses its pin. */
  readonly pinIdleMsMax: number;
}

/** Reads return null once the copy is closed. The reader must then begin again. Times are in milliseconds. */
export class PulledCopy {
  readonly baseIndex: Index;
  readonly #store: Store;
  readonly #options: CopyOptions;
  #furthestStart = "";
  #furthestIndex = 0;
  #expiresAt: number;
  #isClosed = false;

  constructor(store: Store, options: CopyOptions, now: number) {
    this.baseIndex = store.appliedIndex;
    this.#store = store;
    this.#options = options;
    this.#expiresAt = now + options.pinIdleMsMax;
  }

  get expiresAt(): number {
    return this.#expiresAt;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** A reader that needs only some ranges of keys may skip the others. */
  chunkAt(start: string, now: number): Chunk | null {
    if (this.#isClosed) return null;
    if (start > this.#furthestStart) {
      this.#furthestStart = start;
      this.#renew(now);
    }
    return scanChunk(this.#store, start, this.#options.chunkBytes);
  }

  /** The next applied entries, if there are any. `index` is `baseIndex` or later. */
  entriesAfter(index: Index, now: number): readonly Entry[] | null {
    if (this.#isClosed) return null;
    if (index > this.#furthestIndex) {
      this.#furthestIndex = index;
      this.#renew(now);
    }
    const { log, appliedIndex } = this.#store;
    return firstEntries(log.entries(toIndex(index + 1), appliedIndex), this.#options.chunkBytes);
  }

  /** Releases the pin. */
  close(): void {
    this.#isClosed = true;
  }

  #renew(now: number): void {
    this.#expiresAt = now + this.#options.pinIdleMsMax;
  }
}
