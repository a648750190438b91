import { appendBatch } from "../../client/appending.ts";
import type { Connection } from "../../client/connection.ts";
import { isProblem } from "../../client/errors.ts";
import { readLines } from "../../client/reading.ts";
import { BATCH_BYTES_MAX, BATCH_RECORDS_MAX } from "../../log/limits.ts";
import { Failure } from "../failure.ts";
import { bytesIn, type Outgoing } from "./records.ts";

/**
 * Whether the log has these records from `start` on. Also true if the token may not read them, or they are trimmed: then nobody
 * can tell.
 */
async function wasAppended(
  records: readonly string[],
  start: number,
  { connection, log }: { readonly connection: Connection; readonly log: string },
): Promise<boolean> {
  const stored: string[] = [];
  try {
    const path = `logs/${encodeURIComponent(log)}/records`;
    const range = { from: start, until: start + records.length };
    for await (const page of readLines(connection, path, range)) stored.push(...page.records);
  } catch (error) {
    if (isProblem(error, "forbidden", "trimmed")) return true;
    throw error;
  }
  return bytesOf(stored).equals(bytesOf(records));
}

function bytesOf(records: readonly string[]): Buffer {
  return Buffer.concat(records.map(bytesIn));
}

export interface AppendTarget {
  readonly connection: Connection;
  readonly log: string;
  /** The same batches of the same producer are appended only once. */
  readonly producer: string;
  /** Only if the first record gets this sequence number, and no other writer comes between. */
  readonly expectedSeq?: number | undefined;
  readonly fencingToken?: string | undefined;
  /** Called when the log did not exist, and was created. */
  readonly onCreated?: () => void;
}

/** What was appended so far. */
export interface Total {
  readonly records: number;
  /** Records that an earlier run had appended. */
  readonly duplicates: number;
  /** The position of the first record; null: there is none yet, or nobody knows any more. */
  readonly start: number | null;
  /** One past the last record; null: as above. */
  readonly end: number | null;
}

export const nothing: Total = { records: 0, duplicates: 0, start: null, end: null };

/** Appends batches one after the other, and gives the total after each. Throws as `appendBatch` does. */
export async function* appendBatches(
  batches: AsyncIterable<readonly string[]>,
  target: AppendTarget,
): AsyncGenerator<Total> {
  let total = nothing;
  let seq = 0;
  for await (const batch of batches) {
    const expectedSeq = target.expectedSeq === undefined ? undefined : (total.end ?? target.expectedSeq);
    const { start, end, duplicate } = await appendOnce(batch, seq, { ...target, expectedSeq });
    total = {
      records: total.records + batch.length,
      duplicates: total.duplicates + (duplicate ? batch.length : 0),
      start: seq === 0 ? start : total.start,
      end,
    };
    seq += 1;
    yield total;
  }
}

/** Where a batch is, and whether an earlier run had appended it. */
type Place = Pick<Total, "start" | "end"> & { readonly duplicate: boolean };

async function appendOnce(batch: readonly string[], seq: number, target: AppendTarget): Promise<Place> {
  try {
    const { connection, log, producer: id, expectedSeq, fencingToken, onCreated } = target;
    const options = {
      ...(expectedSeq === undefined ? {} : { expectedSeq }),
      ...(fencingToken === undefined ? {} : { fencingToken }),
      onCreated,
    };
    const place = await appendBatch(connection, log, batch, { id, epoch: 0, seq }, options);
    const { start, end, duplicate } = place;
    // A duplicate gets the positions of the first attempt, whose batch may have been another one.
    if (duplicate && (end - start !== batch.length || !(await wasAppended(batch, start, target))))
      throw new Failure(
        `The producer ${target.producer} has appended other records before. To go on with them, give the same input; for a new one, leave out --producer.`,
      );
    return place;
  } catch (error) {
    if (!isProblem(error, "batch-trimmed")) throw error;
    // Its place is known only if no other writer could come between.
    const { expectedSeq: start = null } = target;
    return { start, end: start === null ? null : start + batch.length, duplicate: true };
  }
}

/**
 * Gathers records into batches. Full ones: the same records always give the same batches, so it is safe to send them
 * again. `isLive`: no record waits for others that have not come yet.
 */
export async function* batchesOf(
  groups: AsyncIterable<readonly Outgoing[]>,
  isLive: boolean,
): AsyncGenerator<readonly string[]> {
  let batch: string[] = [];
  let bytes = 0;
  const take = (): readonly string[] => {
    const taken = batch;
    batch = [];
    bytes = 0;
    return taken;
  };
  for await (const group of groups) {
    for (const record of group) {
      const isFull = batch.length === BATCH_RECORDS_MAX || bytes + record.bytes > BATCH_BYTES_MAX;
      if (isFull && batch.length > 0) yield take();
      batch.push(record.text);
      bytes += record.bytes;
    }
    if (isLive && batch.length > 0) yield take();
  }
  if (batch.length > 0) yield take();
}
