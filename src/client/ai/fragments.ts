// Stores arbitrary JSON values in a log. A record is limited to 1 MiB, well-formed Unicode and 128 levels of
// nesting, but the output of a model or a tool is not. A value that may break these limits is stored as its
// JSON text, split over records with a header such as `fragment: 2/3`.

import type { LogRecord, RecordInput } from "../codec.ts";

/** The length of a fragment in UTF-16 code units, each of which needs at most three bytes in a record. */
const FRAGMENT_LENGTH = 300_000;
/** A cheap bound on nesting: a value can't be deeper than its number of opening brackets. */
const BRACKETS_MAX = 100;

/**
 * Returns the records for one value, which must be appended consecutively. Throws a `TypeError` if the value
 * is not JSON.
 */
export function toFragments(value: unknown): RecordInput[] {
  const text = JSON.stringify(value);
  // `JSON.stringify` escapes only lone surrogates, so a text without `\ud` is well-formed.
  const fitsOneRecord =
    text.length <= FRAGMENT_LENGTH && !text.includes("\\ud") && text.split(/[[{]/).length <= BRACKETS_MAX;
  // As `json`, a tool's `NaN` would be refused and end the answer. Viewers get `null` for it from any server.
  if (fitsOneRecord) return [{ jsonText: text }];
  // Escape every surrogate, so that a fragment boundary can't split a pair.
  const escaped = text.replace(/[\ud800-\udfff]/g, (half) => `\\u${half.charCodeAt(0).toString(16)}`);
  const length = Math.ceil(escaped.length / FRAGMENT_LENGTH);
  return Array.from({ length }, (_, i) => ({
    json: escaped.slice(i * FRAGMENT_LENGTH, (i + 1) * FRAGMENT_LENGTH),
    headers: { fragment: `${i + 1}/${length}` },
  }));
}

/**
 * Reassembles the values, each with the sequence number of its last record. A value is skipped if its writer
 * was interrupted before the last fragment.
 */
export async function* joinFragments(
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
