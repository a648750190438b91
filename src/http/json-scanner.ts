import { HEADERS_MAX } from "../log/limits.ts";

/**
 * Checks JSON (RFC 8259) in bytes of valid UTF-8, and finds where it ends, without making values of it. Each function returns
 * the position after what begins at `at`; `none`: it is not there, or has half of a surrogate pair, which only `\u` can write.
 */

export const none = -1;

/** Signs of JSON in UTF-8. */
export const quote = 0x22;
export const comma = 0x2c;
export const colon = 0x3a;
export const openArray = 0x5b;
export const closeArray = 0x5d;
export const openObject = 0x7b;
export const closeObject = 0x7d;
export const backslash = 0x5c;
const minus = 0x2d;
const plus = 0x2b;
const point = 0x2e;
const zero = 0x30;
const smallD = 0x64;
const smallE = 0x65;
const smallU = 0x75;
/** What may follow a backslash, beside `u`. */
const escapeLetters = Uint8Array.from('"\\/bfnrt', (letter) => letter.charCodeAt(0));

/** 1 for each byte that stands for itself in a string: all but `"`, `\` and control characters. */
const isPlain = Uint8Array.from({ length: 256 }, (_, byte) =>
  byte < 0x20 || byte === quote || byte === backslash ? 0 : 1,
);

/** `room`: how deep arrays and objects may be nested. */
export function valueEnd(bytes: Uint8Array, at: number, room: number): number {
  switch (bytes[at]) {
    case quote:
      return stringEnd(bytes, at);
    case openObject:
      return room === 0 ? none : partsEnd(bytes, at, closeObject, (part) => memberEnd(bytes, part, room - 1));
    case openArray:
      return room === 0 ? none : partsEnd(bytes, at, closeArray, (part) => valueEnd(bytes, part, room - 1));
    case 0x74:
      return literalEnd(bytes, at, "true");
    case 0x66:
      return literalEnd(bytes, at, "false");
    case 0x6e:
      return literalEnd(bytes, at, "null");
    default:
      return numberEnd(bytes, at);
  }
}

export function stringEnd(bytes: Uint8Array, start: number): number {
  let at = start + 1;
  for (;;) {
    at = plainEnd(bytes, at);
    if (bytes[at] === quote) return at + 1;
    if (bytes[at] !== backslash) return none;
    at = escapeEnd(bytes, at);
    if (at === none) return none;
  }
}

/** After the bytes before `end` that stand for themselves in a string. */
export function plainEnd(bytes: Uint8Array, start: number, end = bytes.length): number {
  let at = start;
  while (at < end && isPlain[bytes[at] ?? 0] === 1) at += 1;
  return at;
}

/** Without strings and expressions: a text may be full of escapes. */
function escapeEnd(bytes: Uint8Array, at: number): number {
  const letter = bytes[at + 1] ?? 0;
  if (escapeLetters.includes(letter)) return at + 2;
  if (letter !== smallU) return none;
  for (let i = 2; i < 6; i += 1) if (!isHexDigit(bytes[at + i] ?? 0)) return none;
  const isHalfOfPair = ((bytes[at + 2] ?? 0) | 0x20) === smallD && (bytes[at + 3] ?? 0) >= 0x38;
  return isHalfOfPair ? none : at + 6;
}

/** After an array or an object that begins at `start`, and has its end `close`. `partEnd` gives the end of an element or a member. */
export function partsEnd(
  bytes: Uint8Array,
  start: number,
  close: number,
  partEnd: (at: number) => number,
): number {
  let at = blanksEnd(bytes, start + 1);
  if (bytes[at] === close) return at + 1;
  for (;;) {
    at = partEnd(at);
    if (at === none) return none;
    at = blanksEnd(bytes, at);
    if (bytes[at] === close) return at + 1;
    if (bytes[at] !== comma) return none;
    at = blanksEnd(bytes, at + 1);
  }
}

function memberEnd(bytes: Uint8Array, at: number, room: number): number {
  const value = valueOfMember(bytes, at);
  return value === none ? none : valueEnd(bytes, value, room);
}

/** Where the value of the member begins whose name is at `at`. */
export function valueOfMember(bytes: Uint8Array, at: number): number {
  const nameEnd = bytes[at] === quote ? stringEnd(bytes, at) : none;
  if (nameEnd === none) return none;
  const middle = blanksEnd(bytes, nameEnd);
  return bytes[middle] === colon ? blanksEnd(bytes, middle + 1) : none;
}

function literalEnd(bytes: Uint8Array, at: number, literal: string): number {
  for (let i = 1; i < literal.length; i += 1) if (bytes[at + i] !== literal.charCodeAt(i)) return none;
  return at + literal.length;
}

function numberEnd(bytes: Uint8Array, start: number): number {
  const whole = bytes[start] === minus ? start + 1 : start;
  let at = bytes[whole] === zero ? whole + 1 : digitsEnd(bytes, whole);
  if (at !== none && bytes[at] === point) at = digitsEnd(bytes, at + 1);
  // In ASCII, a letter's small form differs from the capital in this bit.
  if (at === none || ((bytes[at] ?? 0) | 0x20) !== smallE) return at;
  const sign = bytes[at + 1];
  return digitsEnd(bytes, sign === plus || sign === minus ? at + 2 : at + 1);
}

/** After one or more digits. */
function digitsEnd(bytes: Uint8Array, start: number): number {
  let at = start;
  while (isDigit(bytes[at] ?? 0)) at += 1;
  return at === start ? none : at;
}

const isDigit = (byte: number): boolean => byte >= 0x30 && byte <= 0x39;
const isHexDigit = (byte: number): boolean =>
  isDigit(byte) || ((byte | 0x20) >= 0x61 && (byte | 0x20) <= 0x66);

/** After white space, if there is any. */
export function blanksEnd(bytes: Uint8Array, start: number): number {
  let at = start;
  while (isBlank(bytes[at])) at += 1;
  return at;
}

/** RFC 8259 §2: space, tab, line feed, carriage return. */
const isBlank = (byte: number | undefined): boolean =>
  byte === 0x20 || byte === 0x09 || byte === 0x0a || byte === 0x0d;

/**
 * Finds the values in a JSON text (RFC 8259), so that each can be kept as it was sent. Only for a text that
 * `JSON.parse` has accepted: nothing is checked again. Linear, and without recursion, so a text may be nested deeper than
 * `json-scanner.ts` allows, and a problem can say so.
 */

/** The place of a value, from its first character to after its last, and its depth; 0: it is not a container. */
export interface Extent {
  readonly start: number;
  readonly end: number;
  readonly depth: number;
}

/** Where the value of the whole text begins. */
export function rootStart(text: string): number {
  return skipBlanks(text, 0);
}

/** The elements of the array at `start`. */
export function elementsOf(text: string, start: number): readonly Extent[] {
  const elements: Extent[] = [];
  let at = skipBlanks(text, start + 1);
  while (text.charCodeAt(at) !== closeArray) {
    const element = valueAt(text, at);
    elements.push(element);
    at = next(text, element.end);
  }
  return elements;
}

/** The member `name` of the object at `start`: the last one, like `JSON.parse`. Null: there is none. */
export function memberOf(text: string, start: number, name: string): Extent | null {
  let found: Extent | null = null;
  for (const member of membersOf(text, start)) if (member.name === name) found = member;
  return found;
}

/** A name that the record at `start` has twice, itself or among its headers: `JSON.parse` drops the first value. Null: none. */
export function repeatedIn(text: string, start: number): string | null {
  const headers = memberOf(text, start, "headers");
  return repeated(namesOf(text, start)) ?? (headers && repeated(namesOf(text, headers.start)));
}

function repeated(names: readonly string[]): string | null {
  const seen = new Set<string>();
  for (const name of names) {
    if (seen.has(name)) return name;
    seen.add(name);
  }
  return null;
}

/** The names of the members of the object at `start`, as often as they are there. */
export function namesOf(text: string, start: number): readonly string[] {
  return Array.from(membersOf(text, start), ({ name }) => name);
}

/** The members of the object at `start`: the place of each value, and its name. Another value has none. */
function* membersOf(text: string, start: number): Generator<Extent & { readonly name: string }> {
  if (text.charCodeAt(start) !== openObject) return;
  let at = skipBlanks(text, start + 1);
  while (text.charCodeAt(at) !== closeObject) {
    const nameEnd = quotedEnd(text, at);
    const value = valueAt(text, skipBlanks(text, skipBlanks(text, nameEnd) + 1));
    yield { ...value, name: nameIn(text.slice(at, nameEnd)) };
    at = next(text, value.end);
  }
}

/** The name that a string's text stands for. Few names have an escape. */
function nameIn(text: string): string {
  return text.includes("\\") ? JSON.parse(text) : text.slice(1, -1);
}

/** Whether a string in the text has half of a surrogate pair, which only `\u` can write, and UTF-8 can't. */
export function hasLoneSurrogate(text: string): boolean {
  if (!/\\u[dD][89a-fA-F]/.test(text)) return false;
  for (let at = text.indexOf('"'); at !== -1; ) {
    const end = quotedEnd(text, at);
    if (!(JSON.parse(text.slice(at, end)) as string).isWellFormed()) return true;
    at = text.indexOf('"', end);
  }
  return false;
}

/** The value that begins at `start`. */
export function valueAt(text: string, start: number): Extent {
  const first = text.charCodeAt(start);
  if (first === quote) return { start, end: quotedEnd(text, start), depth: 0 };
  if (first === openArray || first === openObject) return containerAt(text, start);
  let end = start;
  while (end < text.length && !isEndOfScalar(text.charCodeAt(end))) end += 1;
  return { start, end, depth: 0 };
}

function containerAt(text: string, start: number): Extent {
  let open = 1;
  let depth = 1;
  let at = start + 1;
  while (open > 0) {
    const sign = text.charCodeAt(at);
    if (sign === quote) {
      at = quotedEnd(text, at);
      continue;
    }
    if (sign === openArray || sign === openObject) open += 1;
    else if (sign === closeArray || sign === closeObject) open -= 1;
    depth = Math.max(depth, open);
    at += 1;
  }
  return { start, end: at, depth };
}

/** The position after the quotation mark that ends the string at `start`. */
function quotedEnd(text: string, start: number): number {
  let at = text.indexOf('"', start + 1);
  while (isEscaped(text, at)) at = text.indexOf('"', at + 1);
  return at + 1;
}

function isEscaped(text: string, at: number): boolean {
  let before = at - 1;
  while (text.charCodeAt(before) === backslash) before -= 1;
  return (at - before) % 2 === 0;
}

/** Where the next element or member begins, or the container ends. */
function next(text: string, end: number): number {
  const at = skipBlanks(text, end);
  return text.charCodeAt(at) === comma ? skipBlanks(text, at + 1) : at;
}

function skipBlanks(text: string, start: number): number {
  let at = start;
  while (isBlank(text.charCodeAt(at))) at += 1;
  return at;
}

function isEndOfScalar(sign: number): boolean {
  return isBlank(sign) || sign === comma || sign === closeArray || sign === closeObject || sign === colon;
}

/** The headers of a record in JSON: texts by name. */
export type HeadersInput = Readonly<Record<string, string>>;

export function isHeaders(value: unknown): value is HeadersInput {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return false;
  const pairs = Object.entries(value);
  return (
    pairs.length <= HEADERS_MAX &&
    pairs.every(([name, text]) => name.isWellFormed() && typeof text === "string" && text.isWellFormed())
  );
}
