// Turns the body of a call into the record that is appended.

import type { StandardSchemaV1 } from "@standard-schema/spec";
import { describeIssues, storedText } from "../../client/schema.ts";
import { fingerprintOf } from "../../log/fingerprint.ts";
import { HEADERS_MAX } from "../../log/limits.ts";
import type { RawRecord } from "../../log/records.ts";
import { decodeText } from "../../protocol/http/parse-json.ts";
import { ProblemError, truncateProblemText } from "../../protocol/http/problem.ts";
import { checkRecordLimits, packBatch } from "../../protocol/records/append-body.ts";
import type { SentBatch } from "../../protocol/records/json-batch.ts";
import { type CallParties, callHeader } from "../rules/call-header.ts";

/** The most issues that a problem lists. */
const ISSUES_MAX = 20;

const utf8 = new TextEncoder();

interface CallBatch extends SentBatch {
  readonly fingerprint: string;
  /** Why the record must not be stored now. A repeat may still find it in the log. */
  readonly rejection: ProblemError | null;
}

/** Returns the value to store for a record. Throws the problems `invalid-value` and `too-large`. */
type Check = (record: RawRecord) => Promise<Uint8Array>;

/**
 * Checks a record, and marks it as a call. Throws the problems `invalid-body` and `too-large`.
 *
 * The fingerprint covers the handler's name and the record as it was sent. A schema may add a random default,
 * and a retry would otherwise look like another record.
 */
export async function callBatch(given: RawRecord, parties: CallParties, check: Check): Promise<CallBatch> {
  if (given.headers.length === HEADERS_MAX)
    throw new ProblemError("invalid-body", `A call can have at most ${HEADERS_MAX - 1} headers.`);
  const record: RawRecord = { ...given, headers: [...given.headers, callHeader(parties)] };
  const sent = packBatch(checkRecordLimits([record]));
  const fingerprint = fingerprintOf(sent.records);
  try {
    const value = await check(given);
    const batch = value === given.value ? sent : packBatch(checkRecordLimits([{ ...record, value }]));
    return { ...batch, fingerprint, rejection: null };
  } catch (error) {
    if (!(error instanceof ProblemError)) throw error;
    return { ...sent, fingerprint, rejection: error };
  }
}

/** The value as a client with the schema would append it. For a user's call, see `user-call.ts`. */
export async function encodeBySchema(
  schema: StandardSchemaV1 | undefined,
  { format, value }: RawRecord,
): Promise<Uint8Array> {
  if (schema === undefined) return value;
  const text = format === "json" ? decodeText(value) : undefined;
  const output = await parseBySchema(schema, text);
  const stored = text && (await storedText(schema, { text, output, isVerbatim: false }));
  return stored === text ? value : utf8.encode(stored);
}

/** Runs a schema on its own copy of a value, which it may modify. Throws the problem `invalid-value`. */
export async function parseBySchema(
  schema: StandardSchemaV1,
  json: string | undefined,
  advice = "",
): Promise<unknown> {
  const validate = async () => schema["~standard"].validate(json && JSON.parse(json));
  const result = await validate().catch(() => ({ issues: [{ message: "The schema threw an error" }] }));
  if (result.issues !== undefined) throw invalidValueProblem(result.issues, advice);
  return result.value;
}

export function invalidValueProblem(all: readonly StandardSchemaV1.Issue[], advice = ""): ProblemError {
  // Libraries add fields of their own, which may repeat the whole input.
  const issues = all.slice(0, ISSUES_MAX).map(({ message, path = [] }) => ({
    message: truncateProblemText(message),
    path: Array.from(path, (part) => (typeof part === "object" ? part.key : part)),
  }));
  const detail = `The value does not fit the schema: ${describeIssues(issues)}${advice}`;
  return new ProblemError("invalid-value", detail, { members: { seq: null, issues } });
}
