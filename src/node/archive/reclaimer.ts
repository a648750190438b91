// Removes archived objects that no log needs any more. The leader does this soon after a trim or a deletion.
// From time to time it also scans for orphans, which are uploads whose entries never committed.
//
// Invariants:
// - Only committed entries decide what is removed, and an obsolete object stays obsolete. So a removal is
//   harmless even if it happens late, twice, or at a deposed leader.
// - All members must have stored those entries. Otherwise a member that missed a trim could be the only
//   survivor of a disaster, and a salvage from it would need objects that are gone.

import { folderOfSlot, isObsoleteSegment, parseSegmentName, segmentFolderOf } from "../../log/archive.ts";
import { type Slots, slotOfLog, slotsHoldLog } from "../../log/slot.ts";
import type { LogId } from "../../log/types.ts";
import type { LogView } from "../../log/view.ts";
import type { Index } from "../../raft/types.ts";
import type { Divergence } from "../comparison/divergence.ts";
import type { NodeDeps, ObjectStore } from "../host.ts";
import type { BackgroundTask } from "../tasks/task.ts";

type Deps = Pick<NodeDeps, "host" | "raft" | "storage" | "splits" | "options" | "now"> & {
  readonly divergence: Divergence;
};

interface Hints {
  /** The names at which scans are still to begin. */
  readonly reclaimer?: readonly string[];
}

/** How many of those the hints hold. The orphan scan finds the others. */
const HINTED_MAX = 2_000;

export class Reclaimer implements BackgroundTask {
  readonly #deps: Deps;
  readonly #store: ObjectStore;
  /** The object names at which scans will begin, because obsolete objects may follow them. */
  readonly #cursors = new Set<string>();
  /** The index up to which entries have been checked for trims and deletions. Null unless this node leads. */
  #seen: Index | null;
  /** The folders in which those entries have freed something since the last scan began. */
  readonly #freed: Set<string>;
  /** A removal that was decided at this commit index, and waits until all members have stored that entry. */
  #decided: { readonly index: Index; readonly remove: () => void } | null = null;
  isBusy = false;
  #dueAt = 0;
  /**
   * When the next orphan scan starts. A scan costs a billed operation, so the first one is at a random time
   * within the interval, and most short-lived instances never run one.
   */
  #orphanScanAt: number;
  /**
   * Where the next orphan scan continues. While this is null, a random slot is chosen. Instances may not live
   * to finish a pass, so always starting at the beginning could leave the end unscanned.
   */
  #orphanCursor: string | null = null;

  constructor(deps: Deps, store: ObjectStore, hints: Hints) {
    this.#deps = deps;
    this.#seen = this.#readableIndex();
    this.#freed = new Set(hints.reclaimer);
    this.#store = store;
    this.#orphanScanAt = deps.now() + deps.host.random() * deps.options.archive.orphanScanMs;
  }

  /**
   * Saves the work that is left. A deletion waits while a member is absent, and the shard may fall asleep
   * first.
   */
  sleep(): Hints {
    this.afterCycle();
    return { reclaimer: [...new Set([...this.#cursors, ...this.#freed])].slice(0, HINTED_MAX) };
  }

  /** Notices trims and deletions. By the next tick, their entries could be compacted. */
  afterCycle(): void {
    const { storage, splits } = this.#deps;
    const [after, upTo] = [this.#seen, this.#readableIndex()];
    this.#seen = upTo;
    // A new leader skips earlier entries. The orphan scan finds any objects that they made obsolete.
    if (after === null || upTo === null || upTo === after) return;
    for (const log of storage.effectsAfter(after)?.freed ?? [])
      for (const folder of foldersOf(log, storage.committed, splits.slotsAt(upTo))) this.#freed.add(folder);
  }

  /** Starts a scan if one is due. */
  tick(): void {
    const { role, sleepState, commitIndex } = this.#deps.raft.state;
    if (role.name !== "leader" || sleepState !== null) return;
    // Nothing could be removed, and each wake would pay for the same listing again.
    if ([...role.peers.values()].some(({ isAbsent }) => isAbsent)) return;
    const now = this.#deps.now();
    if (now >= this.#orphanScanAt) {
      this.#orphanScanAt = now + this.#deps.options.archive.orphanScanMs;
      const { from, until } = this.#deps.splits.slotsAt(commitIndex);
      this.#orphanCursor ??= folderOfSlot(from + Math.floor(this.#deps.host.random() * (until - from)));
      this.#cursors.add(this.#orphanCursor);
    }
    if (this.#decided !== null) this.#removeIfHeld();
    else if (!this.isBusy && now >= this.#dueAt) this.#scanNext();
  }

  #scanNext(): void {
    // Only between two scans. Otherwise a folder would count as done, although more of it was freed since.
    for (const folder of this.#freed) this.#cursors.add(folder);
    this.#freed.clear();
    const [cursor] = this.#cursors;
    this.isBusy = cursor !== undefined;
    if (cursor !== undefined) this.#store.list(cursor, (names) => this.#removeObsolete(cursor, names));
  }

  /** Removes the obsolete objects among the names after `cursor`, and continues if more may follow. */
  #removeObsolete(cursor: string, names: readonly string[] | null): void {
    if (names === null) {
      this.#pause();
      return;
    }
    const last = names.at(-1) ?? "";
    const obsolete = this.#obsoleteOf(names);
    const done = (): void => {
      this.#cursors.delete(cursor);
      if (cursor === this.#orphanCursor) this.#orphanCursor = this.#orphanCursorAfter(last);
      if (last !== "" && obsolete.includes(last)) this.#cursors.add(last);
      this.#scanNext();
    };
    if (obsolete.length === 0) {
      done();
      return;
    }
    const remove = (): void => this.#store.remove(obsolete, (isDone) => (isDone ? done() : this.#pause()));
    this.#decided = { index: this.#deps.raft.state.commitIndex, remove };
    this.#removeIfHeld();
  }

  /** The wait keeps no shard awake, because a member may be absent for days. */
  #removeIfHeld(): void {
    // Suppose that this node's map has lost a segment's key. The only copy of those records looks obsolete.
    if (this.#deps.divergence.hasDiverged) this.#decided = null;
    const decided = this.#decided;
    this.isBusy = decided !== null && this.#isHeldByAll(decided.index);
    if (!this.isBusy) return;
    this.#decided = null;
    decided?.remove();
  }

  /**
   * Where the orphan scan continues after the name `last`. It wraps around at the end of the shard's slots.
   */
  #orphanCursorAfter(last: string): string {
    const { from, until } = this.#deps.splits.slotsAt(this.#deps.raft.state.commitIndex);
    const isWithin = last !== "" && (parseSegmentName(last)?.slot ?? from) < until;
    if (isWithin) return last;
    return from === 0 ? "" : folderOfSlot(from);
  }

  #obsoleteOf(names: readonly string[]): readonly string[] {
    const { storage, splits } = this.#deps;
    const index = this.#readableIndex();
    if (index === null) return [];
    const term = storage.term(index);
    if (term === null) return [];
    const moment = { index, term };
    const view = storage.committed;
    const known = new Map<LogId, number>();
    const slots = splits.slotsAt(index);
    return names.filter((name) => isObsoleteSegment(name, view, moment, known, slots));
  }

  /** The index of the committed view. Null if this node doesn't lead, or can't read yet. */
  #readableIndex(): Index | null {
    const { raft, storage } = this.#deps;
    return raft.state.role.name === "leader" ? storage.readableIndex : null;
  }

  #isHeldByAll(index: Index): boolean {
    const { role } = this.#deps.raft.state;
    if (role.name !== "leader" || role.durableIndex < index) return false;
    return [...role.peers.values()].every(({ matchIndex }) => matchIndex >= index);
  }

  #pause(): void {
    this.isBusy = false;
    this.#dueAt = this.#deps.now() + this.#deps.options.archive.retryMs;
  }
}

/**
 * The folders that hold segments of a log or of its sources. An orphan scan finds the folders of incarnations
 * that have no keys left.
 */
function foldersOf(log: LogId, view: LogView, slots: Slots): readonly string[] {
  const sources = view.incarnationOf(log)?.state.fork?.lineage ?? [];
  return [log, ...sources.map((source) => source.log)].flatMap((holder) => {
    const found = view.incarnationOf(holder);
    const hasSegments =
      found !== null && found.state.archived > found.state.start && slotsHoldLog(slots, found);
    return hasSegments ? segmentFolderOf(slotOfLog(found), holder) : [];
  });
}
