import { plainMessages } from "./issue-messages.ts";
import { ProblemError, truncateProblemText } from "./problem.ts";
import type * as z from "./zod.ts";

/** The parts of a request that schemas describe. */
export type RequestPart = "path" | "query" | "header";

interface Issue {
  readonly path: readonly PropertyKey[];
  readonly message: string;
}

/** The maximum number of errors in one problem. A batch could have an error in every record. */
const ISSUES_MAX = 20;

/** Caches what each schema returns for empty input, because most requests have no query. */
const parsedEmpty = new WeakMap<z.ZodType, unknown>();

/** A part of a request, parsed by its schema. Throws the problem `invalid-request`. */
export function parseRequestPart<T extends z.ZodType>(
  schema: T,
  part: RequestPart,
  value: Readonly<Record<string, unknown>>,
): z.output<T> {
  const kept = isEmpty(value) ? parsedEmpty.get(schema) : undefined;
  if (kept !== undefined) return kept as z.output<T>;
  const parsed = schema.safeParse(value, plainMessages);
  if (!parsed.success) throw invalidRequest(part, parsed.error.issues);
  if (isEmpty(value)) parsedEmpty.set(schema, Object.freeze(parsed.data));
  return parsed.data;
}

function isEmpty(value: object): boolean {
  for (const _ in value) return false;
  return true;
}

/** The problem for one parameter of the query, or one header. */
export function invalidParameter(part: RequestPart, name: string, message: string): ProblemError {
  return invalidRequest(part, [{ path: [name], message }]);
}

/**
 * The problem for a body that its schema refuses. `record` is the position of the faulty record, if there is
 * one.
 */
export function invalidBody(issues: readonly Issue[], record?: number): ProblemError {
  return invalidRequest("body", issues, record === undefined ? {} : { record });
}

/** The problem for a part of a request that its schema refuses. */
export function invalidRequest(
  part: RequestPart | "body",
  issues: readonly Issue[],
  members = {},
): ProblemError {
  const kind = part === "body" ? "invalid-body" : "invalid-request";
  const shown = issues.slice(0, ISSUES_MAX);
  const errors = shown.map(({ path, message }) => ({
    in: part,
    name: truncateProblemText(path.join(".")),
    message: truncateProblemText(message),
  }));
  const detail = errors.map(({ name, message }) =>
    name === "" ? `${part}: ${message}` : `${part} "${name}": ${message}`,
  );
  return new ProblemError(kind, `${detail.join("; ")}.`, { members: { errors, ...members } });
}
