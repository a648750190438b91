// Turns the body of a call into the record that is appended.

import type { StandardSchemaV1 } from "@standard-schema/spec";
import { describeIssues, storedText } from "../../client/schema.ts";
import { fingerprintOf } from "../../log/fingerprint.ts";
import { CALL_HEADER, HEADERS_MAX } from "../../log/limits.ts";
import type { RawRecord } from "../../log/records.ts";
import { decodeText } from "../../protocol/http/parse-json.ts";
import { ProblemError, shortened } from "../../protocol/http/problem.ts";
import { packBatch, withinLimits } from "../../protocol/records/append-body.ts";
import type { SentBatch } from "../../protocol/records/json-batch.ts";

/** The most issues that a problem lists. */
const ISSUES_MAX = 20;

const utf8 = new TextEncoder();

interface CallBatch extends SentBatch {
  readonly fingerprint: string;
  /** Why the record must not be stored now. A repeat may still find it in the log. */
  readonly rejection: ProblemError | null;
}

/**
 * Checks a record against the schema. Throws the problems `invalid-body` and `too-large`.
 *
 * The fingerprint covers the handler's name and the record as it was sent. A schema may add a random default,
 * and a retry would otherwise look like another record.
 */
export async function callBatch(
  given: RawRecord,
  handler: string,
  schema: StandardSchemaV1 | undefined,
): Promise<CallBatch> {
  if (given.headers.length === HEADERS_MAX)
    throw new ProblemError("invalid-body", `A call can have at most ${HEADERS_MAX - 1} headers.`);
  const record: RawRecord = { ...given, headers: [...given.headers, [CALL_HEADER, handler]] };
  const sent = packBatch(withinLimits([record]));
  const fingerprint = fingerprintOf(sent.records);
  try {
    const fitted = schema === undefined ? record : await fittedTo(schema, record);
    const batch = fitted === record ? sent : packBatch(withinLimits([fitted]));
    return { ...batch, fingerprint, rejection: null };
  } catch (error) {
    if (!(error instanceof ProblemError)) throw error;
    return { ...sent, fingerprint, rejection: error };
  }
}

/** The record as a client with this schema would append it. */
async function fittedTo(schema: StandardSchemaV1, record: RawRecord): Promise<RawRecord> {
  const text = record.format === "json" ? decodeText(record.value) : undefined;
  const validate = async () => schema["~standard"].validate(text && JSON.parse(text));
  const result = await validate().catch(() => ({ issues: [{ message: "The schema threw an error" }] }));
  if (result.issues !== undefined) throw invalidValue(result.issues);
  const stored = text && (await storedText(schema, { text, output: result.value, isVerbatim: false }));
  return stored === text ? record : { ...record, value: utf8.encode(stored) };
}

function invalidValue(all: readonly StandardSchemaV1.Issue[]): ProblemError {
  // Libraries add fields of their own, which may repeat the whole input.
  const issues = all.slice(0, ISSUES_MAX).map(({ message, path = [] }) => ({
    message: shortened(message),
    path: Array.from(path, (part) => (typeof part === "object" ? part.key : part)),
  }));
  const detail = `The value does not fit the schema: ${describeIssues(issues)}`;
  return new ProblemError("invalid-value", detail, { members: { seq: null, issues } });
}
