/**
 * A *pin* keeps the entries after an index in the log, because a copy of the map will need them (decision
 * 54). There are three kinds of copies, and the pin of each survives a restart:
 *
 * - A member's snapshot. The leader announces its base, and every member stores that.
 * - A split. Its pin follows from the replicated state.
 * - A backup. Each answer pins the index at which its reader will go on, for a fixed time. So the log follows
 *   a backup at a distance, and a reader can also repeat what it has lost with a connection.
 *
 * A pin has no size limit of its own. It ends if its copy stalls, and it is *full* if the storage is.
 */

import type { State } from "../raft/state.ts";
import { type Index, toIndex } from "../raft/types.ts";
import type { StoredPins } from "./raft-state.ts";
import type { WriteAheadLog } from "./write-ahead-log.ts";

type Log = Pick<WriteAheadLog, "compacted" | "lastIndex" | "sizeOf">;

interface BackupPin {
  readonly index: Index;
  readonly expiresAt: number;
  /** Whether it comes from before a restart. */
  readonly isRestored: boolean;
}

/** An earlier pin serves for a new one while it has this share of its time left. */
const FRESH_SHARE = 0.9;

export class Pins {
  readonly #log: Log;
  readonly #idleMsMax: number;
  #backups: readonly BackupPin[] = [];
  /** When this node last led or heard a leader, or else when it started. */
  #ledAt = 0;
  #heldIndex = (): Index | null => null;
  #lacksRoomFor = (_bytes: number): boolean => false;

  constructor(log: Log, idleMsMax: number) {
    this.#log = log;
    this.#idleMsMax = idleMsMax;
  }

  /** Restores the stored pin of backups, when the node starts. */
  start({ backup }: StoredPins, now: number): void {
    this.#ledAt = now;
    if (backup === null) return;
    this.#backups = [{ index: this.#inLog(backup), expiresAt: now + this.#idleMsMax, isRestored: true }];
  }

  /** `lacksRoomFor` says whether the storage is running out because of so many pinned bytes. */
  limitBy(lacksRoomFor: (bytes: number) => boolean): void {
    this.#lacksRoomFor = lacksRoomFor;
  }

  /**
   * Adds the pin of splits. Members' snapshots begin there too. Otherwise the held entries could be lost, as
   * each member in turn got a snapshot.
   */
  holdFrom(index: () => Index | null): void {
    this.#heldIndex = index;
  }

  /**
   * The pin of splits, or Infinity if there is none. A restart can bring back a pin that had ended, when the
   * log is already compacted past it. Such a pin does not count.
   */
  get held(): number {
    const index = this.#heldIndex();
    return index === null || index < this.#log.compacted.index ? Infinity : index;
  }

  /** Keeps the entries after `index` for a while. */
  addBackup(index: Index, now: number): void {
    const isFresh = ({ expiresAt, isRestored }: BackupPin): boolean =>
      !isRestored && expiresAt > now + FRESH_SHARE * this.#idleMsMax;
    if (this.#backups.some((pin) => pin.index <= index && isFresh(pin))) return;

    this.#backups = [...this.#backups, { index, expiresAt: now + this.#idleMsMax, isRestored: false }];
  }

  /** When `review` is next due to end a backup's pin, even in a sleep. Infinity if there is none. */
  get expiresAt(): number {
    return Math.min(...this.#backups.map(({ expiresAt }) => expiresAt));
  }

  /** Ends the pins that are over, and returns the oldest of the others. Infinity if there is none. */
  review({ role, leaderHeardAt, pinnedIndex }: State, now: number): number {
    // A backup's pin gives way once it is full. A slow download must never stop a shard's writes.
    const isTooFarBehind = (index: Index): boolean =>
      index < this.#log.compacted.index || this.#isFull(index);
    this.#backups = this.#backups.filter(({ index, expiresAt }) => now < expiresAt && !isTooFarBehind(index));

    // Suppose that this node is cut off during a snapshot. It never hears of the end, yet it must vacuum.
    this.#ledAt = role.name === "leader" ? now : Math.max(this.#ledAt, leaderHeardAt);
    const isCurrent = pinnedIndex !== null && now - this.#ledAt < this.#idleMsMax;
    const snapshot = isCurrent ? this.#inLog(pinnedIndex) : Infinity;

    return Math.min(snapshot, this.held, ...this.#backups.map(({ index }) => index));
  }

  /**
   * What to store in place of `stored`, or null if that will do. A backup writes nothing on an idle shard,
   * and nothing when its pin moves on.
   *
   * A restored pin is only stored again once its reader is back. Otherwise a node that restarts every few
   * seconds would renew the pin of an abandoned backup for ever.
   */
  changeOf(stored: StoredPins, { pinnedIndex: snapshot }: State): StoredPins | null {
    const needed = this.#backups.filter(
      ({ index, isRestored }) => !isRestored && index < this.#log.lastIndex,
    );
    const oldest = toIndex(Math.min(stored.backup ?? Infinity, ...needed.map(({ index }) => index)));
    const backup = needed.length === 0 ? null : oldest;

    const isStored = snapshot === stored.snapshot && backup === stored.backup;
    return isStored ? null : { snapshot, backup };
  }

  /** How much the log has grown since the oldest snapshot or split began. 0 if there is none. */
  copyBytes({ pinnedIndex }: State): number {
    const oldest = Math.min(pinnedIndex ?? Infinity, this.held);
    return this.#bytesAfter(toIndex(oldest));
  }

  /**
   * Whether a snapshot or a split has used up the room. Suppose that its pin gave way then. Under the same
   * load, each later attempt would fail at the same point, and no member could be replaced.
   */
  isFull(state: State): boolean {
    return this.#lacksRoomFor(this.copyBytes(state));
  }

  #isFull(pin: Index): boolean {
    return this.#lacksRoomFor(this.#bytesAfter(pin));
  }

  #bytesAfter(pin: Index): number {
    return this.#log.sizeOf(this.#inLog(pin), this.#log.lastIndex).bytes;
  }

  #inLog(pin: Index): Index {
    return toIndex(Math.max(pin, this.#log.compacted.index));
  }
}
