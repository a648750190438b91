// Log compaction and garbage collection, which each node runs independently.
//
// Records stay in the rows of their Raft entries, so compaction copies nothing. It advances the snapshot
// index, and garbage collection then removes the obsolete rows up to that index, a few in each cycle. A
// bounded number of trailing entries is left uncompacted, so that a slow follower can catch up without a
// snapshot. They are compacted early if that frees space: after a trim or a deletion, or once a lot of state
// and metadata has been overwritten.

import type { Persist } from "../../core/raft/ready.ts";
import { type Index, toIndex } from "../../core/raft/types.ts";
import type { NodeDeps } from "../host.ts";
import type { StorageLimit } from "./storage-limit.ts";
import type { BackgroundTask } from "./task.ts";

type Deps = Pick<NodeDeps, "host" | "raft" | "storage" | "splits" | "options" | "write" | "enter" | "now">;

/** How often a node looks for entries that have made rows obsolete. */
const CHECK_EVERY_MS = 10_000;

/**
 * The pause between two rounds of garbage collection on an idle node, as a fraction of the heartbeat
 * interval.
 */
const REMOVAL_PAUSE = 1 / 50;

export class Compaction implements BackgroundTask {
  readonly #deps: Deps;
  readonly #limit: StorageLimit;
  readonly #trailing: TrailingEntries;
  /** The index up to which no obsolete rows are left. */
  #cleanTo = toIndex(0);
  /** The last entry that made rows obsolete, as of the last check. */
  #freeing = toIndex(0);
  #checkAt = 0;
  /** Whether a timer is set for the next round of garbage collection. */
  #isRemoving = false;

  constructor(deps: Deps, limit: StorageLimit) {
    this.#deps = deps;
    this.#limit = limit;
    this.#trailing = new TrailingEntries(deps.options.trailingBytes);
  }

  /** Called with each write. */
  written(persist: Persist): void {
    this.#trailing.written(persist);
  }

  tick(isLast: boolean): void {
    const { raft, write } = this.#deps;
    this.check(isLast);
    if (this.#freeing !== raft.state.lastIndex) return;
    // The last entry is never compacted. If it is a trim and nothing follows, its space would never be freed.
    raft.appendNoop();
    write();
  }

  /**
   * Looks for obsolete rows if a check is due or `atOnce` is set. When the storage is almost full, no
   * trailing entries are kept for slow followers.
   */
  check(atOnce: boolean): void {
    const now = this.#deps.now();
    const { isShort } = this.#limit;
    const { snapshot, lastIndex, sleepState } = this.#deps.raft.state;
    const isDue = now >= this.#checkAt || atOnce || isShort;
    if (sleepState !== null || !isDue) return;
    this.#checkAt = now + CHECK_EVERY_MS;
    // After a partial snapshot, garbage collection is blocked until compaction reaches `readableIndex`.
    const freeing = Math.max(
      snapshot.readableIndex,
      this.#deps.storage.lastFreeing(snapshot.index, lastIndex) ?? 0,
    );
    this.#freeing = toIndex(isShort ? Math.max(freeing, lastIndex - 1) : freeing);
  }

  /**
   * Compacts everything before the trailing entries. The caller must take Raft's `Ready` afterwards. Most
   * calls have nothing to do and are cheap.
   */
  advance(): void {
    const { snapshot, commitIndex } = this.#deps.raft.state;
    const index = this.#trailingStart(commitIndex);
    if (index <= snapshot.index) return;
    this.#deps.raft.compact(index);
    this.#trailing.forget(index);
  }

  /**
   * The index to compact up to, given a commit index. Compaction covers the last entry that made rows
   * obsolete. It also cuts the trailing entries back to their limit once they reach twice that, in number or
   * in bytes. Two rules hold it back:
   *
   * - One committed entry always stays, however large. A restarted node learns from it what is committed.
   * - Nothing after a `split` step is compacted until the split is released. The new nodes copy the rows as
   *   of that step, and would miss any that a later entry has made obsolete.
   */
  #trailingStart(commitIndex: Index): Index {
    const { snapshot } = this.#deps.raft.state;
    const { trailingEntries, trailingBytes } = this.#deps.options;
    const isLong = commitIndex - snapshot.index > 2 * trailingEntries;
    const byEntries = isLong ? commitIndex - trailingEntries : 0;
    const byBytes = this.#trailing.bytes > 2 * trailingBytes ? this.#trailing.before(trailingBytes) : 0;
    const held = this.#deps.splits.openAt(commitIndex)?.steps.split ?? commitIndex;
    return toIndex(Math.min(commitIndex - 1, held, Math.max(byEntries, byBytes, this.#freeing)));
  }

  /** Whether anything is left to compact or to remove, once the whole log is committed. */
  get isBusy(): boolean {
    const { snapshot, lastIndex } = this.#deps.raft.state;
    return !this.isClean || this.#trailingStart(lastIndex) > snapshot.index;
  }

  /** Removes a bounded number of obsolete rows. Returns false if there was nothing to do. */
  collectGarbage(): boolean {
    if (this.isClean) return false;
    const { index } = this.#deps.raft.state.snapshot;
    if (this.#deps.storage.collectGarbage(this.#deps.options.obsoleteRowsMax)) this.#cleanTo = index;
    this.#limit.gauge.removed();
    if (!this.isClean && !this.#isRemoving) this.#removeMoreSoon();
    return true;
  }

  /**
   * Schedules a cycle, so that an idle node keeps freeing space. If the timer is lost, the next event
   * resumes.
   */
  #removeMoreSoon(): void {
    const { host, options, enter } = this.#deps;
    this.#isRemoving = true;
    host.after(options.heartbeatMs * REMOVAL_PAUSE, () => {
      this.#isRemoving = false;
      enter(() => {});
    });
  }

  /**
   * Whether garbage collection has nothing to do. It must not run during a partial snapshot: the node may
   * have received the deletion of a log, but not yet the state of a fork that still needs the log's records.
   */
  get isClean(): boolean {
    const { index, readableIndex } = this.#deps.raft.state.snapshot;
    return index === this.#cleanTo || index < readableIndex;
  }
}

/** The number of parts in which the trailing entries are measured. They are cut only between two parts. */
const PARTS = 8;

/**
 * Tracks the size of the entries at the end of the log. It only sees what this instance of the object has
 * written. That is enough to bound the garbage between two checks, because an instance's first check finds
 * all older garbage in the rows.
 */
export class TrailingEntries {
  readonly #partBytes: number;
  /** The last index and the size of each completed part, oldest first. */
  #checkpoints: { readonly index: Index; readonly bytes: number }[] = [];
  #open = 0;

  constructor(bytesMax: number) {
    this.#partBytes = bytesMax / PARTS;
  }

  /** The total size of the completed parts. */
  get bytes(): number {
    return this.#checkpoints.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** Called with each write. Truncated entries still count, which does no harm. */
  written({ append }: Persist): void {
    for (const { index, data } of append) {
      this.#open += data.byteLength;
      if (this.#open < this.#partBytes) continue;
      this.#checkpoints.push({ index, bytes: this.#open });
      this.#open = 0;
    }
  }

  /** The last index before the newest `bytesMax` bytes, or 0 if the entries are smaller than that. */
  before(bytesMax: number): Index {
    let bytes = 0;
    const at = this.#checkpoints.findLastIndex((checkpoint) => {
      bytes += checkpoint.bytes;
      return bytes > bytesMax;
    });
    return this.#checkpoints[at]?.index ?? toIndex(0);
  }

  /** Forgets the entries up to `index`, which were compacted. */
  forget(index: Index): void {
    this.#checkpoints = this.#checkpoints.filter((checkpoint) => checkpoint.index > index);
  }
}
