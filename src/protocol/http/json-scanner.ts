// Validates JSON (RFC 8259) and finds where its values end, without building them. This lets us store a value
// exactly as it was sent: `JSON.parse` would round large numbers, for example.
//
// The input must be valid UTF-8, and a scan takes linear time. Each function named `…End` returns the
// position just after the part that it scans, or `SCAN_FAILED`.

import { HEADERS_MAX } from "../../log/limits.ts";

/**
 * The result of a failed scan. The JSON is malformed, is nested too deeply, or contains half of a surrogate
 * pair, which UTF-8 can't represent.
 */
export const SCAN_FAILED = -1;

/** How deep a JSON value may be nested. */
export const JSON_DEPTH_MAX = 128;

/** Characters of JSON, as UTF-8 bytes. */
export const QUOTE = 0x22;
export const COMMA = 0x2c;
export const COLON = 0x3a;
export const OPEN_ARRAY = 0x5b;
export const CLOSE_ARRAY = 0x5d;
export const OPEN_OBJECT = 0x7b;
export const CLOSE_OBJECT = 0x7d;
export const BACKSLASH = 0x5c;
const MINUS = 0x2d;
const PLUS = 0x2b;
const POINT = 0x2e;
const ZERO = 0x30;
const SMALL_A = 0x61;
const SMALL_E = 0x65;
const SMALL_U = 0x75;
/** The letters that may follow a backslash, besides `u`. */
const escapeLetters = Uint8Array.from('"\\/bfnrt', (letter) => letter.charCodeAt(0));

/** 1 for each byte that stands for itself in a string: all but `"`, `\` and control characters. */
const isPlain = Uint8Array.from({ length: 256 }, (_, byte) =>
  byte < 0x20 || byte === QUOTE || byte === BACKSLASH ? 0 : 1,
);

/**
 * The end of any value. `depthMax` is how deep its arrays and objects may be nested. A lenient scan accepts
 * half of a surrogate pair.
 */
export function valueEnd(bytes: Uint8Array, at: number, depthMax: number, isLenient = false): number {
  switch (bytes[at]) {
    case QUOTE:
      return stringEnd(bytes, at, isLenient);
    case OPEN_OBJECT:
      return depthMax === 0
        ? SCAN_FAILED
        : containerEnd(bytes, at, CLOSE_OBJECT, (part) => memberEnd(bytes, part, depthMax - 1, isLenient));
    case OPEN_ARRAY:
      return depthMax === 0
        ? SCAN_FAILED
        : containerEnd(bytes, at, CLOSE_ARRAY, (part) => valueEnd(bytes, part, depthMax - 1, isLenient));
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

export function stringEnd(bytes: Uint8Array, start: number, isLenient = false): number {
  let at = start + 1;
  for (;;) {
    at = plainEnd(bytes, at);
    if (bytes[at] === QUOTE) return at + 1;
    if (bytes[at] !== BACKSLASH) return SCAN_FAILED;
    at = escapeEnd(bytes, at, isLenient);
    if (at === SCAN_FAILED) return SCAN_FAILED;
  }
}

/** The end of a run of bytes that need no escape in a string, or `end` if that comes first. */
function plainEnd(bytes: Uint8Array, start: number, end = bytes.length): number {
  let at = start;
  while (at < end && isPlain[bytes[at] ?? 0] === 1) at += 1;
  return at;
}

/** Like `plainEnd`, but faster for a long run: it tests four bytes at a time. `view` is a view on `bytes`. */
export function longPlainEnd(bytes: Uint8Array, view: DataView, start: number, end = bytes.length): number {
  let at = start;
  for (; at + 4 <= end; at += 4) {
    const word = view.getInt32(at, true);
    // Subtracting sets the highest bit of a byte that was too small. XOR turns a quote, or a backslash, into
    // zero.
    const small =
      (word - 0x2020_2020) | ((word ^ 0x2222_2222) - 0x0101_0101) | ((word ^ 0x5c5c_5c5c) - 0x0101_0101);
    if ((small & ~word & 0x8080_8080) !== 0) break;
  }
  return plainEnd(bytes, at, end);
}

/**
 * The end of an escape, or of the two escapes of a surrogate pair. This allocates nothing, because a text may
 * be full of escapes.
 */
function escapeEnd(bytes: Uint8Array, at: number, isLenient: boolean): number {
  if (escapeLetters.includes(bytes[at + 1] ?? 0)) return at + 2;
  const unit = codeUnitAt(bytes, at);
  if (unit === SCAN_FAILED) return SCAN_FAILED;
  if (isLenient || unit < 0xd800 || unit > 0xdfff) return at + 6;
  const second = codeUnitAt(bytes, at + 6);
  return unit < 0xdc00 && second >= 0xdc00 && second <= 0xdfff ? at + 12 : SCAN_FAILED;
}

/** The number in the escape `\uXXXX` at `at`, or `SCAN_FAILED`. */
function codeUnitAt(bytes: Uint8Array, at: number): number {
  if (bytes[at] !== BACKSLASH || bytes[at + 1] !== SMALL_U) return SCAN_FAILED;
  let unit = 0;
  for (let i = 2; i < 6; i += 1) {
    const byte = bytes[at + i] ?? 0;
    if (!isHexDigit(byte)) return SCAN_FAILED;
    unit = 16 * unit + (isDigit(byte) ? byte - ZERO : (byte | 0x20) - SMALL_A + 10);
  }
  return unit;
}

/**
 * The end of the array or object at `start`, whose last character is `close`. `partEnd` gives the end of an
 * element or a member.
 */
export function containerEnd(
  bytes: Uint8Array,
  start: number,
  close: number,
  partEnd: (at: number) => number,
): number {
  let at = whitespaceEnd(bytes, start + 1);
  if (bytes[at] === close) return at + 1;
  for (;;) {
    at = partEnd(at);
    if (at === SCAN_FAILED) return SCAN_FAILED;
    at = whitespaceEnd(bytes, at);
    if (bytes[at] === close) return at + 1;
    if (bytes[at] !== COMMA) return SCAN_FAILED;
    at = whitespaceEnd(bytes, at + 1);
  }
}

function memberEnd(bytes: Uint8Array, at: number, depthMax: number, isLenient: boolean): number {
  const value = memberValueStart(bytes, at, isLenient);
  return value === SCAN_FAILED ? SCAN_FAILED : valueEnd(bytes, value, depthMax, isLenient);
}

/** The start of a member's value. The member's name is at `at`. */
export function memberValueStart(bytes: Uint8Array, at: number, isLenient = false): number {
  const nameEnd = bytes[at] === QUOTE ? stringEnd(bytes, at, isLenient) : SCAN_FAILED;
  if (nameEnd === SCAN_FAILED) return SCAN_FAILED;
  const middle = whitespaceEnd(bytes, nameEnd);
  return bytes[middle] === COLON ? whitespaceEnd(bytes, middle + 1) : SCAN_FAILED;
}

function literalEnd(bytes: Uint8Array, at: number, literal: string): number {
  for (let i = 1; i < literal.length; i += 1) if (bytes[at + i] !== literal.charCodeAt(i)) return SCAN_FAILED;
  return at + literal.length;
}

function numberEnd(bytes: Uint8Array, start: number): number {
  const whole = bytes[start] === MINUS ? start + 1 : start;
  let at = bytes[whole] === ZERO ? whole + 1 : digitsEnd(bytes, whole);
  if (at !== SCAN_FAILED && bytes[at] === POINT) at = digitsEnd(bytes, at + 1);
  // Bit 0x20 turns an ASCII letter into lower case, so this matches both `e` and `E`.
  if (at === SCAN_FAILED || ((bytes[at] ?? 0) | 0x20) !== SMALL_E) return at;
  const sign = bytes[at + 1];
  return digitsEnd(bytes, sign === PLUS || sign === MINUS ? at + 2 : at + 1);
}

/** The end of one or more digits. */
function digitsEnd(bytes: Uint8Array, start: number): number {
  let at = start;
  while (isDigit(bytes[at] ?? 0)) at += 1;
  return at === start ? SCAN_FAILED : at;
}

const isDigit = (byte: number): boolean => byte >= 0x30 && byte <= 0x39;
const isHexDigit = (byte: number): boolean =>
  isDigit(byte) || ((byte | 0x20) >= SMALL_A && (byte | 0x20) <= 0x66);

/** The end of white space, which may be empty. */
export function whitespaceEnd(bytes: Uint8Array, start: number): number {
  let at = start;
  while (isBlank(bytes[at])) at += 1;
  return at;
}

/** RFC 8259 §2: space, tab, line feed, carriage return. */
const isBlank = (byte: number | undefined): boolean =>
  byte === 0x20 || byte === 0x09 || byte === 0x0a || byte === 0x0d;

/** Why the scanner refuses JSON that `JSON.parse` accepts, worded to follow a subject such as "Record 3". */
export const UNSCANNABLE = `has malformed Unicode in a string, or is nested deeper than ${JSON_DEPTH_MAX}`;

export interface ScannedObject {
  /** Where the value of each member begins, by name. */
  readonly starts: ReadonlyMap<string, number>;
  readonly end: number;
  /** The value of a member, as it was sent. Null if there is no such member. */
  member(name: string): Uint8Array | null;
}

/**
 * Scans the record at `start` in valid JSON. If the record can't be stored, returns the reason, worded like
 * `UNSCANNABLE`. No name may occur twice in the record or in its headers, because `JSON.parse` would drop its
 * first value.
 */
export function scanRecord(bytes: Uint8Array, start = whitespaceEnd(bytes, 0)): ScannedObject | string {
  const record = scanObject(bytes, start);
  const headersAt = typeof record === "string" ? undefined : record.starts.get("headers");
  const headers = headersAt === undefined ? null : scanObject(bytes, headersAt);
  return typeof headers === "string" ? headers : record;
}

/** Finds the members of the value at `start`. A value that is not an object has none. */
function scanObject(bytes: Uint8Array, start: number): ScannedObject | string {
  const starts = new Map<string, number>();
  let fault = UNSCANNABLE;
  const note = (name: string, at: number): number => {
    if (!starts.has(name)) {
      starts.set(name, at);
      return valueEnd(bytes, at, JSON_DEPTH_MAX);
    }
    fault = `has ${JSON.stringify(name)} twice`;
    return SCAN_FAILED;
  };
  const end =
    bytes[start] === OPEN_OBJECT ? membersEnd(bytes, start, note) : valueEnd(bytes, start, JSON_DEPTH_MAX);
  const member = (name: string): Uint8Array | null => {
    const at = starts.get(name);
    return at === undefined ? null : bytes.subarray(at, valueEnd(bytes, at, JSON_DEPTH_MAX));
  };
  return end === SCAN_FAILED ? fault : { starts, end, member };
}

/**
 * The end of the object at `start`. `take` gets each member's name and the start of its value, and returns
 * the value's end.
 */
export function membersEnd(
  bytes: Uint8Array,
  start: number,
  take: (name: string, at: number) => number,
): number {
  return containerEnd(bytes, start, CLOSE_OBJECT, (at) => {
    const value = memberValueStart(bytes, at);
    return value === SCAN_FAILED
      ? SCAN_FAILED
      : take(JSON.parse(decodeTextRange(bytes, at, stringEnd(bytes, at))), value);
  });
}

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export const decodeTextRange = (bytes: Uint8Array, start: number, end: number): string =>
  decoder.decode(bytes.subarray(start, end));

/** The headers of a record, as a client sends them in JSON. */
export type HeadersInput = Readonly<Record<string, string>>;

export function isHeaders(value: unknown): value is HeadersInput {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return false;
  const pairs = Object.entries(value);
  return (
    pairs.length <= HEADERS_MAX &&
    pairs.every(([name, text]) => name.isWellFormed() && typeof text === "string" && text.isWellFormed())
  );
}
