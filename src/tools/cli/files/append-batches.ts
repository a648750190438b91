/**
 * Sends the input of `timberline append` as the numbered batches of one producer, one at a time. The same
 * input always produces the same batches, so when a run is repeated, the log recognizes those that it already
 * has.
 */
import { type AppendTerms, appendBatch, type BatchNumber } from "../../../client/appending.ts";
import { type Connection, logPath } from "../../../client/connection.ts";
import { isProblem } from "../../../client/errors.ts";
import { isBadRecordsError } from "../../../client/failure.ts";
import type { LogDescription } from "../../../client/log-description.ts";
import { BATCH_BYTES_MAX, BATCH_RECORDS_MAX } from "../../../log/limits.ts";
import { CliError } from "../failure.ts";
import { say } from "../output.ts";
import { InvalidInputError } from "./inputs.ts";
import type { OutgoingRecord } from "./records.ts";

/**
 * Where batches go, and with which options. `expectedSeq` is the position of the first record, and no other
 * writer may come between the batches. `close` is sent with the last batch. The other options are sent with
 * every batch.
 */
export interface AppendTarget extends AppendTerms {
  readonly connection: Connection;
  readonly log: string;
  /** The producer's id. The same batches under the same id are appended only once. */
  readonly id: string;
  /** Called when the log did not exist, and was created. */
  readonly onCreated?: () => void;
  /** Whether record formats may differ between batches. If so, a new log gets no media type. */
  readonly isMixed?: boolean;
}

/** What was appended so far. */
export interface AppendTotals {
  readonly records: number;
  /** Records that an earlier run had appended. */
  readonly duplicates: number;
  /**
   * The position of the first record. Null if nothing was appended yet, or the position is no longer known.
   */
  readonly start: number | null;
  /** The position after the last record. Null in the same cases as `start`. */
  readonly end: number | null;
  /** Whether the log is known to be closed now. */
  readonly closed: boolean;
}

export const emptyTotal: AppendTotals = { records: 0, duplicates: 0, start: null, end: null, closed: false };

interface Batch {
  readonly records: readonly string[];
  /** True if the input has ended. A batch of a live input is sent before that is known. */
  readonly isLast: boolean;
}

/**
 * Appends batches in order, and yields the running total after each. Unless the input is live, every run
 * numbers its batches the same way. Of a live input, all records before an invalid one are stored.
 * Throws the errors of `appendBatch`.
 */
export async function* appendBatches(
  batches: AsyncIterable<Batch>,
  target: AppendTarget,
  isLive = false,
): AsyncGenerator<AppendTotals> {
  let total = emptyTotal;
  let batch = { id: target.id, epoch: 0, seq: 0 };
  let storedAt: number | undefined;
  const store = async ({ records, isLast }: Batch): Promise<AppendTotals> => {
    const expectedSeq = target.expectedSeq === undefined ? undefined : (total.end ?? target.expectedSeq);
    const terms = { expectedSeq, close: isLast ? target.close : undefined };
    const send = () => appendOnce({ records, isLast }, batch, { ...target, ...terms });
    const { start, end, closed, duplicate, timestamp } = await send().catch(async (error: unknown) => {
      if (!isLive || storedAt === undefined || !isProblem(error, "producer-sequence-gap")) throw error;
      // The pipe was quiet for so long that our records were trimmed and the log forgot this producer. Start
      // over at batch 0 in a new epoch. But a log that was deleted and recreated gives the same error, and
      // that must not go unnoticed.
      await assertSameLog(target, storedAt);
      batch = { ...batch, epoch: batch.epoch + 1, seq: 0 };
      return send();
    });
    storedAt = timestamp ?? storedAt;
    total = {
      records: total.records + records.length,
      duplicates: total.duplicates + (duplicate ? records.length : 0),
      start: total === emptyTotal ? start : total.start,
      end,
      closed,
    };
    batch = { ...batch, seq: batch.seq + 1 };
    return total;
  };
  for await (const next of batches)
    if (isLive) yield* storeUntilInvalid(next, store);
    else yield await store(next);
}

/**
 * Stores a batch up to its first invalid record, and then throws. The log refuses a whole batch for one such
 * record, for example text in a JSON log. Bisecting finds it without a copy of the log's rules.
 */
async function* storeUntilInvalid(
  { records, isLast }: Batch,
  store: (batch: Batch) => Promise<AppendTotals>,
): AsyncGenerator<AppendTotals> {
  try {
    yield await store({ records, isLast });
  } catch (error) {
    if (!isBadRecordsError(error) || records.length === 1) throw error;
    const half = Math.floor(records.length / 2);
    yield* storeUntilInvalid({ records: records.slice(0, half), isLast: false }, store);
    yield* storeUntilInvalid({ records: records.slice(half), isLast }, store);
  }
}

/** Throws if the log was recreated after `storedAt`, the timestamp that it gave our last batch. */
async function assertSameLog({ connection, log }: AppendTarget, storedAt: number): Promise<void> {
  const { createdAt } = await connection.ask<LogDescription>("GET", logPath(log));
  if (createdAt > storedAt)
    throw new CliError(`${log} was deleted and created again. The new log lacks the earlier records.`);
}

/** Where a batch is, and whether an earlier run had appended it. */
type BatchPosition = Pick<AppendTotals, "start" | "end" | "closed"> & {
  readonly duplicate: boolean;
  readonly timestamp?: number;
};

async function appendOnce(
  { records, isLast }: Batch,
  batch: BatchNumber,
  target: AppendTarget,
): Promise<BatchPosition> {
  const { connection, log, id, onCreated, ...options } = target;
  try {
    const position = await appendBatch(connection, log, records, batch, options);
    if (position.created) onCreated?.();
    return position;
  } catch (error) {
    if (isProblem(error, "batch-mismatch")) throw otherInput(id, `at position ${error.problem.start}`);
    if (!isProblem(error, "batch-trimmed")) throw error;
    // Once the records are trimmed or archived, the log can only compare the earlier run's last batch. An
    // input that ends before that batch would pass without any comparison.
    if (isLast && batch.seq < error.problem.producerSeq) throw otherInput(id, "from a longer input");
    // The batch's position is known only if no other writer could come between.
    const { expectedSeq: start = null } = target;
    const end = start === null ? null : start + records.length;
    return { start, end, closed: error.problem.closed, duplicate: true };
  }
}

function otherInput(id: string, where: string): CliError {
  return new CliError(
    `An append with the id ${id} has stored other records before, ${where}. ` +
      "To resume it, pass the same input. For a new input, change --id or leave it out.",
  );
}

/**
 * When a batch is sent:
 *
 * - `at-once`: no record waits for others that have not come yet.
 * - `when-full`: when it is full, or the input ends or turns out to be invalid.
 * - `repeatable`: only when it is full or the input ends, so that another run builds the same batches.
 *   Suppose that line 1,500 is invalid, and we sent the 499 before it. The corrected input would have 1,000
 *   records in that batch, and the log would refuse to resume.
 */
export type BatchPolicy = "at-once" | "when-full" | "repeatable";

/** Gathers records into batches. */
export async function* gatherBatches(
  chunks: AsyncIterable<readonly OutgoingRecord[]>,
  policy: BatchPolicy,
): AsyncGenerator<Batch> {
  let records: string[] = [];
  let bytes = 0;
  const take = (isLast: boolean): Batch => {
    const batch = { records, isLast };
    records = [];
    bytes = 0;
    return batch;
  };
  try {
    for await (const chunk of chunks) {
      for (const record of chunk) {
        const isFull = records.length === BATCH_RECORDS_MAX || bytes + record.bytes > BATCH_BYTES_MAX;
        if (isFull && records.length > 0) yield take(false);
        if (record.gainsNewline)
          say(
            `A record of ${record.bytes} bytes has no room for a header, so \`timberline read\` ` +
              "adds a newline to it.",
          );
        records.push(record.text);
        bytes += record.bytes;
      }
      if (policy === "at-once" && records.length > 0) yield take(false);
    }
  } catch (error) {
    if (error instanceof InvalidInputError && policy !== "repeatable" && records.length > 0)
      yield take(false);
    throw error;
  }
  if (records.length > 0) yield take(true);
}
