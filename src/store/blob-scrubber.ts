import type { Blobs } from "./blobs.ts";

/** A seed chooses a row by its remainder. Divided by this, it chooses one of that row's blobs. */
const SEED_DIVISOR = 1_009;

/** The pages or the log, as the owner of blobs. */
interface ScrubbedRows<Reference> {
  /** Verifies the next row. Returns its size, and what it refers to. */
  next(seed: number): { readonly bytes: number; readonly references: readonly Reference[] };
  /** The id of a blob, or null if the owner has let go of it since its row was read. */
  idOf(reference: Reference): number | null;
}

/** Verifies rows with their blobs. A row can refer to megabytes, so it may take several calls of `scrub`. */
export class BlobScrubber<Reference> {
  readonly #blobs: Blobs;
  readonly #rows: ScrubbedRows<Reference>;
  /** The references of the current row that are not verified yet. */
  #left: Reference[] = [];

  constructor(blobs: Blobs, rows: ScrubbedRows<Reference>) {
    this.#blobs = blobs;
    this.#rows = rows;
  }

  /** Verifies about `bytesMax` of blobs, after the next row if none were left. Returns the bytes it read. */
  scrub(seed: number, bytesMax: number): number {
    const rowBytes = this.#left.length === 0 ? this.#beginRow(seed) : 0;

    let blobBytes = 0;
    while (blobBytes < bytesMax) {
      const reference = this.#left.pop();
      if (reference === undefined) break;
      const id = this.#rows.idOf(reference);
      if (id !== null) blobBytes += this.#blobs.read(id).length;
    }
    return rowBytes + blobBytes;
  }

  #beginRow(seed: number): number {
    const { bytes, references } = this.#rows.next(seed);

    // A shard that only wakes for a moment must not verify the same blob each time.
    const first = Math.floor(seed / SEED_DIVISOR) % Math.max(1, references.length);
    this.#left = [...references.slice(first), ...references.slice(0, first)];
    return bytes;
  }
}
