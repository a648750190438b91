// Preserves JSON exactly as it was written. `JSON.parse` rounds a number such as 674342688083283970, so
// reading a record and appending it elsewhere would corrupt it. Each record therefore also carries its
// original text, which is what gets appended.

import { ArgumentError, checkedJson } from "./arguments.ts";

/** A base class whose constructor returns `target`, so that a subclass adds its private fields to that. */
class Existing {
  constructor(target: object) {
    // biome-ignore lint/correctness/noConstructorReturn: the returned object is the subclass's `this`
    return target;
  }
}

/**
 * Attaches the text to a record in a private field. All records can then share one getter and still be plain
 * objects, which Workers RPC requires. A getter per record, or a `WeakMap`, would slow down every reader.
 */
class LazyText extends Existing {
  readonly #text: () => string | undefined;
  #output: SchemaOutput | undefined;

  constructor(record: object, text: () => string | undefined) {
    super(record);
    this.#text = text;
  }

  /** Returns undefined for a `Proxy` of a record, because private fields don't pass through proxies. */
  static get(this: object): string | undefined {
    // biome-ignore lint/complexity/noThisInStatic: `this` is the record
    return #text in this ? this.#text() : undefined;
  }

  static noteOutput(record: object, output: SchemaOutput): void {
    if (#output in record) record.#output = output;
  }

  static outputOf(record: object): SchemaOutput | undefined {
    return #output in record ? record.#output : undefined;
  }
}

/** What a reader's schema has made of a record. */
interface SchemaOutput {
  /** The `comparableText` of the value, before the application could change it. */
  readonly asRead: string | undefined;
  /** Returns the record's text without the keys that the schema has stripped. */
  readonly strippedText: () => string;
}

export interface WithJson {
  readonly json?: unknown;
  readonly jsonText?: string | undefined;
}

const lazyText = { get: LazyText.get };

/** Adds `jsonText` to a record. It is not enumerable, so logging and deep comparisons ignore it. */
export function withJsonText<R extends object>(record: R, text: () => string | undefined): R {
  Object.defineProperty(new LazyText(record, text), "jsonText", lazyText);
  return record;
}

/** Replaces a record's value with its schema's output. That does not count as a change of the record. */
export function setSchemaOutput(record: WithJson, json: unknown, strippedText: () => string): void {
  LazyText.noteOutput(Object.assign(record, { json }), { asRead: comparableText(json), strippedText });
}

/**
 * A JSON text that tells the outputs of a schema apart, even those with a `BigInt` or a `Map`. It is
 * undefined if the value is circular, or hides its content in a function or in private fields.
 */
export function comparableText(output: unknown): string | undefined {
  try {
    return JSON.stringify(output, comparable);
  } catch {
    return undefined;
  }
}

function comparable(_key: string, value: unknown): unknown {
  if (typeof value === "bigint") return String(value);
  if (value instanceof Map || value instanceof Set) return [...value];
  if (!(value instanceof Object) || Array.isArray(value)) return value;
  if (Object.getPrototypeOf(value) === Object.prototype) return value;
  if (Object.keys(value).length === 0) throw new TypeError("The value can't be compared.");
  return Object.entries(value);
}

/** Splits valid JSON into the texts of an array's items, or of an object's alternating keys and values. */
export function splitJson(json: string): string[] {
  const parts: string[] = [];
  for (let start = firstPart(json); start < json.length; ) {
    const end = partEnd(json, start);
    const part = json.slice(start, end).trim();
    if (part !== "") parts.push(part);
    start = end + 1;
  }
  return parts;
}

/** Where the first part of an array or an object starts. Other values have no parts. */
const firstPart = (json: string): number => /^\s*[[{]/.exec(json)?.[0].length ?? json.length;

/** The offset of the comma, colon or closing bracket that follows a part. */
export function partEnd(json: string, start: number): number {
  let depth = 0;
  for (let at = start; at < json.length; at += 1) {
    const character = json[at];
    if (character === '"') at = closingQuote(json, at);
    else if (character === "[" || character === "{") depth += 1;
    else if (character === "]" || character === "}") depth -= 1;
    if (depth < 0 || (depth === 0 && (character === "," || character === ":"))) return at;
  }
  return json.length;
}

/**
 * Like `splitJson`, for every array and object within a text. It scans the text once, and not once for each
 * level. A part is known by the offset at which it starts, which is 0 for the whole text.
 */
export class JsonIndex {
  readonly #json: string;
  /** Where the part ends that starts at each offset. */
  readonly #ends: (number | undefined)[];

  constructor(json: string) {
    this.#json = json;
    this.#ends = new Array(json.length + 1);
    const starts: number[] = [];
    for (let at = 0; at < json.length; at += 1) {
      const character = json.charAt(at);
      if (character === '"') at = closingQuote(json, at);
      if (",:]}".includes(character)) this.#ends[starts.pop() ?? 0] = at;
      if (",:[{".includes(character)) starts.push(at + 1);
    }
  }

  textOf(part: number): string {
    return part === 0 ? this.#json : this.#json.slice(part, this.#ends[part]).trim();
  }

  /** The items of an array, or an object's alternating keys and values. */
  partsOf(parent: number, opening: "[" | "{"): number[] {
    const first = this.#json.indexOf(opening, parent) + 1;
    const parts: number[] = [];
    for (let part = first; this.#ends[part]; part = (this.#ends[part] ?? 0) + 1) parts.push(part);
    return this.textOf(first) === "" ? [] : parts;
  }
}

function closingQuote(json: string, opening: number): number {
  for (let at = json.indexOf('"', opening + 1); at !== -1; at = json.indexOf('"', at + 1)) {
    let backslashes = 0;
    while (json[at - 1 - backslashes] === "\\") backslashes += 1;
    if (backslashes % 2 === 0) return at;
  }
  return json.length;
}

/** The text of a member of an object that the API has sent. */
export function jsonMemberText(json: string | undefined, name: string): string | undefined {
  return splitJson(json ?? "").find((_, at, parts) => at % 2 === 1 && parts[at - 1] === `"${name}"`);
}

/**
 * The text to store for a record; undefined if it is not JSON. A record that was read keeps its text, unless
 * its value was changed since. Suppose that a handler deletes a password from the value and emits the record:
 * the old text must not bring it back. Nor must it bring back a key that the reader's schema has stripped.
 */
export function jsonTextOf(record: WithJson): string | undefined {
  const { json, jsonText } = record;
  if (json === undefined) return jsonText;
  if (jsonText === undefined) return stringifyStrictly(json);
  const output = LazyText.outputOf(record);
  if (output?.asRead === undefined)
    return isDeepEqual(JSON.parse(jsonText), json) ? jsonText : stringifyStrictly(json);
  return output.asRead === comparableText(json) ? output.strippedText() : stringifyStrictly(json);
}

/** Like `JSON.stringify`, but throws a `TypeError` instead of losing a value. */
export function stringifyStrictly(json: unknown): string {
  const text: string | undefined = JSON.stringify(json);
  if (text === undefined)
    throw new ArgumentError(`json must be a JSON value, but is of type ${typeof json}.`);
  // A lost value leaves one of these behind, so most records need no second look.
  if (text.includes("null") || text.includes("{}")) checkedJson("json", json);
  return text;
}

/** Deep equality that ignores the order of fields. */
export function isDeepEqual(parsed: unknown, value: unknown): boolean {
  if (typeof parsed !== "object" || parsed === null || typeof value !== "object" || value === null)
    return parsed === value;
  const fields = Object.entries(parsed);
  return (
    Object.getPrototypeOf(parsed) === Object.getPrototypeOf(value) &&
    fields.length === Object.keys(value).length &&
    fields.every(([name, field]) => isDeepEqual(field, Reflect.get(value, name)))
  );
}
