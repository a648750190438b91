// Our wording for what a schema refuses. Each message follows the name of a field.

import type * as z from "./zod.ts";

/**
 * The options for `safeParse`. A schema's own message takes precedence. Zod's global setting won't do,
 * because the application shares it.
 */
export const plainMessages = { error: messageOf };

const typeNames: Readonly<Record<string, string>> = {
  int: "a whole number",
  boolean: "true or false",
  array: "an array",
  tuple: "an array",
  object: "an object",
  record: "an object",
};

const quoted = (values: readonly unknown[], separator: string): string =>
  values.map((value) => JSON.stringify(value)).join(separator);

function messageOf(issue: z.core.$ZodRawIssue): string {
  switch (issue.code) {
    case "invalid_type":
      if (issue.input === undefined) return "is required";
      return `must be ${typeNames[issue.expected] ?? `a ${issue.expected}`}`;
    case "too_small":
      return bound(issue.origin, issue.inclusive === false ? "more than" : "at least", issue.minimum);
    case "too_big":
      return bound(issue.origin, issue.inclusive === false ? "less than" : "at most", issue.maximum);
    case "invalid_value":
      return `must be ${quoted(issue.values, " or ")}`;
    case "unrecognized_keys":
      return `does not accept ${quoted(issue.keys, ", ")}`;
    case "invalid_format":
      return `must have the format ${issue.pattern ?? issue.format}`;
    case "invalid_union":
      return Array.isArray(issue.options)
        ? `must be ${quoted(issue.options, " or ")}`
        : "has none of the allowed forms";
    default:
      return "is not valid";
  }
}

function bound(origin: string, relation: string, limit: number | bigint): string {
  if (origin !== "string" && origin !== "array") return `must be ${relation} ${limit}`;
  const unit = origin === "string" ? "character" : "item";
  return `must have ${relation} ${limit} ${unit}${limit === 1 ? "" : "s"}`;
}
