// What every member does for the comparison, the leader too: it hashes a range at the right index, and
// remembers how far the pass has come.

import { redactKey } from "../../log/state-machine/schema.ts";
import type { PassProgress } from "../../store/comparison-state.ts";
import type { RaftStore } from "../../store/raft-store.ts";
import { type ComparedRange, hashRange, isSameRange, type RangeHash } from "./range-hash.ts";

export class ComparisonParticipant {
  /** The last range that this node has taken, and its hash once the map has reached the range's index. */
  current: { readonly range: ComparedRange; result: RangeHash | null } | null = null;
  readonly #store: RaftStore;
  /** Null after a start, when only the bookmark is left. */
  #next: string | null = null;
  /** The first fast comparison since this node installed a snapshot. `consistentIndex` identifies it. */
  #firstSeen: { readonly consistentIndex: number; readonly pass: number } | null = null;

  constructor(store: RaftStore) {
    this.#store = store;
  }

  get progress(): PassProgress {
    return this.#store.comparison.progress;
  }

  /** The key at which the pass goes on. */
  get next(): string {
    if (this.#next !== null) return this.#next;
    const { prefix, page } = this.#store.comparison.bookmark;
    const start = page === null ? null : this.#store.pages.startOfRow(page);
    return start?.startsWith(prefix) ? start : prefix;
  }

  /** Whether this node's map came from a snapshot, and no fast pass has begun on it yet. */
  get wantsPass(): boolean {
    const { comparison, consistentIndex, map } = this.#store;
    return comparison.checkedSnapshot < consistentIndex && map !== null;
  }

  /** Whether this node's map came from a snapshot, and may still repeat a mistake of its sender. */
  get isCopy(): boolean {
    const { comparison, consistentIndex } = this.#store;
    return comparison.checkedSnapshot < consistentIndex || comparison.unconfirmedSince !== null;
  }

  /** Confirms a copy if a pass over it has missed no member. Call it only if none differs from this node. */
  confirm(): void {
    const { comparison } = this.#store;
    const { last } = comparison.progress;
    if (last?.missed.length === 0 && last.pass >= (comparison.unconfirmedSince ?? Infinity))
      this.#store.comparison = { ...comparison, unconfirmedSince: null };
  }

  moveTo(progress: PassProgress, next: string): void {
    const store = this.#store;
    const prefix = redactKey(next);
    // After a page's last key, it must be the next page. A single value can fill a whole range, and nodes
    // that are evicted after each range would hash that value for ever.
    const page = prefix === next || store.map === null ? null : store.pages.rowAfter(next);
    store.comparison = { ...store.comparison, progress, bookmark: { prefix, page } };
    this.#next = next;
  }

  /** Hashes a range once the map is at its index. A late request is ignored, because no map goes back. */
  take(range: ComparedRange, progress: PassProgress): void {
    const store = this.#store;
    if (progress.isFast && this.wantsPass) this.#sawFastPass(progress.pass);
    if (range.index < store.appliedIndex) return;
    const isRepeated = this.current !== null && isSameRange(this.current.range, range);
    if (isRepeated && progress.pass === this.progress.pass) return;
    const current: ComparisonParticipant["current"] = { range, result: null };
    this.current = current;
    this.moveTo(progress, range.from);
    store.watch(range.index, (map) => {
      // Suppose that a page has gone back to an older version. The cache would hide that until a restart.
      current.result = store.pages.pastCache(() => hashRange(map, range));
      if (progress.isFast && range.from === "" && this.wantsPass) this.#stopAsking(progress.pass);
    });
  }

  /**
   * The first pass may have begun before the snapshot ended, but the second is this node's last chance.
   * Suppose that it is always too slow for the first range. It would otherwise keep its shard busy for ever.
   */
  #sawFastPass(pass: number): void {
    const consistentIndex = this.#store.consistentIndex;
    if (this.#firstSeen?.consistentIndex !== consistentIndex) this.#firstSeen = { consistentIndex, pass };
    else if (pass > this.#firstSeen.pass) this.#stopAsking(pass);
  }

  #stopAsking(pass: number): void {
    const store = this.#store;
    store.comparison = {
      ...store.comparison,
      checkedSnapshot: store.consistentIndex,
      unconfirmedSince: pass,
    };
  }
}
