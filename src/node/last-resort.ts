import type { Ballast } from "../storage/database.ts";

/** The ballast is about this part of the data … */
const share = 1 / 8;
/** … but at least this, bytes … */
const bytesMin = 131_072;
/** … and twice the data, up to this size: the batch that passes the platform's limit can have 1 MiB, and the ballast must free more. */
const batchRoomBytes = 2_097_152;
/** … and at most what a leader can have under way. */
const bytesMax = 16_777_216;

/** How often a node without ballast tries whether the platform has room again, ms. */
const retryMs = 60_000;

/**
 * Keeps a node working if the platform's storage ends before `STORAGE_MAX_BYTES`. The node then drops its ballast, and counts as full
 * until it can take it again.
 */
export class LastResort {
  readonly #ballast: Ballast;
  readonly #bytesMax: number;
  /** Null: it was dropped. */
  #held: number | null;
  /** When there was no room last, and the size of the data then; null: not in this life of the object. */
  #refused: { readonly at: number; readonly dataBytes: number } | null = null;
  #mustWait: boolean;

  /** `reserveBytes`: the ballast is at most a quarter of that. */
  constructor(ballast: Ballast, reserveBytes: number) {
    this.#ballast = ballast;
    this.#bytesMax = Math.min(bytesMax, reserveBytes / 4);
    this.#mustWait = ballast.wasFull;
    if (ballast.wasFull) ballast.drop();
    this.#held = ballast.read();
  }

  get isInUse(): boolean {
    return this.#held === null;
  }

  /** Without a leader a node writes nothing. So it would never drop its ballast, although the others may need that room to vote. */
  leaderless(): void {
    if (this.#held !== null) this.#ballast.touch();
  }

  /** Fits the ballast to a storage of this size, in few large steps. True: it has written. */
  review(storageBytes: number, now: number): boolean {
    const dataBytes = storageBytes - (this.#held ?? 0);
    if (this.#mustWait) this.#refused = { at: now, dataBytes };
    this.#mustWait = false;
    const enough = Math.max(bytesMin, Math.min(batchRoomBytes, 2 * dataBytes), dataBytes * share);
    const wanted = 2 ** Math.floor(Math.log2(Math.min(this.#bytesMax, enough)));
    if (this.#held !== null && this.#held >= wanted && this.#held <= 2 * wanted) return false;
    const refused = this.#refused;
    if (refused !== null && now < refused.at + retryMs && dataBytes > refused.dataBytes - wanted)
      return false;
    this.#ballast.take(wanted);
    this.#held = this.#ballast.read();
    this.#refused = this.#held === null ? { at: now, dataBytes } : null;
    return true;
  }
}
