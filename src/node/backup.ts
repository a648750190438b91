// The node's side of a backup or a salvage: the stream of changes that `backup/changes.ts` describes.
// The reader names its position in each request. So any member can continue, and a lost answer costs nothing.

import { type CopyPosition, copyStart, encodeChanges, isCopyStart } from "../backup/changes.ts";
import type { SalvageLoss } from "../backup/sections.ts";
import { deleteRange, type KeyRange, type MapChange } from "../base/map-change.ts";
import { allSlots, coversAllSlots, type Slots } from "../log/slot.ts";
import { applyEntry } from "../log/state-machine/apply.ts";
import { keyRanges, ownerOfKey, schema } from "../log/state-machine/schema.ts";
import { isInheritedBy } from "../log/state-machine/split.ts";
import type { BackupPart, PartRange } from "../protocol/transport/backup.ts";
import { type Entry, type Index, toIndex } from "../raft/types.ts";
import { AFTER_KEYS, type KeyValue } from "../store/map/keys.ts";
import type { RaftStore } from "../store/raft-store.ts";

/** A map, and the log around it. Only a salvage reads past damage. */
export interface CopySource {
  /** The log has the entries after this one. */
  readonly compactedIndex: Index;
  /** The map has all changes up to this entry. */
  readonly mapIndex: Index;
  /** The copy ends here, at the end of a transaction. */
  readonly lastIndex: Index;
  /** Leaves out damaged entries. */
  entries(from: Index, to: Index): Iterable<Entry>;
  /** The keys from `start` on, with a range in place of each damaged map page. */
  scan(start: string): Iterable<KeyValue | KeyRange>;
  /** Without it, the scan takes all keys. */
  isWanted?(key: string): boolean;
  apply(entry: Entry): Iterable<MapChange>;
}

/**
 * Reads a member's committed state, and keeps the log for the next part. Returns null while the member is
 * receiving a snapshot itself. Throws `StorageError`.
 */
export function backupPart(
  store: RaftStore,
  { slots = allSlots, ...range }: PartRange & { readonly slots?: Slots },
  now: number,
  apply: CopySource["apply"] = applyEntry,
): BackupPart | null {
  const { log, map, appliedIndex } = store;
  if (map === null) return null;
  const part = readPart(range, {
    compactedIndex: log.compacted.index,
    mapIndex: appliedIndex,
    lastIndex: appliedIndex,
    entries: (from, to) => log.entries(from, to),
    scan: (start) => map.scan(start, AFTER_KEYS),
    // A log that a split has moved stays here for a while. Its new shard may have erased it by now.
    ...(!coversAllSlots(slots) && { isWanted: isInheritedBy(slots, map) }),
    apply,
  });
  store.pins.addBackup(part.changes.to.index, now);
  return part;
}

export function readPart({ from, bytesMax }: PartRange, source: CopySource): BackupPart {
  const canContinue = source.compactedIndex <= from.index && from.index <= source.lastIndex;
  return new PartReader(source, canContinue ? from : copyStart, bytesMax).read();
}

/** Counted for each change and entry, so that a part of tiny ones does not take much longer than others. */
const OVERHEAD_BYTES = 48;

class PartReader {
  readonly #source: CopySource;
  readonly #from: CopyPosition;
  readonly #changes: MapChange[] = [];
  readonly #losses: SalvageLoss[] = [];
  #archived: BackupPart["archived"] = null;
  #index: Index;
  #key: string | null;
  #roomBytes: number;

  constructor(source: CopySource, from: CopyPosition, bytesMax: number) {
    this.#source = source;
    this.#from = from;
    // A new copy reads no earlier entry, since that may have data which was erased.
    this.#index = isCopyStart(from) ? source.mapIndex : from.index;
    this.#key = from.key;
    this.#roomBytes = bytesMax;
    if (isCopyStart(from)) this.#changes.push(deleteRange({ from: "", until: AFTER_KEYS }));
  }

  read(): BackupPart {
    const { mapIndex, lastIndex } = this.#source;
    this.#catchUp(mapIndex);
    if (this.#key !== null && this.#index >= mapIndex && !this.#isFull) this.#key = this.#scan(this.#key);
    if (this.#key === null) this.#catchUp(lastIndex);
    const to = { index: this.#index, key: this.#key };
    return {
      changes: { kind: "changes", from: this.#from, to, data: encodeChanges(this.#changes) },
      archived: this.#archived,
      losses: this.#losses,
    };
  }

  get #isFull(): boolean {
    return this.#roomBytes <= 0 || this.#archived !== null;
  }

  /** Leaves out the changes of keys that the scan has still to reach. */
  #catchUp(end: Index): void {
    if (this.#isFull) return;
    for (const entry of this.#source.entries(toIndex(this.#index + 1), end)) {
      if (entry.data.length > this.#roomBytes && this.#index > this.#from.index) return;
      this.#skipTo(toIndex(entry.index - 1));
      this.#index = entry.index;
      const roomLeft = this.#roomBytes - OVERHEAD_BYTES - entry.data.length;
      for (const change of this.#source.apply(entry))
        if (("key" in change ? change.key : change.from) < (this.#key ?? AFTER_KEYS)) this.#add(change);
      this.#roomBytes = Math.min(this.#roomBytes, roomLeft);
      if (this.#isFull) return;
    }
    this.#skipTo(end);
  }

  #skipTo(index: Index): void {
    if (index <= this.#index) return;
    this.#losses.push({ kind: "loss", cause: "damaged-log", at: this.#index + 1, keys: null });
    this.#index = index;
  }

  /** Returns where the scan goes on. One key always fits, or busy writers could stall it at a large value. */
  #scan(start: string): string | null {
    const before = this.#changes.length;
    const fits = ({ length }: Uint8Array) => length <= this.#roomBytes || this.#changes.length === before;
    for (const item of this.#source.scan(start)) {
      if ("until" in item) this.#losses.push({ kind: "loss", cause: "damaged-page", at: 0, keys: item });
      else if (this.#isFull || !fits(item[1])) return item[0];
      else if (this.#source.isWanted?.(item[0]) === false) this.#roomBytes -= OVERHEAD_BYTES + item[1].length;
      else this.#add({ kind: "put", key: item[0], value: item[1] });
    }
    return null;
  }

  #add(change: MapChange): void {
    this.#changes.push(change);
    this.#roomBytes -= OVERHEAD_BYTES;
    if (change.kind !== "put") return;
    this.#roomBytes -= change.key.length + change.value.length;
    const log = change.key.startsWith(keyRanges.segments.from) ? ownerOfKey(change.key) : null;
    const item = log === null ? null : schema.segments(log).decode(change);
    if (log !== null && item !== null) this.#archived = { log, segment: item[1] };
  }
}
