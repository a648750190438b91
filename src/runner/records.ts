/** Turns the batches of an invocation into the records that a handler's function receives. */

import { hmac } from "@noble/hashes/hmac.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { withJsonText } from "../client/json-text.ts";
import { applySchema, describeIssues } from "../client/schema.ts";
import type { Invocation } from "../core/handlers/invocation.ts";
import { decodeRecords } from "../core/log/records.ts";
import type { HandlerRecord } from "./definition.ts";
import { NonRetryableError } from "./errors.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: false, ignoreBOM: true });

/** Decodes lazily, because an invocation may end before its last record. */
export function* invocationRecords({ batches, log, secret }: Invocation): Generator<HandlerRecord> {
  for (const { start, timestamp, records } of batches)
    for (const [at, { format, headers, value }] of decodeRecords(records).entries()) {
      const seq = start + at;
      const record = {
        // This is a getter because many handlers never use the id, which costs more than the rest of the
        // record.
        get id() {
          return idOf(secret, `${log} ${seq} ${timestamp}`);
        },
        seq,
        timestamp,
        headers: Object.fromEntries(headers),
        json: undefined as unknown,
      };
      if (format === "binary") yield Object.assign(record, { bytes: new Uint8Array(value) });
      else if (format === "text") yield Object.assign(record, { data: decoder.decode(value) });
      else {
        const text = decoder.decode(value);
        record.json = JSON.parse(text);
        yield withJsonText(record, () => text);
      }
    }
}

/**
 * A record's idempotency key. It is an HMAC (RFC 2104), because a client that could predict the key could use
 * it first, and the handler's own request would be dropped as a duplicate. The input includes the timestamp,
 * because a position can be used again for another record after an older backup is restored.
 */
function idOf(secret: string, record: string): string {
  return bytesToHex(hmac(sha256, encoder.encode(secret), encoder.encode(record)).subarray(0, 16));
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
