import { type AppendTerms, appendBatch, type ProducerBatch } from "../../client/appending.ts";
import { type Connection, logPath } from "../../client/connection.ts";
import { isProblem } from "../../client/errors.ts";
import { readLines } from "../../client/reading.ts";
import { BATCH_BYTES_MAX, BATCH_RECORDS_MAX, PRODUCER_MEMORY_MS } from "../../log/limits.ts";
import { Failure } from "../failure.ts";
import { bytesIn, type Outgoing } from "./records.ts";

/**
 * Where batches go, and with which options. `expectedSeq` is the place of the first record, and no other writer may come between
 * the batches. `close` is sent with the last batch. The other options are sent with every batch.
 */
export interface AppendTarget extends AppendTerms {
  readonly connection: Connection;
  readonly log: string;
  /** The producer's id. The same batches under the same id are appended only once. */
  readonly id: string;
  /** Called when the log did not exist, and was created. */
  readonly onCreated?: () => void;
}

/** What was appended so far. */
export interface Total {
  readonly records: number;
  /** Records that an earlier run had appended. */
  readonly duplicates: number;
  /** The position of the first record; null: there is none yet, or it is no longer known. */
  readonly start: number | null;
  /** One past the last record; null: there is none yet, or it is no longer known. */
  readonly end: number | null;
  /** Whether the log is known to be closed now. */
  readonly closed: boolean;
}

export const nothing: Total = { records: 0, duplicates: 0, start: null, end: null, closed: false };

interface Batch {
  readonly records: readonly string[];
  /** True if the input has ended. A batch of a live input is sent before that is known. */
  readonly isLast: boolean;
}

/** A live input begins a new epoch after a pause of this length, ms. A log that has forgotten a producer takes only its batch 0. */
const longPauseMs = PRODUCER_MEMORY_MS / 2;

/**
 * Appends batches one after the other, and gives the total after each. Unless the input `isLive`, each run gives them the same
 * numbers. Throws as `appendBatch` does.
 */
export async function* appendBatches(
  batches: AsyncIterable<Batch>,
  target: AppendTarget,
  isLive = false,
): AsyncGenerator<Total> {
  let total = nothing;
  let batch = { id: target.id, epoch: 0, seq: 0 };
  let sentAt = Date.now();
  for await (const { records, isLast } of batches) {
    if (isLive && Date.now() - sentAt > longPauseMs) batch = { ...batch, epoch: batch.epoch + 1, seq: 0 };
    sentAt = Date.now();
    const expectedSeq = target.expectedSeq === undefined ? undefined : (total.end ?? target.expectedSeq);
    const terms = { expectedSeq, close: isLast ? target.close : undefined };
    const { start, end, closed, duplicate } = await appendOnce(records, batch, { ...target, ...terms });
    total = {
      records: total.records + records.length,
      duplicates: total.duplicates + (duplicate ? records.length : 0),
      start: total === nothing ? start : total.start,
      end,
      closed,
    };
    batch = { ...batch, seq: batch.seq + 1 };
    yield total;
  }
}

/** Where a batch is, and whether an earlier run had appended it. */
type Place = Pick<Total, "start" | "end" | "closed"> & { readonly duplicate: boolean };

async function appendOnce(
  records: readonly string[],
  batch: ProducerBatch,
  target: AppendTarget,
): Promise<Place> {
  const { connection, log, id, ...options } = target;
  try {
    const place = await appendBatch(connection, log, records, batch, options);
    const { start, end, duplicate } = place;
    // A duplicate gets the positions of the first attempt, which may have had other records.
    if (duplicate && (end - start !== records.length || !(await wasAppended(records, start, target))))
      throw new Failure(
        `An append with the id ${id} has stored other records before. To go on with them, give the same input. For a new input, change --id or leave it out.`,
      );
    return place;
  } catch (error) {
    if (!isProblem(error, "batch-trimmed")) throw error;
    // The batch's place is known only if no other writer could come between.
    const { expectedSeq: start = null } = target;
    return {
      start,
      end: start === null ? null : start + records.length,
      closed: error.problem.closed,
      duplicate: true,
    };
  }
}

/** Whether the log has these records from `start` on. Also true if they can't be compared: not readable, or trimmed. */
async function wasAppended(
  records: readonly string[],
  start: number,
  { connection, log }: AppendTarget,
): Promise<boolean> {
  const stored: string[] = [];
  try {
    const range = { from: start, until: start + records.length };
    for await (const page of readLines(connection, logPath(log, "records"), range))
      stored.push(...page.records);
  } catch (error) {
    if (isProblem(error, "forbidden", "trimmed")) return true;
    throw error;
  }
  return Buffer.concat(stored.map(bytesIn)).equals(Buffer.concat(records.map(bytesIn)));
}

/**
 * Gathers records into full batches. The same records always give the same batches, so another run can send them again. With
 * `isLive`, no record waits for others that have not come yet.
 */
export async function* batchesOf(
  chunks: AsyncIterable<readonly Outgoing[]>,
  isLive: boolean,
): AsyncGenerator<Batch> {
  let records: string[] = [];
  let bytes = 0;
  const take = (isLast: boolean): Batch => {
    const batch = { records, isLast };
    records = [];
    bytes = 0;
    return batch;
  };
  for await (const chunk of chunks) {
    for (const record of chunk) {
      const isFull = records.length === BATCH_RECORDS_MAX || bytes + record.bytes > BATCH_BYTES_MAX;
      if (isFull && records.length > 0) yield take(false);
      records.push(record.text);
      bytes += record.bytes;
    }
    if (isLive && records.length > 0) yield take(false);
  }
  if (records.length > 0) yield take(true);
}
