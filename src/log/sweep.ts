/**
 * Expiry and retention. The leader sweeps its logs in the background (`node/tasks/sweeper.ts`), and proposes
 * ordinary deletions and trims. No node drops records by its own clock, so all replicas agree on what is
 * gone.
 */

import { alterEntryFor, deleteEntryFor, type TargetLog, trimChange } from "./decision.ts";
import { expiryTime, isExpired } from "./state.ts";
import { type LogEntry, type LogId, type Seq, toSeq } from "./types.ts";
import type { BatchPosition, Incarnation, LogView } from "./view.ts";

/**
 * The entry that deletes an expired log or applies its retention, or null if there is nothing to do now.
 * `permitted` gets the position up to which retention would trim, and returns how far the layer allows it.
 */
export function sweepEntryFor(subject: TargetLog, permitted: (before: number) => number): LogEntry | null {
  const { incarnation, tail, now } = subject;
  if (isExpired(incarnation.state, tail, now)) return deleteEntryFor(subject);
  const wanted = firstRetainedSeq(subject);
  const earliest = wanted > incarnation.state.earliest ? permitted(wanted) : wanted;
  if (earliest <= incarnation.state.earliest) return null;
  // Retention does not count as a use of the log, so its time to live keeps running.
  return { ...alterEntryFor(subject, trimChange(subject, earliest)), timestamp: tail.timestamp };
}

/**
 * The first record that retention keeps. The strictest limit wins. The limits on age and size only trim whole
 * batches, and round towards keeping more.
 */
export function firstRetainedSeq(subject: TargetLog): Seq {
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
function firstNot({ incarnation, tail, view }: TargetLog, isBefore: (batch: BatchPosition) => boolean): Seq {
  const { start, earliest } = incarnation.state;
  const from = Math.max(start, earliest);
  // Usually even the oldest batch stays. Checking that first reads only one key.
  const oldest = from < tail.seq ? view.batchAt(incarnation.id, from) : null;
  if (oldest !== null && !isBefore(oldest)) return earliest;
  const first = seek({ log: incarnation.id, from, until: tail.seq }, view, isBefore);
  return first > from ? first : earliest;
}

const NEVER = Number.POSITIVE_INFINITY;

/** A log, without a clock. */
interface SweptLog extends Pick<TargetLog, "tail" | "view"> {
  readonly incarnation: Pick<Incarnation, "id" | "state">;
}

/** When `sweepEntryFor` will first have work if the log does not change, in ms since the epoch, if ever. */
export function sweepDueAt(log: SweptLog): number | null {
  const at = Math.min(expiryTime(log.incarnation.state, log.tail), retentionTime(log));
  return at > Number.MAX_SAFE_INTEGER ? null : Math.max(0, Math.ceil(at));
}

function retentionTime({ incarnation: { id, state }, tail, view }: SweptLog): number {
  const { ageMs, bytes, records } = state.retention;
  if (records !== null && tail.seq - records > state.earliest) return 0;
  const from = Math.max(state.start, state.earliest);
  if (from >= tail.seq || (ageMs === null && bytes === null)) return NEVER;
  // The oldest batch may be in the very entry that is being proposed.
  const oldest = view.batchAt(id, from) ?? tail;
  if (bytes !== null && oldest.bytes <= tail.bytes - bytes) return 0;
  return ageMs === null ? NEVER : oldest.timestamp + ageMs + 1;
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
