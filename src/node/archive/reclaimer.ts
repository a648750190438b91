import { folderOf, folderOfSlot, isObsolete, parseName } from "../../core/log/archive.ts";
import { holds, type Slots, slotOfLog } from "../../core/log/slot.ts";
import type { LogId } from "../../core/log/types.ts";
import type { LogView } from "../../core/log/view.ts";
import { type Index, toIndex } from "../../core/raft/types.ts";
import type { NodeDeps, ObjectStore } from "../host.ts";
import type { BackgroundTask } from "../tasks/task.ts";

type Deps = Pick<NodeDeps, "host" | "raft" | "storage" | "splits" | "options" | "now">;

interface Hints {
  /** The last entry that was checked for trims and deletions. */
  readonly reclaimer?: Index | null;
}

/**
 * Lets the leader remove archived objects that no log needs any more. It does so soon after a trim or a
 * deletion. It also scans for orphans, which a crashed leader can leave.
 *
 * Only committed entries decide what is removed. So it does no harm if a removal happens late, twice, or at a
 * deposed leader. All members must also have stored these entries. Then a salvage finds the same trims and
 * deletions at any member, and asks for no removed object.
 */
export class Reclaimer implements BackgroundTask {
  readonly #deps: Deps;
  readonly #store: ObjectStore;
  /** The object names at which scans will begin, because obsolete objects may follow them. */
  readonly #cursors = new Set<string>();
  /** Entries up to here were checked for trims and deletions. Null: this node was not the leader. */
  #seen: Index | null;
  isBusy = false;
  #dueAt = 0;
  /**
   * When the next orphan scan starts. An orphan scan costs a call, so the first one starts at a random time:
   * most short-lived nodes skip it.
   */
  #orphanScanAt: number;
  /**
   * Where the next orphan scan begins. Null: at a random slot, because this instance may die before the end.
   */
  #orphanCursor: string | null = null;

  constructor(deps: Deps, store: ObjectStore, hints: Hints) {
    this.#seen = hints.reclaimer ?? null;
    this.#deps = deps;
    this.#store = store;
    this.#orphanScanAt = deps.now() + deps.host.random() * deps.options.archive.orphanScanMs;
  }

  /** If a member is absent, a deletion is noticed only when that member is back. */
  sleep(): Hints {
    return { reclaimer: this.#seen };
  }

  /** Notices trims and deletions, and starts a scan if one is due. */
  tick(): void {
    const { role, sleepState, commitIndex } = this.#deps.raft.state;
    if (role.name !== "leader") this.#seen = null;
    if (role.name !== "leader" || sleepState !== null) return;
    this.#seen ??= commitIndex;
    this.#notice(this.#seen);
    const now = this.#deps.now();
    if (now >= this.#orphanScanAt) {
      this.#orphanScanAt = now + this.#deps.options.archive.orphanScanMs;
      const { from, until } = this.#deps.splits.slotsAt(commitIndex);
      this.#orphanCursor ??= folderOfSlot(from + Math.floor(this.#deps.host.random() * (until - from)));
      this.#cursors.add(this.#orphanCursor);
    }
    if (!this.isBusy && now >= this.#dueAt) this.#goOn();
  }

  #notice(after: Index): void {
    const upTo = this.#heldByAll();
    if (upTo === null || upTo <= after) return;
    this.#seen = upTo;
    const { storage, splits } = this.#deps;
    const view = storage.view(upTo);
    for (const log of storage.freed(after, upTo))
      for (const folder of foldersOf(log, view, splits.slotsAt(upTo))) this.#cursors.add(folder);
  }

  #goOn(): void {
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
      this.#goOn();
    };
    if (obsolete.length === 0) done();
    else this.#store.remove(obsolete, (isDone) => (isDone ? done() : this.#pause()));
  }

  /**
   * Where an orphan scan goes on after an object's name. It begins again once it has passed the shard's
   * slots.
   */
  #orphanCursorAfter(last: string): string {
    const { from, until } = this.#deps.splits.slotsAt(this.#deps.raft.state.commitIndex);
    const isWithin = last !== "" && (parseName(last)?.slot ?? from) < until;
    return isWithin ? last : from === 0 ? "" : folderOfSlot(from);
  }

  #obsoleteOf(names: readonly string[]): readonly string[] {
    const { storage, splits } = this.#deps;
    const index = this.#heldByAll();
    if (index === null) return [];
    const term = storage.term(index);
    if (term === null) return [];
    const moment = { index, term };
    const view = storage.view(index);
    const known = new Map<LogId, number>();
    const slots = splits.slotsAt(index);
    return names.filter((name) => isObsolete(name, view, moment, known, slots));
  }

  /**
   * The last committed entry that all members hold. Null: this node does not lead, or a member needs a
   * snapshot first.
   */
  #heldByAll(): Index | null {
    const { role, commitIndex, snapshot } = this.#deps.raft.state;
    if (role.name !== "leader") return null;
    const held = Array.from(role.peers.values(), ({ matchIndex }) => matchIndex);
    const index = toIndex(Math.min(commitIndex, role.durableIndex, ...held));
    // Before `readableIndex`, a log may lack the state that a later entry has replaced. It would seem not to
    // exist.
    return index < Math.max(snapshot.index, snapshot.readableIndex) ? null : index;
  }

  #pause(): void {
    this.isBusy = false;
    this.#dueAt = this.#deps.now() + this.#deps.options.archive.retryMs;
  }
}

/**
 * The folders that hold segments of a log or of its sources. An orphan scan finds the folders of incarnations
 * that have no rows left.
 */
function foldersOf(log: LogId, view: LogView, slots: Slots): readonly string[] {
  const sources = view.incarnationOf(log)?.state.fork?.lineage ?? [];
  return [log, ...sources.map((source) => source.log)].flatMap((holder) => {
    const found = view.incarnationOf(holder);
    const hasSegments = found !== null && found.state.archived > found.state.start && holds(slots, found);
    return hasSegments ? folderOf(slotOfLog(found), holder) : [];
  });
}
