/** Turns the batches of a job into the records that a handler's function receives. */

import type { StandardSchemaV1 } from "@standard-schema/spec";
import { withJsonText } from "../../client/json-text.ts";
import { applySchema, describeIssues } from "../../client/schema.ts";
import { CALL_HEADER } from "../../log/limits.ts";
import { decodeRecords, type RawRecord } from "../../log/records.ts";
import type { Job } from "../rules/invocation.ts";
import type { HandlerRecord } from "./definition.ts";
import { NonRetryableError } from "./errors.ts";
import { recordId, recordKey } from "./ids.ts";

const decoder = new TextDecoder("utf-8", { fatal: false, ignoreBOM: true });

export interface JobRecord {
  readonly record: HandlerRecord;
  /** Computes the `recordKey`. */
  readonly key: () => string;
  /** Whether a caller waits for what this handler returns. */
  readonly wantsResult: boolean;
}

/** Decodes lazily, because a job may end before its last record. */
export function* jobRecords(job: Job, handler: string): Generator<JobRecord> {
  for (const { start, timestamp, records } of job.batches)
    for (const [at, raw] of decodeRecords(records).entries()) {
      const seq = start + at;
      const key = (): string => recordKey(job, handler, { ...raw, seq, timestamp });
      yield {
        record: recordOf(raw, seq, timestamp, key),
        key,
        wantsResult: raw.headers.some(([name, value]) => name === CALL_HEADER && value === handler),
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
    headers: Object.fromEntries(headers.filter(([name]) => name !== CALL_HEADER)),
    json: undefined as unknown,
  };
  if (format === "binary") return Object.assign(record, { bytes: new Uint8Array(value) });
  const text = decoder.decode(value);
  if (format === "text") return Object.assign(record, { data: text });
  record.json = JSON.parse(text);
  return withJsonText(record, () => text);
}

/** Replaces a record's value with the schema's output. Throws `NonRetryableError` if it does not fit. */
export async function validate(record: HandlerRecord, schema: StandardSchemaV1): Promise<void> {
  const result = await applySchema(schema, record);
  if (result.issues !== undefined) {
    const issues = describeIssues(result.issues);
    const hint = record.json === undefined ? " It was not appended as JSON." : "";
    const error = new NonRetryableError(`The record does not fit the schema: ${issues}.${hint}`);
    // Drop the stack trace, which has none of the user's code.
    error.stack = String(error);
    throw error;
  }
}
