/**
 * Which of a log's own records somebody can still read (decision 8). Suppose that a fork shares the first
 * record, and the log keeps its last two. All between them is a *gap*, and must take no space.
 */

import type { LogId } from "./types.ts";
import { firstNeededSeq, firstReadableSeq, type LogView, liveIncarnation } from "./view.ts";

/** A range of records in a log. `until` is exclusive, and may be infinite. */
export interface RecordRange {
  readonly from: number;
  readonly until: number;
}

/**
 * What a log and its forks need, in order. A fork needs all from `firstNeededSeq` to where it branched off.
 */
export function neededRanges(log: LogId, view: LogView): readonly RecordRange[] {
  const state = liveIncarnation(log, view)?.state;
  const own = { from: state ? firstReadableSeq(state) : Infinity, until: Infinity };
  if (state && own.from <= state.start) return [own];
  const shared = Array.from(view.forksOf(log), (fork) => ({
    from: firstNeededSeq(fork, view),
    until: view.incarnationOf(fork)?.state.start ?? 0,
  }));
  return unionOfRanges([own, ...shared]);
}

/** The first needed range that is left from `seq` on. If there is none, it begins at infinity. */
export function nextNeededRange(log: LogId, seq: number, view: LogView): RecordRange {
  const { from = Infinity, until = Infinity } = neededRanges(log, view).find((one) => one.until > seq) ?? {};
  return { from: Math.max(seq, from), until };
}

/** The same records in ranges that are in order, are not empty, and don't touch. */
export function unionOfRanges(ranges: readonly RecordRange[]): readonly RecordRange[] {
  const union: { readonly from: number; until: number }[] = [];
  for (const range of ranges.filter(({ from, until }) => from < until).sort((a, b) => a.from - b.from)) {
    const last = union.at(-1);
    if (last !== undefined && range.from <= last.until) last.until = Math.max(last.until, range.until);
    else union.push({ ...range });
  }
  return union;
}

/** All that lies before, between and after the ranges of a union. */
export const gapsIn = (union: readonly RecordRange[]): readonly RecordRange[] =>
  [0, ...union.map(({ until }) => until)]
    .map((from, at) => ({ from, until: union[at]?.from ?? Infinity }))
    .filter(({ from, until }) => from < until);

export const rangesOverlap = (a: RecordRange, b: RecordRange): boolean =>
  a.from < b.until && b.from < a.until;

/** Moves the end of a needed range to the end of its last batch or segment, which is only stored whole. */
export function storedUntil(log: LogId, until: number, view: LogView): number {
  const last = view.batchAt(log, until - 1);
  return last === null ? until : last.start + last.count;
}
