// Extracts the arguments of an MCP tool call, and tolerates the blank values that language models often add.

import { BATCH_RECORDS_MAX } from "../../../core/log/limits.ts";
import {
  CLOSE_ARRAY,
  NONE,
  OPEN_ARRAY,
  OPEN_OBJECT,
  partsEnd,
  type ScannedObject,
  scanRecord,
} from "../../../protocol/http/json-scanner.ts";
import { ProblemError } from "../../../protocol/http/problem.ts";

/** A member of a JSON object. Its value is the text that was sent. */
type Member = readonly [name: string, json: string];

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Many models fill in every property of a schema, and write null or "" for those that they don't mean. */
const isBlank = ([, json]: Member): boolean => json === "null" || json === '""';

/**
 * The arguments of the tool call in `message`, which is valid JSON, without the blank ones. `records` stays
 * JSON text, because parsing it would lose the digits of large numbers, and take much more memory. Throws the
 * problem `invalid-body`.
 */
export function argumentsIn(message: string): Readonly<Record<string, unknown>> {
  const params = filledIn(message).get("params") ?? "{}";
  const sent = filledIn(filledIn(params).get("arguments") ?? "{}");
  return Object.fromEntries(
    Array.from(sent, ([name, json]) => [name, name === "records" ? withoutBlanks(json) : JSON.parse(json)]),
  );
}

function filledIn(json: string): ReadonlyMap<string, string> {
  const scanned = scanRecord(encoder.encode(json));
  if (typeof scanned === "string") throw new ProblemError("invalid-body", `The call ${scanned}.`);
  return new Map(membersOf(scanned).filter((member) => !isBlank(member)));
}

const membersOf = (object: ScannedObject): readonly Member[] =>
  Array.from(object.starts.keys(), (name) => [name, decoder.decode(object.member(name) ?? undefined)]);

/**
 * A list of records without their blank members. Anything else stays as it is: the native API says what is
 * wrong with it.
 */
function withoutBlanks(json: string): string {
  const bytes = encoder.encode(json);
  if (bytes[0] !== OPEN_ARRAY) return json;
  const records: string[] = [];
  const end = partsEnd(bytes, 0, CLOSE_ARRAY, (at) => {
    if (bytes[at] !== OPEN_OBJECT || records.length === BATCH_RECORDS_MAX) return NONE;
    const record = scanRecord(bytes, at);
    if (typeof record === "string") return NONE;
    records.push(`{${meant(membersOf(record)).map(([name, value]) => `${JSON.stringify(name)}:${value}`)}}`);
    return record.end;
  });
  return end === NONE ? json : `[${records}]`;
}

/**
 * Drops the blank members of a record. An empty string or a JSON null is kept only if the record has no other
 * value.
 */
function meant(members: readonly Member[]): readonly Member[] {
  const hasValue = members.some((member) => member[0] !== "headers" && !isBlank(member));
  const canBeValue = ([name, json]: Member): boolean =>
    name === "json" || (name !== "headers" && json !== "null");
  return members.filter((member) => !isBlank(member) || (!hasValue && canBeValue(member)));
}
