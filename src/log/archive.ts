/**
 * The rules for moving old records to the archive in R2 (decision 15). `node/archive/` carries them out.
 *
 * A segment is a run of whole batches, stored as one R2 object. The leader uploads the object first, and then
 * proposes an entry that refers to it. The segment only becomes part of the log when that entry is committed.
 * So a crash can leave an unused object behind, but never an entry whose object wasn't written.
 */

import { crc32c } from "../raft/crc32c.ts";
import { type Index, type Term, toIndex } from "../raft/types.ts";
import { entryBase, type TargetLog } from "./decision.ts";
import { neededRanges, nextNeededRange, storedUntil } from "./needed.ts";
import type { ArchiveRule } from "./settings.ts";
import { allSlots, hasSlot } from "./slot.ts";
import { hasOwnArchiveRule, isExpired } from "./state.ts";
import { type Span, seek } from "./sweep.ts";
import { type ArchiveEntry, type LogId, type Segment, toSeq } from "./types.ts";
import {
  type BatchPosition,
  firstNeededSeq,
  type Incarnation,
  type LogView,
  liveIncarnation,
} from "./view.ts";

/**
 * Chooses the records for a log's next segment: the oldest `segmentBytes`, or a little less. Returns null
 * until the archive rule allows all of them to move. `byDefault` applies if the log has no rule of its own.
 * The newest batch is never archived.
 */
export function nextSegment(subject: TargetLog, byDefault: ArchiveRule, segmentBytes: number): Span | null {
  const { incarnation, tail, view, now } = subject;
  const { id: log, state } = incarnation;
  // Most logs are smaller than one segment, and need no lookup.
  if (tail.bytes - state.trimmedBytes < segmentBytes) return null;
  const { afterBytes, afterAgeMs } = hasOwnArchiveRule(state.archive) ? state.archive : byDefault;
  const first = view.batchAt(log, nextToArchive(incarnation, view));
  // During a restore a fork may still read records before a gap, and a segment can't span a gap.
  if (first === null || first.start < (state.restored?.denseFrom ?? 0)) return null;
  const isOld = ({ bytes, timestamp }: BatchPosition): boolean =>
    (afterBytes !== null && bytes <= tail.bytes - afterBytes) ||
    (afterAgeMs !== null && timestamp < now - afterAgeMs);
  const isFull = ({ bytes }: BatchPosition): boolean => bytes - first.bytes >= segmentBytes;
  const end = firstMissing({ log, from: first.start, until: tail.seq }, view);
  const span = { log, from: first.start, until: end };
  const until = seek(span, view, (batch) => isOld(batch) && !isFull(batch));
  // What a fork shares before a gap may never fill a segment, and all later records would wait for it.
  if (until === end && end < tail.seq) return span;
  const next = view.batchAt(log, until);
  return next !== null && isFull(next) ? { ...span, until } : null;
}

/** Where a span's first batch is missing because nobody needs it, or else the span's end. */
function firstMissing({ log, from, until }: Span, view: LogView): number {
  for (const needed of neededRanges(log, view)) {
    if (needed.until <= from || needed.until >= until) continue;
    const end = storedUntil(log, needed.until, view);
    if (view.batchAt(log, end) === null) return end;
  }
  return until;
}

/** When `nextSegment` will first find one if the log does not change, in ms since the epoch, or null. */
export function segmentDueAt(
  log: Omit<TargetLog, "now">,
  byDefault: ArchiveRule,
  segmentBytes: number,
): number | null {
  const span = nextSegment({ ...log, now: Number.POSITIVE_INFINITY }, byDefault, segmentBytes);
  const last = span && log.view.batchAt(span.log, span.until - 1);
  if (last === null) return null;
  const { archive } = log.incarnation.state;
  const { afterBytes, afterAgeMs } = hasOwnArchiveRule(archive) ? archive : byDefault;
  const isDueBySize = afterBytes !== null && last.bytes <= log.tail.bytes - afterBytes;
  return isDueBySize || afterAgeMs === null ? 0 : last.timestamp + afterAgeMs + 1;
}

/**
 * Where a log's next segment begins: at the first unarchived batch that the log or one of its forks can still
 * read. This position never moves back.
 */
function nextToArchive({ id, state }: Incarnation, view: LogView): number {
  const first = nextNeededRange(id, state.archived, view).from;
  return view.batchAt(id, first)?.start ?? first;
}

/**
 * The entry that adds an uploaded segment to its log. `view` must include the leader's uncommitted entries.
 *
 * The log may have been deleted or trimmed during the upload, or may have expired. If the segment no longer
 * fits, the result is null and the segment must not be used.
 */
export function archiveEntryFor(
  log: LogId,
  segment: Segment,
  view: LogView,
  now: number,
): ArchiveEntry | null {
  const incarnation = liveIncarnation(log, view);
  if (incarnation === null) return null;
  const subject = { incarnation, tail: view.tail(log), view, now };
  if (isExpired(incarnation.state, subject.tail, now)) return null;
  if (nextToArchive(incarnation, view) !== segment.from) return null;
  const state = { ...incarnation.state, archived: segment.until };
  // Archiving does not count as a use of the log, so its time to live keeps running.
  const { timestamp } = subject.tail;
  return { kind: "archive", name: incarnation.name, state, segment, ...entryBase(subject), timestamp };
}

/**
 * Whether an object in the archive is unused and always will be. `view` is as of the committed entry at
 * `index`. No later commit can change a positive answer, so even a deposed leader may delete the object:
 * - A record that can no longer be read never becomes readable again.
 * - An object's name contains the term of its entry, and no entry of an older term can follow `index`.
 * - No new segment begins before `nextToArchive`, which never moves back.
 *
 * An object of a newer term is kept, because a new leader may be about to propose its entry. All shards share
 * the archive, so an object outside this shard's `slots` is kept too. A shard that splits off after `index`
 * only has newer terms. `known` is the cache of `firstNeededSeq`.
 */
export function isObsoleteSegment(
  name: string,
  view: LogView,
  { index, term }: { readonly index: Index; readonly term: Term },
  known?: Map<LogId, number>,
  slots = allSlots,
): boolean {
  const named = parseSegmentName(name);
  if (named === null || named.log > index || named.term > term || !hasSlot(slots, named.slot)) return false;
  const { log, from, until } = named;
  if (until <= firstNeededSeq(log, view, known)) return true;
  const [segment] = view.segments(log, from, 1);
  if (segment !== undefined && segmentObjectName(log, segment) === name) return false;
  const incarnation = liveIncarnation(log, view);
  return named.term < term || incarnation === null || from < nextToArchive(incarnation, view);
}

/** The fields in the name of a segment's object. */
interface SegmentName extends Pick<Segment, "slot" | "term" | "from" | "until"> {
  readonly log: LogId;
}

/** Enough digits for every safe integer, so that names sort by log and by record. */
const DIGITS = 16;

const padded = (value: number): string => String(value).padStart(DIGITS, "0");

/**
 * The prefix of the names of a slot's segments. Names sort by slot, so a range of slots is a range of names.
 */
export const folderOfSlot = (slot: number): string => `${slot.toString(16).padStart(4, "0")}/`;

/** The prefix of the names of a log's segments. */
export const segmentFolderOf = (slot: number, log: LogId): string => `${folderOfSlot(slot)}${padded(log)}/`;

/**
 * The name of a segment's object, which includes its range, its term and a checksum. Suppose that a deposed
 * leader's upload finishes after its successor has archived the same records. The names differ, so the late
 * upload can't overwrite the object that is in use.
 */
export function segmentObjectName(log: LogId, { slot, term, from, until, blocks }: Segment): string {
  const numbers = new Float64Array(blocks.flatMap(({ length, checksum }) => [length, checksum]));
  const contents = crc32c(new Uint8Array(numbers.buffer));
  return `${segmentFolderOf(slot, log)}${padded(from)}-${padded(until)}-${term}-${contents.toString(16)}`;
}

/** The inverse of `segmentObjectName`. Returns null for any other name. */
export function parseSegmentName(name: string): SegmentName | null {
  const found = /^[0-9a-f]{4}\/(\d{16})\/(\d{16})-(\d{16})-(\d+)-[0-9a-f]+$/.exec(name);
  if (found === null) return null;
  const [log = 0, from = 0, until = 0, term = 0] = found.slice(1, 5).map(Number);
  const slot = Number.parseInt(name, 16);
  return { slot, log: toIndex(log), from: toSeq(from), until: toSeq(until), term };
}
