/**
 * JSON as it was written. `JSON.parse` rounds a number such as 674342688083283970, so a record also has the
 * text of its value, and is passed on by that text.
 */

/** Gives a record its `jsonText`. The field is not enumerable, so it shows in no log line and no comparison. */
export function withJsonText<R extends object>(record: R, text: () => string): R {
  return Object.defineProperty(record, "jsonText", { get: text });
}

/**
 * The text to store for a record; undefined if it is not JSON. A record that was read keeps its text, unless
 * its value was changed since. Suppose that a handler deletes a password from the value and emits the record:
 * the old text must not bring it back.
 */
export function jsonTextOf(record: {
  readonly json?: unknown;
  readonly jsonText?: string | undefined;
}): string | undefined {
  const { json, jsonText } = record;
  if (json === undefined) return jsonText;
  return jsonText !== undefined && isEqual(JSON.parse(jsonText), json) ? jsonText : JSON.stringify(json);
}

/** The order of fields does not count, because a schema may change it. */
function isEqual(parsed: unknown, value: unknown): boolean {
  if (typeof parsed !== "object" || parsed === null || typeof value !== "object" || value === null)
    return parsed === value;
  const fields = Object.entries(parsed);
  return (
    Object.getPrototypeOf(parsed) === Object.getPrototypeOf(value) &&
    fields.length === Object.keys(value).length &&
    fields.every(([name, field]) => isEqual(field, Reflect.get(value, name)))
  );
}
