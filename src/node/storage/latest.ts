/**
 * The leader's view: the committed state, with its uncommitted entries on top. It decides commands on this
 * view, so that one need not wait for the commit of the one before.
 */

import type { KeyValue, MapView } from "../../core/map/keys.ts";
import { Memtable } from "../../core/map/memtable.ts";
import { type Entry, toIndex } from "../../core/raft/types.ts";
import { applyEntry } from "../../core/state-machine/apply.ts";
import type { Store } from "../store/store.ts";

type AppliedLog = Pick<Store, "log" | "appliedIndex">;

/**
 * It lasts for one term as leader. A leader never removes an entry from its log (paper figure 3), so nothing
 * has to be undone. An entry may stay on top after its commit, because it is harmless to apply it twice.
 */
export class LatestMap implements MapView {
  readonly #store: AppliedLog;
  #entries: Entry[] = [];
  #changes: Memtable;

  /** Begins with all entries that the store's log has. */
  constructor(committed: MapView, store: AppliedLog) {
    const { log, appliedIndex } = store;
    this.#store = store;
    this.#changes = new Memtable(committed);
    for (const entry of log.entries(toIndex(appliedIndex + 1), log.lastIndex)) this.add(entry);
  }

  /** Call this for each new entry, before the next read. It need not be written yet. */
  add(entry: Entry): void {
    for (const change of applyEntry(entry)) this.#changes.apply(change);
    this.#entries.push(entry);
  }

  /** Frees memory after a commit. That applies the other entries again, so it waits until half can go. */
  shrink(): void {
    const { appliedIndex } = this.#store;
    const uncommitted = this.#entries.filter(({ index }) => index > appliedIndex);
    if (2 * uncommitted.length > this.#entries.length) return;
    this.#entries = [];
    this.#changes = new Memtable(this.#changes.base);
    for (const entry of uncommitted) this.add(entry);
  }

  get(key: string): Uint8Array | null {
    return this.#changes.get(key);
  }

  scan(from: string, until: string): Iterable<KeyValue> {
    return this.#changes.scan(from, until);
  }
}
