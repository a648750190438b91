import { crc32c } from "../raft/crc32c.ts";
import { type Index, type Term, toIndex } from "../raft/types.ts";
import { entryBase, type Subject } from "./decision.ts";
import type { ArchiveRule } from "./settings.ts";
import { allSlots, hasSlot } from "./slot.ts";
import { isExpired, isRule } from "./state.ts";
import { type Span, seek } from "./sweep.ts";
import { type ArchiveEntry, type LogId, type Segment, toSeq } from "./types.ts";
import {
  type BatchPosition,
  firstNeeded,
  type Incarnation,
  type LogView,
  presentIncarnation,
} from "./view.ts";

/**
 * The batches of a log's next segment: the oldest `segmentBytes`, or a little less, once the archive rule
 * lets all of them move. `byDefault` applies if the log has no rule of its own. Null: not enough batches can
 * move. The newest batch never moves.
 */
export function nextSegment(subject: Subject, byDefault: ArchiveRule, segmentBytes: number): Span | null {
  const { incarnation, tail, view, now } = subject;
  const { id: log, state } = incarnation;
  // Most logs are small.
  if (tail.bytes - state.trimmedBytes < segmentBytes) return null;
  const { afterBytes, afterAgeMs } = isRule(state.archive) ? state.archive : byDefault;
  const first = view.batchAt(log, nextToArchive(incarnation, view));
  // During a restore a fork may still read records before a gap, and a segment can't span a gap.
  if (first === null || first.start < (state.restored?.denseFrom ?? 0)) return null;
  const isOld = ({ bytes, timestamp }: BatchPosition): boolean =>
    (afterBytes !== null && bytes <= tail.bytes - afterBytes) ||
    (afterAgeMs !== null && timestamp < now - afterAgeMs);
  const isFull = ({ bytes }: BatchPosition): boolean => bytes - first.bytes >= segmentBytes;
  const span = { log, from: first.start, until: tail.seq };
  const until = seek(span, view, (batch) => isOld(batch) && !isFull(batch));
  const next = view.batchAt(log, until);
  return next !== null && isFull(next) ? { ...span, until } : null;
}

/**
 * Where a log's next segment begins: at the first batch that is in no segment and can still be read, also
 * through forks. Never goes back.
 */
function nextToArchive({ id, state }: Incarnation, view: LogView): number {
  const first = Math.max(state.archived, firstNeeded(id, view));
  return view.batchAt(id, first)?.start ?? first;
}

/**
 * The entry that makes a segment a part of its log. Null: the log is over, or the segment does not continue
 * the log's other segments. Then the segment must not be used. `view` has all entries of the leader.
 */
export function archival(log: LogId, segment: Segment, view: LogView, now: number): ArchiveEntry | null {
  const incarnation = presentIncarnation(log, view);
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
 * Whether no committed entry needs an object of the archive, and none ever will. `view` is as of a committed
 * entry. The answer stays true whatever is committed later, so even a deposed leader may remove such an
 * object:
 * - A record that no reader can ask for will never be asked for again.
 * - An object's name has the term of its segment's entry. No entry of an older term can commit after the
 *   entry at `index`.
 * - No new segment begins before `nextToArchive`, which never goes back.
 *
 * An object of a newer term is left alone: its entry may still come. All shards of a cluster share their
 * archive, so an object outside of the shard's `slots` is left alone too. A shard that splits off after
 * `index` has only newer terms. For `known`, see `firstNeeded`.
 */
export function isObsolete(
  name: string,
  view: LogView,
  { index, term }: { readonly index: Index; readonly term: Term },
  known?: Map<LogId, number>,
  slots = allSlots,
): boolean {
  const named = parseName(name);
  if (named === null || named.log > index || named.term > term || !hasSlot(slots, named.slot)) return false;
  const { log, from, until } = named;
  if (until <= firstNeeded(log, view, known)) return true;
  const [segment] = view.segments(log, from, 1);
  if (segment !== undefined && nameOf(log, segment) === name) return false;
  const incarnation = presentIncarnation(log, view);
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
export const folderOf = (slot: number, log: LogId): string => `${folderOfSlot(slot)}${padded(log)}/`;

/**
 * The name of a segment's object. It changes with the records, the term and the contents. So two leaders
 * never write the same object, and only the object whose entry is committed counts.
 */
export function nameOf(log: LogId, { slot, term, from, until, blocks }: Segment): string {
  const numbers = new Float64Array(blocks.flatMap(({ length, checksum }) => [length, checksum]));
  const contents = crc32c(new Uint8Array(numbers.buffer));
  return `${folderOf(slot, log)}${padded(from)}-${padded(until)}-${term}-${contents.toString(16)}`;
}

/** Reads a name that `nameOf` made. Null for any other name. */
export function parseName(name: string): SegmentName | null {
  const found = /^[0-9a-f]{4}\/(\d{16})\/(\d{16})-(\d{16})-(\d+)-[0-9a-f]+$/.exec(name);
  if (found === null) return null;
  const [log = 0, from = 0, until = 0, term = 0] = found.slice(1, 5).map(Number);
  const slot = Number.parseInt(name, 16);
  return { slot, log: toIndex(log), from: toSeq(from), until: toSeq(until), term };
}
