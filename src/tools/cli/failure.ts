/**
 * Turns errors into messages and exit codes. The codes let a script tell a write that was refused from one
 * that may have happened.
 */
import { CommanderError } from "commander";
import { isProblem, OutcomeUnknownError, type Problem, TimberlineError } from "../../client/errors.ts";
import { sanitizeText } from "../../wording/text.ts";

/** How a command ended, for scripts. docs/reference/cli.md lists them. */
export const exitCodes = {
  done: 0,
  failed: 1,
  wrongUsage: 2,
  /** A condition of the command did not hold, so nothing happened. */
  refused: 3,
  /** A write may have happened, or may still happen. */
  unknown: 4,
  /** 128 plus the number of SIGINT, as in shells. */
  interrupted: 130,
} as const;

/** An expected failure of a command. Its message says what went wrong and what to do. */
export class CliError extends Error {
  override readonly name = "Failure";
  readonly exitCode: number;

  constructor(message: string, exitCode: number = exitCodes.failed) {
    super(message);
    this.exitCode = exitCode;
  }
}

export const HELP_ADVICE = "Add --help for usage.";

/** The error for an invalid combination of options. */
export const usageError = (message: string) =>
  new CliError(`${message}\n${HELP_ADVICE}`, exitCodes.wrongUsage);

/** Advice for the problems whose own text is written for programs. */
const advice: Partial<Readonly<Record<Problem["kind"], string>>> = {
  unreachable: "Check the address, or start a cluster on this machine with `timberline dev`.",
  unauthorized: "Set TIMBERLINE_TOKEN, or save a token with `timberline context add`.",
  "log-not-found": "`timberline logs ls` lists the logs, and `timberline logs create` creates an empty one.",
  "unexpected-answer": "Check the address, and its path if it has one.",
  "log-gone": "Its name is free again once they are deleted too. Until then, choose another name.",
  "content-type-mismatch":
    "A log of application/json only accepts JSON values: append them with --format json.",
  "log-exists": "Choose another name.",
  "shape-mismatch": "`--force` does that.",
  "unhandled-records": "`timberline logs trim --force` does that.",
  "cluster-incomplete": "Run the same command again.",
  "outcome-unknown":
    "Check the result before you retry. `timberline status` shows whether the cluster is healthy.",
  "no-leader": "`timberline status` shows why.",
  unavailable: "`timberline status` shows whether a node is down.",
};

/** The problems that mean a precondition failed. */
const refusals: readonly Problem["kind"][] = [
  "sequence-mismatch",
  "fenced",
  "log-closed",
  "log-exists",
  "version-mismatch",
  "lease-held",
  "stale-configuration",
  "state-changed",
  "shape-mismatch",
  "unhandled-records",
];

/** How a problem's text begins if the API refuses a name in a path. */
const wrongName = /^path "(\w+)": /;

/** An error in one or two sentences. */
export function explainError(error: unknown): string {
  if (!(error instanceof TimberlineError)) return describeError(error);
  const detail = sanitizeText(error.problem.detail).replace(wrongName, "The name of the $1 ");
  const last = error.cause instanceof TimberlineError ? sanitizeText(error.cause.problem.detail) : "";
  const extra = last.replace(detail, "").trim();
  const cause = detail.includes(extra) ? "" : ` The last answer: ${extra}`;
  return [`${detail}${cause}`, adviceFor(error)].filter((part) => part !== undefined).join(" ");
}

function adviceFor(error: TimberlineError): string | undefined {
  if (isProblem(error.cause, "call-pending")) return "Pass the id with --id.";
  const isDeleted = isProblem(error, "log-not-found") && error.problem.deleted === true;
  return isDeleted ? "`timberline logs create NAME` creates a new one." : advice[error.problem.kind];
}

export function exitCodeOf(error: unknown): number {
  // Commander has its own codes, and ends with 0 after `--help`.
  if (error instanceof CommanderError) return error.exitCode === 0 ? exitCodes.done : exitCodes.wrongUsage;
  if (error instanceof CliError) return error.exitCode;
  if (error instanceof OutcomeUnknownError) return exitCodes.unknown;
  const isRefused = error instanceof TimberlineError && refusals.includes(error.problem.kind);
  return isRefused ? exitCodes.refused : exitCodes.failed;
}

/** Joins the messages of an error and its causes. On its own, a `fetch` error only says "fetch failed". */
export function describeError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause instanceof Error ? `${error.message}: ${describeError(error.cause)}` : error.message;
}
