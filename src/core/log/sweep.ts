/**
 * Expiry and retention. The leader sweeps its logs in the background (`node/tasks/sweeper.ts`), and proposes
 * ordinary deletions and trims. No node drops records by its own clock, so all replicas agree on what is
 * gone.
 */
import { keepsForgotten } from "./decide-append.ts";
import { alteration, deletion, type Subject, trimmed } from "./decision.ts";
import { isExpired } from "./state.ts";
import { type LogEntry, type LogId, type Seq, toSeq } from "./types.ts";
import type { BatchPosition, LogView } from "./view.ts";

/** The entry that deletes an expired log or applies its retention, or null if there is nothing to do. */
export function sweep(subject: Subject): LogEntry | null {
  const { incarnation, tail, now } = subject;
  if (isExpired(incarnation.state, tail, now)) return deletion(subject);
  const earliest = firstRetained(subject);
  if (earliest <= incarnation.state.earliest) return trimOfProducers(subject);
  // Retention does not count as a use of the log, so its time to live keeps running.
  return { ...alteration(subject, trimmed(subject, earliest)), timestamp: tail.timestamp };
}

/** How long a log must be idle before a sweep trims it just to remove forgotten producers. */
const QUIET_MS = 3_600_000;

/**
 * A trim that only removes the rows of forgotten producers: see `keepsForgotten`. The entry has to carry the
 * current time, which would renew a time to live. So logs that have one are skipped. They expire anyway if
 * they stay idle.
 */
function trimOfProducers(subject: Subject): LogEntry | null {
  const { earliest, ttlS } = subject.incarnation.state;
  const isDue = ttlS === null && subject.now - subject.tail.timestamp > QUIET_MS;
  return isDue && keepsForgotten(subject) ? alteration(subject, { earliest }) : null;
}

/**
 * The first record that retention keeps. The strictest limit wins. The limits on age and size only trim whole
 * batches, and round towards keeping more.
 */
function firstRetained(subject: Subject): Seq {
  const { incarnation, tail, now } = subject;
  const { ageMs, bytes, records } = incarnation.state.retention;
  const bounds: number[] = [incarnation.state.earliest];
  if (records !== null) bounds.push(tail.seq - records);
  if (ageMs !== null) bounds.push(firstNot(subject, ({ timestamp }) => timestamp < now - ageMs));
  if (bytes !== null) bounds.push(firstNot(subject, (batch) => batch.bytes <= tail.bytes - bytes));
  return toSeq(Math.max(...bounds));
}

/**
 * The first record of the first batch for which `isBefore` is false. A fork's inherited records are trimmed
 * together with its own first batch.
 */
function firstNot({ incarnation, tail, view }: Subject, isBefore: (batch: BatchPosition) => boolean): Seq {
  const { start, earliest } = incarnation.state;
  const from = Math.max(start, earliest);
  // Usually even the oldest batch stays. Checking that first reads only one row.
  const oldest = from < tail.seq ? view.batchAt(incarnation.id, from) : null;
  if (oldest !== null && !isBefore(oldest)) return earliest;
  const first = seek({ log: incarnation.id, from, until: tail.seq }, view, isBefore);
  return first > from ? first : earliest;
}

/** A range of records in one incarnation. `until` is exclusive. */
export interface Span {
  readonly log: LogId;
  readonly from: number;
  readonly until: number;
}

/**
 * Finds the span's first record in a batch for which `isBefore` is false, or else the span's end. This is a
 * binary search, so once `isBefore` is false for a batch, it must be false for all later ones.
 */
export function seek(
  { log, from, until }: Span,
  view: LogView,
  isBefore: (batch: BatchPosition) => boolean,
): Seq {
  let low = from;
  let high = until;
  // `isBefore` is true for all batches before `low`, and false for the batch at `high`.
  while (low < high) {
    const batch = view.batchAt(log, low + Math.floor((high - low) / 2));
    if (batch !== null && isBefore(batch)) low = batch.start + batch.count;
    else high = Math.max(low, batch?.start ?? low);
  }
  return toSeq(Math.min(low, until));
}
