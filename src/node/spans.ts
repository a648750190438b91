import type { Span } from "../log/sweep.ts";
import { type LogId, type Seq, type StoredBatch, toSeq } from "../log/types.ts";
import type { Life, LogView } from "../log/view.ts";
import { lost, type Reading } from "./archive/reading.ts";

/** Records of one life. Those before `archived` are in volumes. */
interface HeldSpan extends Span {
  readonly archived: number;
}

/** The logs that hold the records [from, until) of a log: for a fork, partly its sources. In order, and none empty. */
export function spansOf(
  { id, state }: Life,
  view: LogView,
  from: number,
  until: number,
): readonly HeldSpan[] {
  const parts = [...(state.fork?.lineage ?? []), { log: id, until }];
  const spans = parts.map((part, at) => ({
    log: part.log,
    from: Math.max(from, parts[at - 1]?.until ?? 0),
    until: Math.min(until, part.until),
  }));
  return spans
    .filter((span) => span.from < span.until)
    .map((span) => ({
      ...span,
      archived: (span.log === id ? state : view.lifeOf(span.log)?.state)?.archived ?? 0,
    }));
}

/** The first record of several consecutive spans that was appended at this time or later. */
export function seekTime(spans: readonly HeldSpan[], reading: Reading, timestamp: number): Seq | null {
  for (const span of spans) {
    const found = reading.seekTime(span, timestamp, span.archived);
    if (found < span.until) return found;
  }
  return null;
}

interface PageBounds {
  readonly recordsMax: number;
  readonly bytesMax: number;
}

/** Batches from several consecutive spans, cut at the end of each. At least one, if there is one. */
export function readSpans(
  reading: Reading,
  spans: readonly HeldSpan[],
  room: PageBounds,
): readonly StoredBatch[] {
  const batches: StoredBatch[] = [];
  let { recordsMax, bytesMax } = room;
  for (const { log, from, until, archived } of spans) {
    if (recordsMax <= 0 || bytesMax <= 0) break;
    const range = { log, from: toSeq(from), until: toSeq(until), recordsMax, bytesMax };
    const found = reading.batches(range, archived).map((batch) => cutAt(until, batch));
    requireDense(log, from, found);
    batches.push(...found);
    const covered = endOf(found) ?? from;
    recordsMax -= covered - from;
    bytesMax -= found.reduce((sum, { records }) => sum + records.length, 0);
    if (covered < until) break;
  }
  return batches;
}

/** A row is found by its columns. If those are damaged, a reader must not take the gap for the log. Throws `StorageError`. */
function requireDense(log: LogId, from: number, batches: readonly StoredBatch[]): void {
  let next = from;
  for (const { start, count } of batches) {
    if (start > next) throw lost(log, next);
    next = start + count;
  }
  if (batches.length === 0) throw lost(log, from);
}

/** Records that a source appended after the fork do not belong to the fork. */
function cutAt(until: number, batch: StoredBatch): StoredBatch {
  const count = Math.min(batch.count, until - batch.start);
  return count === batch.count ? batch : { ...batch, count };
}

/** The position after the last record; null if there is none. */
export function endOf(batches: readonly StoredBatch[]): number | null {
  const last = batches.at(-1);
  return last === undefined ? null : last.start + last.count;
}
