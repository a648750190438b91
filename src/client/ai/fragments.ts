/**
 * Stores any JSON value in a log. A record takes only 1 MiB, well-formed Unicode and 128 levels. So any other
 * value is stored as its JSON text, in fragments with a header such as `fragment: 2/3`.
 */
import type { LogRecord, RecordInput } from "../codec.ts";

/** UTF-16 code units. Each takes at most three bytes in a record. */
const FRAGMENT_LENGTH = 300_000;
/** A value has no more levels than opening brackets. */
const BRACKETS_MAX = 100;

/**
 * The records for one value. Append them with nothing between them. Throws a `TypeError` if the value is not
 * JSON.
 */
export function toFragments(value: unknown): RecordInput[] {
  const text = JSON.stringify(value);
  // `JSON.stringify` escapes a surrogate only if it is alone.
  if (text.length <= FRAGMENT_LENGTH && !text.includes("\\ud") && text.split(/[[{]/).length <= BRACKETS_MAX)
    return [{ json: value }];
  // With all surrogates escaped, no cut can divide a pair.
  const escaped = text.replace(/[\ud800-\udfff]/g, (half) => `\\u${half.charCodeAt(0).toString(16)}`);
  const length = Math.ceil(escaped.length / FRAGMENT_LENGTH);
  return Array.from({ length }, (_, i) => ({
    json: escaped.slice(i * FRAGMENT_LENGTH, (i + 1) * FRAGMENT_LENGTH),
    headers: { fragment: `${i + 1}/${length}` },
  }));
}

/**
 * The values in these records, each with the number of its last record. A value whose writer was interrupted
 * is left out.
 */
export async function* valuesIn(
  records: AsyncIterable<LogRecord>,
): AsyncGenerator<Pick<LogRecord, "seq" | "json">, void, undefined> {
  let fragments: unknown[] = [];
  for await (const { seq, json, headers } of records) {
    if (headers.fragment === undefined) {
      yield { seq, json };
      continue;
    }
    if (headers.fragment.startsWith("1/")) fragments = [];
    const count = fragments.push(json);
    if (headers.fragment === `${count}/${count}`)
      yield { seq, json: JSON.parse(fragments.splice(0).join("")) };
  }
}
