/**
 * What the map has deleted, and the rows still have. The node decides by this when a vacuum is worth its
 * price. Nothing here is stored: after a restart, the entries since the last checkpoint are applied again.
 */

import type { KeyRange, MapChange } from "../base/map-change.ts";

/** An entry with this change makes each node vacuum all that is deleted so far. The key never has a value. */
export const VACUUM_REQUEST = { kind: "delete", key: "!erasure" } as const satisfies MapChange;

/** How many ranges one step measures. Each takes a query. */
const STEP_RANGES = 256;

export class Deletions {
  /** Whether an entry has asked for a vacuum. */
  isVacuumRequested = false;
  /** Whether any range was deleted. A single key does not count, since handlers delete those all the time. */
  hasRanges = false;
  /** About how much the ranges had. It only counts those that are measured. */
  bytes = 0;
  /** Both are by the start of a range. A trim covers the one before, and must not count it again. */
  readonly #unmeasured = new Map<string, KeyRange>();
  readonly #measured = new Map<string, number>();

  /** `recentBytes` is what the change has removed of the changes that no page has yet. */
  note(change: MapChange, recentBytes: number): void {
    if (change.kind === "delete" && change.key === VACUUM_REQUEST.key) this.isVacuumRequested = true;
    if (change.kind !== "delete-range" || change.until === `${change.from} `) return;
    this.hasRanges = true;
    this.bytes += Math.max(0, recentBytes);
    this.#unmeasured.set(change.from, change);
  }

  /** Measures what the pages have of some ranges. Returns whether that has added bytes, or more are left. */
  measureSome(bytesIn: (range: KeyRange) => number): boolean {
    const before = this.bytes;
    let room = STEP_RANGES;
    for (const [from, range] of this.#unmeasured) {
      if (room-- === 0) return true;
      const bytes = bytesIn(range);
      this.bytes += bytes - (this.#measured.get(from) ?? 0);
      this.#measured.set(from, bytes);
      this.#unmeasured.delete(from);
    }
    return this.bytes > before;
  }
}
