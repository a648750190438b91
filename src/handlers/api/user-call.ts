// What a user's call stores: the output of `expose.call`, as JSON (decision 74). Nothing of the sender's text
// remains, so padding can't fill a log, and a repeated key can't show two readers different commands.

import type { StandardSchemaV1 } from "@standard-schema/spec";
import { isDeepEqual, stringifyStrictly } from "../../client/json-text.ts";
import type { RawRecord } from "../../log/records.ts";
import { JSON_DEPTH_MAX, SCAN_FAILED, valueEnd } from "../../protocol/http/json-scanner.ts";
import { decodeText } from "../../protocol/http/parse-json.ts";
import { ProblemError } from "../../protocol/http/problem.ts";
import { declarations, type WorkerDeclaration } from "../isolate/declarations.ts";
import { handlesLog } from "../rules/plan.ts";
import { invalidValueProblem, parseBySchema } from "./call-record.ts";

const ADVICE =
  ". A user's call stores the output of expose.call, which each expose.call of the log must accept " +
  "unchanged, and the handler's schema must accept too. Transform values in the handler.";

const utf8 = new TextEncoder();

/** Reads a user's record, and stops at the handler's limit. Throws what `read` throws. */
export async function readUserCall(
  callee: WorkerDeclaration,
  read: (bytesMax: number) => Promise<RawRecord>,
): Promise<RawRecord> {
  try {
    return await read(callee.expose.maxCallBytes);
  } catch (error) {
    throw error instanceof ProblemError && error.kind === "too-large" ? tooLarge("The body", callee) : error;
  }
}

/** Returns the value to store. Throws the problems `invalid-value` and `too-large`. */
export async function encodeUserValue(
  callee: WorkerDeclaration,
  log: string,
  given: RawRecord,
): Promise<Uint8Array> {
  const { call, maxCallBytes } = callee.expose;
  if (call === null || given.format !== "json" || given.headers.length > 0)
    throw invalidValueProblem([{ message: "A user's call must be a JSON value without headers" }]);
  const sent = decodeText(given.value);
  if (hasRoundedInteger(sent))
    throw invalidValueProblem([
      { message: "An integer is so large that it would be rounded. Send it as a string" },
    ]);

  const text = jsonOf(await parseBySchema(call, sent));
  const value = text === sent ? given.value : utf8.encode(text);
  if (value.length > maxCallBytes) throw tooLarge("The output of expose.call", callee);
  // A schema that shortens a string can cut a surrogate pair in half, which no record may contain.
  if (text !== sent && valueEnd(value, 0, JSON_DEPTH_MAX) === SCAN_FAILED) throw notJson();
  const others = declarations().filter((other) => other !== callee && handlesLog(other, log));
  await checkStored(text, [callee, ...others]);
  return value;
}

/**
 * Runs each schema of the log's exposed handlers once. Every handler of a log gets a call. Suppose that
 * `comments` takes any text from users. They could otherwise send it "paid", and reach the auction beside it.
 */
async function checkStored(text: string, handlers: readonly WorkerDeclaration[]): Promise<void> {
  const exposed = new Set<StandardSchemaV1>();
  const own = new Set<StandardSchemaV1>();
  for (const { expose, schema } of handlers) {
    if (expose.call === null) continue;
    exposed.add(expose.call);
    if (schema !== undefined) own.add(schema);
  }
  // Accepting is not enough. `z.literal("bid").catch("bid")` accepts "paid", and its handler would get that.
  // It also accepts a missing key, for which the handler's own schema may have another default.
  for (const schema of exposed) {
    const again = jsonOf(await parseBySchema(schema, text, ADVICE));
    if (again !== text && !isDeepEqual(JSON.parse(text), JSON.parse(again)))
      throw invalidValueProblem(
        [{ message: "An expose.call changes the value that would be stored" }],
        ADVICE,
      );
  }
  // These come last, because their issues would name internal commands.
  for (const schema of own) if (!exposed.has(schema)) await parseBySchema(schema, text, ADVICE);
}

function jsonOf(output: unknown): string {
  try {
    return stringifyStrictly(output);
  } catch {
    throw notJson();
  }
}

const notJson = (): ProblemError =>
  invalidValueProblem([{ message: "The output of expose.call can't be stored as JSON" }], ADVICE);

/** `handler` tells a client that a deployment can change this limit: see `settlesEarlierAttempts`. */
function tooLarge(what: string, { name, expose }: WorkerDeclaration): ProblemError {
  const detail = `${what} has more than ${expose.maxCallBytes} bytes, the handler's expose.maxCallBytes.`;
  return new ProblemError("too-large", detail, {
    members: { bytes_max: expose.maxCallBytes, handler: name },
  });
}

/** Whether valid JSON has a number beyond 2^53 whose digits change when it is parsed and serialized. */
function hasRoundedInteger(json: string): boolean {
  if (!/\d{16}|\de/i.test(json)) return false;
  for (const [, number] of json.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|(\d[\d.e+-]*)/gi)) {
    if (number === undefined || Number(number) <= Number.MAX_SAFE_INTEGER) continue;
    if (significantDigits(number) !== significantDigits(String(Number(number)))) return true;
  }
  return false;
}

const significantDigits = (number: string): string | undefined =>
  number.replace(".", "").match(/[1-9](?:\d*[1-9])?/)?.[0];
