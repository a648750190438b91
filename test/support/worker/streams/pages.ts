import { encodeRecords, type RawRecord } from "../../../../src/log/records.ts";
import { defaultLogState } from "../../../../src/log/state.ts";
import { type LogState, toSeq } from "../../../../src/log/types.ts";
import type { PageResult } from "../../../../src/protocol/transport/requests.ts";
import { toIndex } from "../../../../src/raft/types.ts";

const utf8 = new TextEncoder();

export const json = (value: unknown): RawRecord => ({ ...text(JSON.stringify(value)), format: "json" });
export const text = (value: string): RawRecord => ({
  format: "text",
  headers: [],
  value: utf8.encode(value),
});
export const bytes = (...value: number[]): RawRecord => ({
  format: "binary",
  headers: [],
  value: Uint8Array.from(value),
});

/** A page of these records from `from` on, which reaches the tail unless `tail` is given. */
export function pageOf(
  records: readonly RawRecord[],
  { from = 0, tail, ...state }: Partial<LogState> & { readonly from?: number; readonly tail?: number } = {},
): PageResult {
  const next = toSeq(from + records.length);
  const count = records.length;
  return {
    kind: "page",
    log: toIndex(5),
    from: toSeq(from),
    next,
    tail: toSeq(tail ?? next),
    earliest: toSeq(0),
    complete: tail === undefined,
    batches:
      count === 0 ? [] : [{ start: toSeq(from), count, timestamp: 1, records: encodeRecords(records) }],
    state: { ...defaultLogState(toSeq(0), 1), ...state },
    timestamp: 1,
  };
}
