import type { StandardSchemaV1 } from "@standard-schema/spec";
import type { ProblemName } from "../protocol/http/problem-table.ts";
import type { AccountLimit, ClusterConfiguration } from "./cluster-status.ts";

/**
 * A request failed. `problem.kind` says why. In a `switch` over it, TypeScript knows the fields of each kind.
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
 * A write may have happened, or may still happen. `cause` is the last answer, or the reason why no answer
 * came. The client has already tried again as long as that was safe.
 */
export class OutcomeUnknownError extends TimberlineError {
  override readonly name = "OutcomeUnknownError";

  constructor(cause: unknown) {
    const detail = "The answer was lost: this may have happened, or may still happen.";
    super({ kind: "outcome-unknown", status: 503, detail }, cause);
  }
}

/**
 * Whether an error is one of these problems. TypeScript then knows the problem's fields.
 * @example if (isProblem(error, "sequence-mismatch")) console.log("the log goes on at", error.problem.tail);
 */
export function isProblem<Kind extends Problem["kind"]>(
  error: unknown,
  ...kinds: readonly Kind[]
): error is TimberlineError & { readonly problem: Extract<Problem, { readonly kind: Kind }> } {
  return error instanceof TimberlineError && kinds.some((kind) => kind === error.problem.kind);
}

/**
 * Whether the server itself refused. An error of a proxy, such as the login page of a hotel's network, may go
 * away.
 */
export function isRefusal(error: unknown): boolean {
  if (!(error instanceof TimberlineError) || error.problem.kind === "unexpected-answer") return false;
  const { status } = error.problem;
  // 429: too much is in flight, so a later attempt may succeed.
  return status >= 400 && status < 500 && status !== 429;
}

/** The problem in a JSON text or value; null: there is none. */
export function problemIn(body: unknown, status: number): Problem | null {
  const { type, detail, ...rest } = Object(body) as Readonly<Record<string, unknown>>;
  const kind = /^(?:.*\/)?problems\/([\w-]+)$/.exec(String(type))?.[1];
  if (kind === undefined) return null;
  return { ...camelCased<object>(rest), kind, status, detail } as Problem;
}

interface Configured {
  /** The current configuration. */
  readonly configuration: ClusterConfiguration;
}

/** The fields that a problem has in addition to `status` and `detail`. */
interface Facts {
  /** `deleted`: a log had this name before. Only answers to writes have this field. */
  "log-not-found": { readonly deleted?: true };
  "account-limit": { readonly accountLimit: AccountLimit };
  /**
   * `accountLimit`: the limit that cut the write off. An `OutcomeUnknownError` has this problem in its
   * `cause`.
   */
  "outcome-unknown": { readonly accountLimit?: AccountLimit };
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
  "version-mismatch": { readonly version: number };
  "lease-held": { readonly holder: string | null; readonly until: number | null };
  "stale-producer-epoch": { readonly epoch: number };
  "producer-sequence-gap": { readonly expectedProducerSeq: number; readonly receivedProducerSeq: number };
  "batch-trimmed": {
    readonly earliest: number;
    readonly tail: number;
    readonly closed: boolean;
    readonly producerSeq: number;
  };
  /**
   * One of `bytesMax` and `recordsMax` is the limit. `record`: the position of a record that is too large by
   * itself.
   */
  "too-large": Readonly<Partial<Record<"bytes" | "bytesMax" | "recordsMax" | "record", number>>>;
  "fork-too-deep": { readonly depthMax: number };
  "members-change-in-progress": Configured;
  "stale-configuration": Configured;
  "cluster-size": { readonly membersMax: number };
  /** `seq` is the position of the record that was read; null: the value was given to an append. */
  "invalid-value": { readonly seq: number | null; readonly issues: readonly StandardSchemaV1.Issue[] };
}

/** Problems that the client finds itself. */
export type OwnProblemName =
  /** No answer came. For a write that may have happened, the error is an `OutcomeUnknownError` instead. */
  | "unreachable"
  /** The answer does not come from the API, but for example from a proxy. */
  | "unexpected-answer"
  /** A value does not fit the log's schema. */
  | "invalid-value";

interface ProblemBase<Kind> {
  readonly kind: Kind;
  /** The HTTP status; 0 if there was no answer. */
  readonly status: number;
  readonly detail: string;
}

/**
 * Why a request failed (RFC 9457): `kind` is the last part of the problem's `type`. `GET /problems/KIND` of
 * any cluster explains it. The union is closed: these are all problems of this version of the server, and of
 * the client.
 */
export type Problem = {
  [Kind in ProblemName | OwnProblemName]: ProblemBase<Kind> &
    (Kind extends keyof Facts ? Facts[Kind] : unknown);
}[ProblemName | OwnProblemName];

export type ProblemKind = Problem["kind"];

/**
 * A value of the API with its field names as in JavaScript: `fencing_token` is `fencingToken`. Don't use it
 * for records, whose names belong to the user.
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
