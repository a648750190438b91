import { BatchReader, type LogRecord } from "../log/records.ts";
import type { Page } from "../transport/protocol.ts";

/** A record at its place in its log. */
export interface PlacedRecord {
  readonly seq: number;
  /** The leader's clock when it was appended, ms since the epoch. */
  readonly timestamp: number;
  readonly record: LogRecord;
}

/** The part of a page that its records need. */
export type PageRecords = Pick<Page, "batches" | "from" | "next">;

/**
 * Goes through the records of a page: `batch` is at the record while `use` runs. The batches of a page may hold others before
 * and after them, and, in a fork, beyond their `count`.
 */
export function eachRecord(
  { batches, from, next }: PageRecords,
  use: (batch: BatchReader, seq: number, timestamp: number) => void,
): void {
  for (const { start, count, timestamp, records } of batches) {
    const batch = new BatchReader(records);
    const end = Math.min(start + count, next);
    for (let seq: number = start; seq < end && batch.next(); seq += 1)
      if (seq >= from) use(batch, seq, timestamp);
  }
}

/** The records of a page. Their values are views on its batches. */
export function recordsOf(page: Page): readonly PlacedRecord[] {
  const placed: PlacedRecord[] = [];
  eachRecord(page, (batch, seq, timestamp) => {
    placed.push({
      seq,
      timestamp,
      record: { format: batch.format, headers: batch.headers(), value: batch.value() },
    });
  });
  return placed;
}
