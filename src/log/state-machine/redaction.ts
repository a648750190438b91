/**
 * Overwrites the records that nobody can read in a batch that must stay. Suppose that one batch is
 * `[secret, kept]`, and the log is trimmed to 1. Otherwise the secret would last as long as its neighbor.
 *
 * The batch keeps its position, its count and its size. So the answer to a retry stays the same, and so does
 * every counter.
 */

import { deleteRange, type MapChange } from "../../base/map-change.ts";
import type { MapView } from "../../store/map/keys.ts";
import { type RecordRange, rangesOverlap } from "../needed.ts";
import { redactBatch } from "../records.ts";
import type { LoggedBatch, LogId } from "../types.ts";
import { schema } from "./schema.ts";

/** The batches at the edges of these gaps that reach into them, in order. Archived ones are left out. */
export function* batchesAtGapEdges(
  log: LogId,
  gaps: readonly RecordRange[],
  map: MapView,
): Generator<LoggedBatch> {
  const batches = schema.batches(log);
  let end = 0;
  for (const edge of gaps.flatMap(({ from, until }) => [from, until])) {
    if (edge <= end || edge === Infinity) continue;
    const [batch] = batches.values(map, batches.after(edge));
    if (batch === undefined || batch.start >= edge) continue;
    end = batch.start + batch.count;
    yield batch;
  }
}

/** The changes that overwrite a batch's records in these gaps. There are none if that was done before. */
export function redactionChanges(
  log: LogId,
  batch: LoggedBatch,
  gaps: readonly RecordRange[],
): readonly MapChange[] {
  const { start, count } = batch;
  const cuts = gaps.filter((gap) => rangesOverlap(gap, { from: start, until: start + count }));
  const isGone = (at: number): boolean =>
    cuts.some(({ from, until }) => from <= start + at && start + at < until);
  const records = redactBatch(batch.records, isGone);
  if (records === null) return [];
  const batches = schema.batches(log);
  const put = batches.at(start + count).put({ ...batch, records });
  // This range has no keys. But only a deleted range makes a node vacuum its old rows within a day.
  return [deleteRange({ from: batches.after(start).from, until: put.key }), put];
}
