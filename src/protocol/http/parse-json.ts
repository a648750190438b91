import { BATCH_BYTES_MAX } from "../../log/limits.ts";
import { BACKSLASH, COLON, COMMA, OPEN_ARRAY, OPEN_OBJECT, QUOTE } from "./json-scanner.ts";
import { ProblemError } from "./problem.ts";

const strictUtf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** This decoder drops a byte-order mark, as a reader of JSON may (RFC 8259 §8.1). */
const jsonUtf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: false });

/** The text of a body of JSON. Throws the problem `invalid-body` if it is not UTF-8. */
export function decodeText(bytes: Uint8Array): string {
  try {
    return jsonUtf8.decode(bytes);
  } catch (cause) {
    throw new ProblemError("invalid-body", "The body is not valid UTF-8.", { cause });
  }
}

/** Whether the bytes are well-formed UTF-8. */
export function isUtf8(bytes: Uint8Array): boolean {
  try {
    strictUtf8.decode(bytes);
    return true;
  } catch {
    return false;
  }
}

/**
 * The maximum number of `[`, `{`, `:` and `,` outside the strings of a JSON text. Each one adds a value or a
 * name, which can take a hundred times more memory than its text. Without this limit, a few megabytes of
 * `[{},{},…]` could exhaust the isolate's memory. A valid batch stays below it.
 */
const DELIMITERS_MAX = BATCH_BYTES_MAX;

/**
 * Parses a body, or a part of it. Error messages refer to the text as `called`. Throws the problem
 * `invalid-body` if the JSON is malformed or has too many values.
 */
export function parseJson(
  text: string,
  called = "The body",
  members: Readonly<Record<string, number>> = {},
): unknown {
  if (text.length > DELIMITERS_MAX && countDelimiters(text) > DELIMITERS_MAX)
    throw new ProblemError("invalid-body", `${called} has too many values.`, { members });
  try {
    return JSON.parse(text);
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new ProblemError("invalid-body", `${called} is not valid JSON: ${reason}`, { members, cause });
  }
}

/** Estimates how many values and names a JSON text has. */
export function countDelimiters(text: string): number {
  let delimiters = 0;
  let isString = false;
  for (let at = 0; at < text.length; at += 1) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) isString = !isString;
    else if (isString && code === BACKSLASH) at += 1;
    else if (!isString && (code === COMMA || code === COLON || code === OPEN_ARRAY || code === OPEN_OBJECT))
      delimiters += 1;
  }
  return delimiters;
}
