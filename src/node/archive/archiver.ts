// Moves old records from the leader's map to the archive, one segment at a time and without blocking
// requests. The leader gathers the batches, uploads them, reads them back, and then proposes an entry that
// refers to the segment.
//
// Once that entry commits, every node deletes the batches. So it is only proposed for a segment that has no
// gaps and was read back intact. A failure before that leaves at most an orphaned object, which
// `reclaimer.ts` removes.

import { concat } from "../../base/bytes.ts";
import { archiveEntryFor, nextSegment, segmentObjectName } from "../../log/archive.ts";
import { encodeBlock, isIntactBlock } from "../../log/entry-codec.ts";
import { slotOfLog, slotsHoldLog } from "../../log/slot.ts";
import type { Span } from "../../log/sweep.ts";
import { type Block, type LogId, type Segment, toSeq } from "../../log/types.ts";
import { type LogView, liveIncarnation } from "../../log/view.ts";
import { crc32c } from "../../raft/crc32c.ts";
import { type Index, type Term, toIndex } from "../../raft/types.ts";
import type { NodeDeps, ObjectStore } from "../host.ts";
import { mustProposeAgain } from "../propose.ts";
import type { BackgroundTask } from "../tasks/task.ts";
import { ArchiveSchedule, type ScheduleHints } from "./schedule.ts";

type Deps = Pick<NodeDeps, "host" | "raft" | "storage" | "splits" | "options" | "propose" | "enter" | "now">;

/** How many blocks a segment may have beyond `segmentBytes`, since entries are larger than their records. */
const SPARE_BLOCKS_MAX = 8;

/** The batches of a segment that is due, and the slot of their log. */
interface Due extends Span {
  readonly slot: number;
}

/** A segment that is being assembled in memory. */
interface Draft extends Due {
  readonly term: Term;
  readonly blocks: Block[];
  readonly pieces: Uint8Array[];
}

export class Archiver implements BackgroundTask {
  readonly #deps: Deps;
  readonly #store: ObjectStore;
  /** The end of the pause after a failure. */
  #dueAt = 0;
  isBusy = false;
  readonly #schedule: ArchiveSchedule;
  #scanAt = 0;
  /**
   * The index of the last segment's entry. The archiver reads committed state, so it has to wait for this
   * entry, or it would build the same segment again.
   */
  #lastEntry = toIndex(0);

  constructor(deps: Deps, store: ObjectStore, hints: ScheduleHints) {
    this.#deps = deps;
    this.#store = store;
    this.#schedule = new ArchiveSchedule(deps, hints);
  }

  sleep(): ScheduleHints {
    return this.#schedule.sleep();
  }

  afterCycle(): void {
    const { raft, storage } = this.#deps;
    const { readableIndex } = storage;
    if (raft.state.role.name === "leader" && readableIndex !== null) this.#schedule.notice(readableIndex);
  }

  /** Begins the next segment, if one is due. */
  tick(): void {
    const { role, sleepState, currentTerm: term } = this.#deps.raft.state;
    if (this.isBusy || role.name !== "leader" || sleepState !== null) return;
    const upTo = this.#deps.storage.readableIndex;
    if (this.#deps.now() < this.#dueAt || upTo === null || upTo < this.#lastEntry) return;
    const span = this.#next(upTo);
    if (span === null) return;
    this.isBusy = true;
    this.#gather({ ...span, term, blocks: [], pieces: [] });
  }

  /** Picks the next batches to archive. */
  #next(upTo: Index): Due | null {
    const { storage, options, now } = this.#deps;
    if (now() >= this.#scanAt) {
      this.#scanAt = now() + options.archive.scanMs;
      this.#schedule.update(upTo);
    }
    return this.#schedule.next((log) => this.#spanOf(log, storage.committed));
  }

  #spanOf(id: LogId, view: LogView): Due | null {
    const log = liveIncarnation(id, view);
    const { raft, splits } = this.#deps;
    if (log === null || !slotsHoldLog(splits.slotsAt(raft.state.lastIndex), log)) return null;
    const subject = { incarnation: log, tail: view.tail(id), view, now: this.#deps.host.now() };
    const span = nextSegment(
      subject,
      this.#deps.options.archive.rule,
      this.#deps.options.archive.segmentBytes,
    );
    return span && { ...span, slot: slotOfLog(log) };
  }

  /** Adds one block at a time, so that no request has to wait until the whole segment is read. */
  #gather(draft: Draft): void {
    const { log, from, until, blocks, pieces } = draft;
    const { storage } = this.#deps;
    const next = blocks.at(-1)?.until ?? toSeq(from);
    const limits = { recordsMax: Number.MAX_SAFE_INTEGER, bytesMax: this.#deps.options.archive.blockBytes };
    const range = { log, from: next, until: toSeq(until), ...limits };
    const batches = storage.readableIndex === null ? [] : storage.committed.batches(range);
    const last = batches.at(-1);
    const starts = [next, ...batches.map(({ start, count }) => start + count)];
    // The log may have been trimmed meanwhile.
    if (last === undefined || batches.some(({ start }, at) => start !== starts[at])) {
      this.#end(0);
      return;
    }
    const piece = encodeBlock(batches);
    const end = toSeq(last.start + last.count);
    pieces.push(piece);
    blocks.push({ until: end, timestamp: last.timestamp, length: piece.length, checksum: crc32c(piece) });
    // The span was sized by its records, but entries with tiny records can be many times larger. The whole
    // segment is held in memory, so end it early if necessary.
    const { segmentBytes, blockBytes } = this.#deps.options.archive;
    const isFull =
      blocks.reduce((sum, { length }) => sum + length, 0) >= segmentBytes + SPARE_BLOCKS_MAX * blockBytes;
    if (end < until && !isFull) this.#deps.host.after(0, () => this.#gather(draft));
    else this.#write({ ...draft, until: toSeq(Math.min(end, until)) });
  }

  #write({ slot, log, from, until, term, blocks, pieces }: Draft): void {
    const bytes = this.#deps.storage.committed.batchAt(log, until - 1)?.bytes ?? 0;
    const timestamp = blocks.at(-1)?.timestamp ?? 0;
    const segment = { slot, term, from: toSeq(from), until: toSeq(until), bytes, timestamp, blocks };
    this.#store.put(segmentObjectName(log, segment), concat(pieces), () => this.#verify(log, segment, 0, 0));
  }

  /**
   * Reads the segment back and verifies each block. `put` doesn't report success and never overwrites, so the
   * object may be missing, or may come from an earlier attempt.
   */
  #verify(log: LogId, segment: Segment, at: number, offset: number): void {
    const block = segment.blocks[at];
    if (block === undefined) {
      this.#deps.enter(() => this.#commit(log, segment));
      return;
    }
    this.#store.get(segmentObjectName(log, segment), offset, block.length, (bytes) => {
      if (bytes !== null && isIntactBlock(bytes, block))
        this.#verify(log, segment, at + 1, offset + block.length);
      else this.#end(this.#deps.options.archive.retryMs);
    });
  }

  /**
   * Proposes the segment's entry, but only in the term that is part of the object's name. Suppose that this
   * node was deposed during the upload and then re-elected. The leader in between may have removed the object
   * as an orphan, and the entry would make every node delete the only remaining copies.
   */
  #commit(log: LogId, segment: Segment): void {
    const { raft, storage, propose } = this.#deps;
    const { role, currentTerm } = raft.state;
    this.#end(0);
    if (role.name !== "leader" || currentTerm !== segment.term) return;
    const entry = archiveEntryFor(log, segment, storage.latest, this.#deps.host.now());
    if (entry === null) return;
    // The shard may have fallen asleep meanwhile.
    const isAsleep = raft.state.sleepState !== null;
    if (isAsleep) raft.wake(this.#deps.now());
    if (mustProposeAgain(propose({ by: "task", name: entry.name, entry }))) {
      this.#end(this.#deps.options.archive.retryMs);
      return;
    }
    this.#lastEntry = raft.state.lastIndex;
    // Postpone sleep only if the entry was accepted. Refusals can go on for as long as a member is absent,
    // and would keep the shard awake all that time.
    if (!isAsleep) raft.wake(this.#deps.now());
  }

  #end(pauseMs: number): void {
    this.isBusy = false;
    this.#dueAt = this.#deps.now() + pauseMs;
  }
}
