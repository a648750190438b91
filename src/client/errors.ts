// The client's errors. A failed request throws a `TimberlineError` with a typed problem. The subclass
// `OutcomeUnknownError` separates "it may have happened" from "it did not happen".

import type { StandardSchemaV1 } from "@standard-schema/spec";
import type { ProblemName } from "../protocol/http/problem-table.ts";
import type { AccountLimit, ClusterConfiguration } from "./cluster-status.ts";

/**
 * Thrown when a request fails. `problem.kind` says why, and a `switch` on it narrows `problem` to the fields
 * of that kind.
 * @example if (isProblem(error, "trimmed")) console.log(error.problem.status, error.problem.earliest);
 */
export class TimberlineError extends Error {
  override readonly name: string = "TimberlineError";
  /** What went wrong, and the facts about it. */
  readonly problem: Problem;

  constructor(problem: Problem, cause?: unknown) {
    super(`${problem.kind}: ${problem.detail}`, { cause });
    this.problem = problem;
  }
}

/**
 * Thrown when a write may have happened, or may still happen. The client has already retried for as long as
 * it safely could. `cause` is the last error.
 */
export class OutcomeUnknownError extends TimberlineError {
  override readonly name = "OutcomeUnknownError";

  constructor(cause: unknown, call?: { readonly id: string; readonly detail: string }) {
    const detail = "The answer was lost: this may have happened, or may still happen.";
    super({ kind: "outcome-unknown", status: 503, detail, ...call }, cause);
  }
}

/**
 * Checks whether an error is one of the given problems, and narrows its type accordingly.
 * @example if (isProblem(error, "sequence-mismatch")) console.log("The tail is", error.problem.tail);
 */
export function isProblem<Kind extends Problem["kind"]>(
  error: unknown,
  ...kinds: readonly Kind[]
): error is TimberlineError & { readonly problem: Extract<Problem, { readonly kind: Kind }> } {
  return error instanceof TimberlineError && kinds.some((kind) => kind === error.problem.kind);
}

/**
 * Whether Timberline itself has refused a request, so that a retry won't help. A 4xx from a proxy, such as a
 * hotel's login page, does not count, because it may go away. A framework's control flow does.
 */
export function isRefusal(error: unknown): boolean {
  if (isControlFlow(error)) return true;
  if (!(error instanceof TimberlineError) || error.problem.kind === "unexpected-answer") return false;
  const { status } = error.problem;
  // A 429 only means that the server is busy, so a later attempt may succeed.
  return status >= 400 && status < 500 && status !== 429;
}

/**
 * Whether a framework has thrown this to steer a render, and must get it back unchanged. During a build,
 * Next.js throws from `fetch` or `cookies()` to mark a page as dynamic. If we retried or wrapped that error,
 * the build would fail. Such errors have a `digest` like `DYNAMIC_SERVER_USAGE` or `NEXT_REDIRECT;…`.
 */
export function isControlFlow(error: unknown): boolean {
  return /^[A-Z]+_/.test(Object(error).digest);
}

/** Returns the problem in a parsed response body, or null if the body is not one. */
export function parseProblem(body: unknown, status: number): Problem | null {
  const { type, detail, ...rest } = Object(body) as Readonly<Record<string, unknown>>;
  const kind = /^(?:.*\/)?problems\/([\w-]+)$/.exec(String(type))?.[1];
  if (kind === undefined) return null;
  return { ...camelCased<object>(rest), kind, status, detail } as Problem;
}

interface Configured {
  /** The current configuration. */
  readonly configuration: ClusterConfiguration;
}

interface StoredCall {
  /** The call's idempotency key. */
  readonly id: string;
  /** The sequence number of its record. */
  readonly seq: number;
}

/** The fields that a problem has in addition to `status` and `detail`. */
interface Facts {
  /** `deleted` is set if a log with this name used to exist. Only writes report it. */
  "log-not-found": { readonly deleted?: true };
  "account-limit": { readonly accountLimit: AccountLimit };
  /**
   * `accountLimit` is set if that limit interrupted the write. Look for it in the `cause` of the
   * `OutcomeUnknownError`. `id` is set for a handler's call: repeat the call with it to get the outcome.
   */
  "outcome-unknown": { readonly accountLimit?: AccountLimit; readonly id?: string };
  "call-failed": StoredCall;
  "call-pending": StoredCall;
  "result-gone": StoredCall;
  "sequence-mismatch": {
    readonly expectedSeq: number;
    readonly tail: number;
    readonly fencingToken: string | null;
  };
  fenced: { readonly fencingToken: string | null; readonly tail: number };
  "log-closed": { readonly tail: number };
  "beyond-tail": { readonly tail: number };
  trimmed: { readonly earliest: number; readonly tail: number };
  "content-type-mismatch": { readonly contentType: string | null };
  "writer-sequence-regression": { readonly writerSeq: string };
  "unhandled-records": { readonly handler: string; readonly position: number };
  "handler-behind": { readonly handler: string };
  "version-mismatch": { readonly version: number };
  "lease-held": { readonly holder: string | null; readonly until: number | null };
  "stale-producer-epoch": { readonly epoch: number };
  "producer-sequence-gap": { readonly expectedProducerSeq: number; readonly receivedProducerSeq: number };
  /** Where the first batch with this `id` is, and when it was stored. `end` is exclusive. */
  "batch-mismatch": { readonly start: number; readonly end: number; readonly timestamp: number };
  "batch-trimmed": {
    readonly earliest: number;
    readonly tail: number;
    readonly closed: boolean;
    readonly producerSeq: number;
  };
  /**
   * The exceeded limit is in `bytesMax` or `recordsMax`. If a single record is too large, `record` is its
   * position in the batch.
   */
  "too-large": Readonly<Partial<Record<"bytes" | "bytesMax" | "recordsMax" | "record", number>>> & {
    /** Present if the limit is this handler's `expose.maxCallBytes`. */
    readonly handler?: string;
  };
  "fork-too-deep": { readonly depthMax: number };
  "members-change-in-progress": Configured;
  "stale-configuration": Configured;
  /** `seq` is the sequence number of the invalid record, or null if the value was being appended. */
  "invalid-value": { readonly seq: number | null; readonly issues: readonly StandardSchemaV1.Issue[] };
}

/** Problems that the client finds itself. */
export type OwnProblemName =
  /** No answer came. For a write that may have happened, the error is an `OutcomeUnknownError` instead. */
  | "unreachable"
  /** The answer does not come from the API, but for example from a proxy. */
  | "unexpected-answer"
  /** The token function threw, did not answer, or returned something else. See the error's `cause`. */
  | "no-token";

interface ProblemBase<Kind> {
  readonly kind: Kind;
  /** The HTTP status; 0 if there was no answer. */
  readonly status: number;
  readonly detail: string;
}

/**
 * Why a request failed (RFC 9457). `kind` is the last segment of the problem's `type`, and any cluster
 * explains it at `GET /problems/KIND`. The union covers every problem of this version's server and client.
 */
export type Problem = {
  [Kind in ProblemName | OwnProblemName]: ProblemBase<Kind> &
    (Kind extends keyof Facts ? Facts[Kind] : unknown);
}[ProblemName | OwnProblemName];

export type ProblemKind = Problem["kind"];

/**
 * Recursively renames the API's fields, so that `fencing_token` becomes `fencingToken`. Don't use this on
 * records, whose field names belong to the user.
 */
export const camelCased = <T>(value: unknown): T =>
  withNames(value, (name) => name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase()));

export const snakeCase = (name: string): string => name.replace(/[A-Z]/g, "_$&").toLowerCase();

/** The reverse of `camelCased`. */
export const snakeCased = <T = object>(value: unknown): T => withNames(value, snakeCase);

function withNames<T>(value: unknown, rename: (name: string) => string): T {
  if (Array.isArray(value)) return value.map((member) => withNames(member, rename)) as T;
  if (typeof value !== "object" || value === null) return value as T;
  const renamed = Object.entries(value).map(([name, member]) => [rename(name), withNames(member, rename)]);
  return Object.fromEntries(renamed) as T;
}
