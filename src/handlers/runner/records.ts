/** Turns the batches of a job into the records that a handler's function receives. */

import type { StandardSchemaV1 } from "@standard-schema/spec";
import { withJsonText } from "../../client/json-text.ts";
import { applySchema, describeIssues, type SearchMeter, storedText } from "../../client/schema.ts";
import { CALL_HEADER } from "../../log/limits.ts";
import { decodeRecords, type RawRecord } from "../../log/records.ts";
import { mayApplyCall, oldCallError, tooNewError, versionNeeded } from "../rules/accepted.ts";
import { callIn } from "../rules/call-header.ts";
import type { Declaration, Job, RecordFailure } from "../rules/invocation.ts";
import { parseTimerTag, type TimerTag } from "../rules/named-timers.ts";
import type { HandlerRecord } from "./definition.ts";
import { NonRetryableError, RolloutError } from "./errors.ts";
import { recordId, recordKey } from "./ids.ts";
import type { Rollout } from "./rollout.ts";

const decoder = new TextDecoder("utf-8", { fatal: false, ignoreBOM: true });

export interface JobRecord {
  readonly record: HandlerRecord;
  /** Computes the `recordKey`. */
  readonly key: () => string;
  /** Whether a caller waits for what this handler returns. */
  readonly wantsResult: boolean;
  /** Null unless the record comes from a named timer of this handler. */
  readonly timer: TimerTag | null;
}

/** Decodes lazily, because a job may end before its last record. */
export function* jobRecords(job: Job, handler: string): Generator<JobRecord> {
  for (const { start, timestamp, records } of job.batches)
    for (const [at, raw] of decodeRecords(records).entries()) {
      const seq = start + at;
      const key = (): string => recordKey(job, handler, { ...raw, seq, timestamp });
      const record = recordOf(raw, seq, timestamp, key);
      const timer = raw.emittedBy === handler ? parseTimerTag(raw.outputId) : null;
      if (timer?.tick) Object.assign(record, { scheduledAt: timer.tick });
      yield {
        record,
        key,
        timer,
        wantsResult: callIn(raw.headers)?.handler === handler,
      };
    }
}

function recordOf(raw: RawRecord, seq: number, timestamp: number, key: () => string): HandlerRecord {
  const { format, headers, value, emittedBy = null } = raw;
  const record = {
    // This is a getter because many handlers never use the id, which costs more than the rest of the record.
    get id() {
      return recordId(key());
    },
    seq,
    timestamp,
    emittedBy,
    caller: callIn(headers)?.caller ?? null,
    headers: Object.fromEntries(headers.filter(([name]) => name !== CALL_HEADER)),
    json: undefined as unknown,
  };
  if (format === "binary") return Object.assign(record, { bytes: new Uint8Array(value) });
  const text = decoder.decode(value);
  if (format === "text") return Object.assign(record, { data: text });
  record.json = JSON.parse(text);
  return withJsonText(record, () => text);
}

/** Why this code must not get a record, or null if it may. */
export function whyNotDeliverable(
  { record: { seq }, wantsResult }: JobRecord,
  { accepted }: Job,
  { version }: Declaration,
): RecordFailure | null {
  const needed = versionNeeded(accepted, seq, seq + 1);
  if (needed > version)
    return { error: tooNewError(`Record ${seq}`, needed, version), cause: "version", delayMs: null };
  if (wantsResult && !mayApplyCall(accepted, seq))
    return { error: oldCallError(seq), cause: "old-call", delayMs: null };
  return null;
}

const NEWER_RECORD =
  "Newer code has just written to the shard, and this code's schema rejects the record or drops a field. " +
  "It waits up to a minute for that code.";

/**
 * Replaces a record's value with the schema's output. Throws `NonRetryableError` if it does not fit. During a
 * rollout it throws `RolloutError` instead, and also if a field is lost.
 */
export async function validateRecord(
  record: HandlerRecord,
  schema: StandardSchemaV1,
  rollout: Pick<Rollout, "isInProgress">,
  meter: SearchMeter,
): Promise<void> {
  const { isInProgress } = rollout;
  const result = await applySchema(schema, record, meter);
  if (isInProgress && (result.issues !== undefined || (await dropsField(record, schema, meter))))
    throw new RolloutError(NEWER_RECORD);

  if (result.issues !== undefined) {
    const issues = describeIssues(result.issues);
    const hint = record.json === undefined ? " It was not appended as JSON." : "";
    const error = new NonRetryableError(`The record does not fit the schema: ${issues}.${hint}`);
    // Drop the stack trace, which has none of the user's code.
    error.stack = String(error);
    throw error;
  }
}

/** Whether the schema has ignored a field of a validated record. One that a transform renames is not lost. */
async function dropsField(
  { json: output, jsonText: text }: HandlerRecord,
  schema: StandardSchemaV1,
  meter: SearchMeter,
) {
  return text !== undefined && (await storedText(schema, { text, output, isVerbatim: true, meter })) !== text;
}
