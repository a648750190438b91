import { logOnce } from "../../isolate/logging.ts";
import { UnusableStorageError } from "../transport/classes.ts";
import type { ProblemOutput } from "./openapi.ts";
import { type ProblemDefinition, type ProblemName, problemTable } from "./problem-table.ts";

interface ProblemOptions {
  /** Members besides the standard ones (RFC 9457 §3.2). */
  readonly members?: Readonly<Record<string, unknown>>;
  readonly headers?: Readonly<Record<string, string>>;
  /** Replaces the usual status, for other people's clients, which decide by the status whether to retry. */
  readonly status?: number;
  readonly cause?: unknown;
}

/** The maximum length of a problem's text. It needs a limit because it may quote the client's input. */
const TEXT_LENGTH_MAX = 4_096;

/** Cuts a text that is too long for a problem. */
export function truncateProblemText(text: string): string {
  return text.length <= TEXT_LENGTH_MAX ? text : `${text.slice(0, TEXT_LENGTH_MAX)}…`;
}

/**
 * Ends a request with an RFC 9457 problem. Throw it anywhere in a route, and `app.onError` sends the
 * response.
 */
export class ProblemError extends Error {
  readonly kind: ProblemName;
  readonly options: ProblemOptions;
  constructor(kind: ProblemName, detail: string, options: ProblemOptions = {}) {
    super(truncateProblemText(detail), { cause: options.cause });
    this.name = "Problem";
    this.kind = kind;
    this.options = options;
  }
}

/** Wraps an unexpected error. Its cause goes to the Worker's log, and is never shown to the client. */
export function internalProblem(cause: unknown): ProblemError {
  if (cause instanceof UnusableStorageError) return new ProblemError("misconfigured", cause.message);
  console.error(cause);
  return new ProblemError("internal", "An internal error occurred.", { cause });
}

/** A `catch` callback that turns a problem into null. Any other error is a bug, and is rethrown. */
export function nullIfProblem(error: unknown): null {
  if (error instanceof ProblemError) return null;
  throw error;
}

/** The `type` of a problem: the path where it is documented. `prefix` comes from `basePathOf`. */
export function problemType(kind: ProblemName, prefix = ""): string {
  return `${prefix}/problems/${kind}`;
}

export function problemBody(
  { kind, message: detail, options }: ProblemError,
  prefix?: string,
): ProblemOutput {
  const { status, title }: ProblemDefinition = problemTable[kind];
  return {
    type: problemType(kind, prefix),
    title,
    status: options.status ?? status,
    detail,
    ...options.members,
  };
}

/** Builds the `application/problem+json` response. */
export function problemResponse(problem: ProblemError, prefix?: string): Response {
  const { text, ...init } = problemParts(problem, prefix);
  return new Response(text, init);
}

/** What a problem's response consists of. Each configuration error is also logged once. */
export function problemParts(
  problem: ProblemError,
  prefix?: string,
): { status: number; headers: Headers; text: string } {
  const { retryAfterS }: ProblemDefinition = problemTable[problem.kind];
  if (problem.kind === "misconfigured") logOnce(`Timberline is misconfigured. ${problem.message}`);
  const headers = new Headers(problem.options.headers);
  headers.set("Content-Type", "application/problem+json");
  headers.set("Cache-Control", "no-store");
  if (retryAfterS !== undefined && !headers.has("Retry-After"))
    headers.set("Retry-After", String(retryAfterS));
  const body = problemBody(problem, prefix);
  return { status: body.status, headers, text: JSON.stringify(body) };
}

/** The inverse of `problemResponse`, except that the headers are lost. */
export async function problemOfResponse(response: Response): Promise<ProblemError> {
  const { type, detail, title: _, status: __, ...members } = (await response.json()) as ProblemOutput;
  return new ProblemError(type.slice(type.lastIndexOf("/") + 1) as ProblemName, detail, { members });
}
