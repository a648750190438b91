import type { Persist } from "../../core/raft/ready.ts";
import { type Index, toIndex } from "../../core/raft/types.ts";
import type { NodeDeps } from "../host.ts";
import type { StorageLimit } from "./storage-limit.ts";
import type { BackgroundTask } from "./task.ts";

type Deps = Pick<NodeDeps, "host" | "raft" | "storage" | "splits" | "options" | "write" | "enter" | "now">;

/** How often a node checks for entries that call for compaction, ms. */
const CHECK_EVERY_MS = 10_000;

/**
 * The pause between two removals of obsolete rows if nothing else happens, as a share of the heartbeat
 * interval.
 */
const REMOVAL_PAUSE = 1 / 50;

/**
 * Compacts a node's log, independently of other nodes, and removes some obsolete rows in each cycle. It keeps
 * a bounded number of trailing entries for slow followers, unless they have trimmed or deleted records, or
 * have replaced many bytes of states and metadata.
 */
export class Compaction implements BackgroundTask {
  readonly #deps: Deps;
  readonly #limit: StorageLimit;
  readonly #trailing: TrailingEntries;
  /** The index up to which no obsolete rows are left. */
  #cleanTo = toIndex(0);
  /** The last entry that made rows obsolete, as of the last check. */
  #freeing = toIndex(0);
  #checkAt = 0;
  /** Whether a timer waits for the next removal of obsolete rows. */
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
    // The rows that the last entry made obsolete can be removed only after another entry is appended.
    raft.appendNoop();
    write();
  }

  /**
   * Checks for obsolete rows, at intervals or `atOnce`. If the storage is almost full, no entries are kept
   * for slow followers.
   */
  check(atOnce: boolean): void {
    const now = this.#deps.now();
    const { isShort } = this.#limit;
    const { snapshot, lastIndex, sleepState } = this.#deps.raft.state;
    const isDue = now >= this.#checkAt || atOnce || isShort;
    if (sleepState !== null || !isDue) return;
    this.#checkAt = now + CHECK_EVERY_MS;
    // After half of a snapshot, obsolete rows stay until the snapshot index reaches `readableIndex`.
    const freeing = Math.max(
      snapshot.readableIndex,
      this.#deps.storage.lastFreeing(snapshot.index, lastIndex) ?? 0,
    );
    this.#freeing = toIndex(isShort ? Math.max(freeing, lastIndex - 1) : freeing);
  }

  /**
   * Lets consensus compact the entries before the trailing ones. Call `Raft.ready` afterwards. Most calls do
   * nothing, and cost little.
   */
  advance(): void {
    const { snapshot, commitIndex } = this.#deps.raft.state;
    const index = this.#trailingStart(commitIndex);
    if (index <= snapshot.index) return;
    this.#deps.raft.compact(index);
    this.#trailing.forget(index);
  }

  /**
   * How far to compact if the log is committed up to `commitIndex`: up to the last entry that made rows
   * obsolete. Also, trailing entries that have grown to twice their limit, in number or in bytes, are cut
   * back to the limit. One committed entry always stays, however large, because a restarted node learns from
   * it what is committed. Until a split is released, its new nodes must find the rows as they were at the
   * step `split`, so nothing after that step is compacted.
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

  /** Removes some obsolete rows. False: there were none. */
  collectGarbage(): boolean {
    if (this.isClean) return false;
    const { index } = this.#deps.raft.state.snapshot;
    if (this.#deps.storage.collectGarbage(this.#deps.options.obsoleteRowsMax)) this.#cleanTo = index;
    this.#limit.gauge.removed();
    if (!this.isClean && !this.#isRemoving) this.#removeMoreSoon();
    return true;
  }

  /** Frees space even if nothing else happens. If the timer is lost, the next event continues the removal. */
  #removeMoreSoon(): void {
    const { host, options, enter } = this.#deps;
    this.#isRemoving = true;
    host.after(options.heartbeatMs * REMOVAL_PAUSE, () => {
      this.#isRemoving = false;
      enter(() => {});
    });
  }

  /**
   * Whether no obsolete rows are left up to the snapshot index. A node with an incomplete snapshot can't tell
   * which rows are obsolete: the missing rows may keep other rows alive, as a fork keeps the rows of its
   * source.
   */
  get isClean(): boolean {
    const { index, readableIndex } = this.#deps.raft.state.snapshot;
    return index === this.#cleanTo || index < readableIndex;
  }
}

/** The number of parts in which the trailing entries are measured. They are cut only between two parts. */
const PARTS = 8;

/**
 * The size of the entries at the end of the log, bytes. Counts only entries that this instance of the object
 * has written. That is enough to bound the garbage between two checks: the first check of an instance finds
 * all earlier garbage in the rows.
 */
export class TrailingEntries {
  readonly #partBytes: number;
  /** The last entry and the bytes of each whole part, oldest first. */
  #checkpoints: { readonly index: Index; readonly bytes: number }[] = [];
  #open = 0;

  constructor(bytesMax: number) {
    this.#partBytes = bytesMax / PARTS;
  }

  /** Bytes in whole parts. */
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

  /** The last entry before the newest `bytesMax` bytes; 0 if there are fewer. */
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
