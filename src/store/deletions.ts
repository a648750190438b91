/**
 * Tracks what the map has deleted, and the rows still have. The node decides by this when a vacuum is worth
 * its price (`node/tasks/compaction.ts`).
 *
 * A deleted value lingers in three places. A *vacuum* removes it from each in turn:
 * 1. Its page, which a checkpoint rewrites.
 * 2. The entry that put it, which compaction drops from the log.
 * 3. That entry's row, which keeps its bytes until it is reused. The vacuum deletes or clears all such rows.
 *
 * Nothing here is stored: after a restart, the entries since the last checkpoint are applied again.
 */

import type { KeyRange, MapChange } from "../base/map-change.ts";
import { isSingleKey } from "./map/keys.ts";

/**
 * An entry with this change makes each node vacuum. An erasure ends with one, for example.
 *
 * The store sees nothing of an entry but its changes to the map. So the request is a change without any
 * effect: it deletes a reserved key that never has a value. Entries store that key, so it is part of their
 * format.
 */
export const VACUUM_REQUEST = { kind: "delete", key: "!erasure" } as const satisfies MapChange;

/** How many ranges one step measures. Each takes a query. */
const STEP_RANGES = 256;

export class Deletions {
  /** Whether an entry has asked for a vacuum. */
  isVacuumRequested = false;
  /**
   * Whether any range was deleted. Single keys don't count, since routine work deletes those all the time.
   */
  hasRanges = false;
  /** The estimated size of the deleted ranges. Their share of the pages only counts once it is measured. */
  bytes = 0;
  /** The ranges that `measureSome` has yet to look up in the pages, by their start. */
  readonly #unmeasured = new Map<string, KeyRange>();
  /**
   * The size of each measured range, by its start. A log's second trim covers its first, which counts once.
   */
  readonly #measured = new Map<string, number>();

  /** Records an applied change. `freedBytes` is what it has removed from the changes in memory. */
  note(change: MapChange, freedBytes: number): void {
    if (change.kind === "delete" && change.key === VACUUM_REQUEST.key) this.isVacuumRequested = true;
    if (change.kind !== "delete-range" || isSingleKey(change)) return;

    this.hasRanges = true;
    this.bytes += Math.max(0, freedBytes);
    this.#unmeasured.set(change.from, change);
  }

  /** Measures what the pages have of some ranges. Returns whether that has added bytes, or more are left. */
  measureSome(bytesIn: (range: KeyRange) => number): boolean {
    const before = this.bytes;
    let room = STEP_RANGES;
    for (const [from, range] of this.#unmeasured) {
      if (room-- === 0) return true;

      const bytes = bytesIn(range);
      const countedBefore = this.#measured.get(from) ?? 0;
      this.bytes += bytes - countedBefore;
      this.#measured.set(from, bytes);
      this.#unmeasured.delete(from);
    }

    return this.bytes > before;
  }
}
