// Turns the body of a call into the record that is appended.

import type { StandardSchemaV1 } from "@standard-schema/spec";
import { comparableText } from "../../client/json-text.ts";
import { describeIssues, isNested, storedText } from "../../client/schema.ts";
import { fingerprintOf } from "../../log/fingerprint.ts";
import { HEADERS_MAX } from "../../log/limits.ts";
import type { RawRecord } from "../../log/records.ts";
import { decodeText } from "../../protocol/http/parse-json.ts";
import { ProblemError, shortened } from "../../protocol/http/problem.ts";
import { packBatch, withinLimits } from "../../protocol/records/append-body.ts";
import type { SentBatch } from "../../protocol/records/json-batch.ts";
import { declarations, type WorkerDeclaration } from "../isolate/declarations.ts";
import { type CallParties, callHeader } from "../rules/call-header.ts";
import { handles } from "../rules/plan.ts";

/** The most issues that a problem lists. */
const ISSUES_MAX = 20;

const utf8 = new TextEncoder();

interface CallBatch extends SentBatch {
  readonly fingerprint: string;
  /** Why the record must not be stored now. A repeat may still find it in the log. */
  readonly rejection: ProblemError | null;
}

/** Returns the value to store for a record. Throws the problem `invalid-value`. */
type Check = (record: RawRecord) => Promise<Fitted>;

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
  const sent = packBatch(withinLimits([record]));
  const fingerprint = fingerprintOf(sent.records);
  try {
    const { value } = await check(given);
    const batch = value === given.value ? sent : packBatch(withinLimits([{ ...record, value }]));
    return { ...batch, fingerprint, rejection: null };
  } catch (error) {
    if (!(error instanceof ProblemError)) throw error;
    return { ...sent, fingerprint, rejection: error };
  }
}

interface Fitted {
  /** The value as a client with the schema would append it. */
  readonly value: Uint8Array;
  /** What the schema made of it, if there is one. */
  readonly output?: unknown;
}

export async function fittedTo(
  schema: StandardSchemaV1 | undefined,
  { format, value }: RawRecord,
): Promise<Fitted> {
  if (schema === undefined) return { value };
  const text = format === "json" ? decodeText(value) : undefined;
  const validate = async () => schema["~standard"].validate(text && JSON.parse(text));
  const result = await validate().catch(() => ({ issues: [{ message: "The schema threw an error" }] }));
  if (result.issues !== undefined) throw invalidValue(result.issues);
  const stored = text && (await storedText(schema, { text, output: result.value, isVerbatim: false }));
  return { value: stored === text ? value : utf8.encode(stored), output: result.value };
}

/**
 * Lets nothing through that `expose.call` has not allowed. That schema comes first, because the issues of the
 * handler's own would name its internal commands.
 */
export async function fittedForUser(
  callee: WorkerDeclaration,
  log: string,
  given: RawRecord,
): Promise<Fitted> {
  if (given.format !== "json" || given.headers.length > 0)
    throw invalidValue([{ message: "A user's call must be a JSON value without headers" }]);
  const allowed = await fittedTo(callee.expose.call ?? undefined, given);
  const record = { ...given, value: allowed.value };

  // Every handler of a log gets a call. Suppose that `comments` takes any text from users. They could
  // otherwise send it "paid", and so reach the auction beside it.
  for (const other of declarations)
    if (other !== callee && other.expose.call !== null && handles(other, log))
      await fittedAsAllowed(other, record, await fittedTo(other.expose.call, record));
  return fittedAsAllowed(callee, record, allowed);
}

async function fittedAsAllowed(
  { schema, expose }: WorkerDeclaration,
  record: RawRecord,
  allowed: Fitted,
): Promise<Fitted> {
  const fitted = await fittedTo(schema, record);
  const sent: unknown = JSON.parse(decodeText(record.value));
  const again = await fittedTo(expose.call ?? undefined, record);
  if (arrivesAsAllowed(sent, allowed.output, again.output, schema ? fitted.output : sent)) return fitted;
  throw invalidValue([{ message: "The schema in expose changes this value, unlike the handler's own" }]);
}

/**
 * Whether the exposed schema has either left each part of a value alone, or changed it as the handler's does.
 *
 * A log stores the input of a schema. Suppose that the exposed one has `type: z.literal("bid").catch("bid")`.
 * It accepts "paid" by turning it into "bid", but the handler would get "paid".
 *
 * That goes for a key that both schemas add, too, because they may have renamed `type`. Only a random value
 * can't be compared. It differs in `again`, which is a second output of the exposed schema.
 */
function arrivesAsAllowed(sent: unknown, allowed: unknown, again: unknown, handled: unknown): boolean {
  if (sent === allowed) return true;
  if (sent === undefined && (handled === undefined || !isSame(allowed, again))) return true;
  if (!isNested(sent) || !isNested(allowed)) return isSame(allowed, handled);
  return Object.keys({ ...sent, ...allowed }).every((key) =>
    arrivesAsAllowed(sent[key], allowed[key], Object(again)[key], Object(handled)[key]),
  );
}

const isSame = (a: unknown, b: unknown): boolean => comparableText(a) === comparableText(b);

function invalidValue(all: readonly StandardSchemaV1.Issue[]): ProblemError {
  // Libraries add fields of their own, which may repeat the whole input.
  const issues = all.slice(0, ISSUES_MAX).map(({ message, path = [] }) => ({
    message: shortened(message),
    path: Array.from(path, (part) => (typeof part === "object" ? part.key : part)),
  }));
  const detail = `The value does not fit the schema: ${describeIssues(issues)}`;
  return new ProblemError("invalid-value", detail, { members: { seq: null, issues } });
}
