/** Descriptions of handlers, shared by the CLI and the dashboard. */
import type { DeadLetter, ReplayCount } from "../client/handler.ts";
import type { HandlerSummary, HeldBack, SlowLog } from "../client/handler-status.ts";
import type { UnmigratedState } from "../client/states.ts";
import { count, formatList, rounded, span, visible } from "./text.ts";

/** A handler gets a warning once a record has waited this long for it. */
const LAG_AGE_MAX_MS = 60_000;

/** The first line of an error. The stack follows it. */
export const errorSummary = (error: string): string => visible(error.split("\n", 1)[0] ?? "");

/** The position of a dead letter: `7`, or a range such as `7–9` for records that no longer existed. */
export const letterRange = ({ seq, count }: DeadLetter): string =>
  count === 1 ? `${seq}` : `${seq}–${seq + count - 1}`;

/** `600 records`, `at least 600 records`. */
export const replaySize = ({ records, complete }: ReplayCount): string =>
  `${complete ? "" : "at least "}${count(records, "record")}`;

/** The line above a state. A mistyped log has the initial state, which must not pass for a stored one. */
export const stateCaption = (position: number): string =>
  position === 0
    ? "The initial state, because no record of this log has been handled:"
    : `The state before record ${position.toLocaleString("en")}:`;

const PREVIEW_LENGTH_MAX = 80;

/** The beginning of a state, for one line of a list. */
export function statePreview(state: unknown): string {
  const json = JSON.stringify(state);
  return visible(json.length > PREVIEW_LENGTH_MAX ? `${json.slice(0, PREVIEW_LENGTH_MAX)} …` : json);
}

export const unmigratedText = ({ version, error }: UnmigratedState): string =>
  `Stored at version ${version}. ${errorSummary(error)}`;

export const SKIP_WARNING =
  "Its state will never include what it skips, and there is no dead letter to retry.";

export const FORCED_TRIM_WARNING = "A handler's state will lack the records that it has not handled.";

/** Why a log is behind, and what helps. It has no final full stop. */
export const slowLogText = ({ name, lag, recordMs }: SlowLog): string =>
  `The log ${name} has ${count(lag, "record")} waiting. They are handled in order, and each takes about ` +
  `${recordMs < 1_000 ? `${rounded(recordMs)} ms` : span(recordMs)}. ` +
  "To go faster, spread them over more logs, as in docs/guides/work-queue.md";

/** The rest of a sentence that starts with the handler, without the full stop. */
export const heldBackText = ({ log, records, refusesAppends }: HeldBack): string =>
  `keeps ${count(records, "record")} of ${log} past ${records === 1 ? "its" : "their"} retention` +
  (refusesAppends ? ", so that log refuses appends" : "");

/** What is wrong with a handler. */
export interface HandlerIssue {
  readonly name: string;
  /** The rest of a sentence that starts with the handler's name, without the full stop. */
  readonly text: string;
  /** What the CLI appends to that sentence: the cause, or a command that shows it. */
  readonly advice: string;
}

const see = (what: string, name: string): string => `. See ${what}: \`timberline handlers get ${name}\`.`;

/** What makes a handler release records, if it never will by itself. */
function releaseAdvice({ name, status }: HandlerSummary): string | null {
  if (status === "paused") return `. Resume it: \`timberline handlers resume ${name}\`.`;
  return status === "removed"
    ? `. Deploy it again, or delete its data: \`timberline handlers rm ${name}\`.`
    : null;
}

/** A running handler holds retention back in every burst. That only matters once a log refuses appends. */
function retentionIssue(handler: HandlerSummary): HandlerIssue | false {
  const { name, status, heldBack } = handler;
  if (heldBack === null) return false;
  const advice = releaseAdvice(handler);
  if (advice !== null) return { name, text: `is ${status}, and ${heldBackText(heldBack)}`, advice };
  return heldBack.refusesAppends && { name, text: heldBackText(heldBack), advice: see("why", name) };
}

/** The checks of a handler, most severe first. Lag is ignored while a handler is paused. */
const checks: readonly ((handler: HandlerSummary) => HandlerIssue | false)[] = [
  ({ name, blockedBy }) =>
    blockedBy !== null && { name, text: "is blocked, and gets no records", advice: `. ${blockedBy}` },
  (handler) => handler.heldBack?.refusesAppends === true && retentionIssue(handler),
  ({ name, status }) =>
    status === "missing" && {
      name,
      text: "is missing from the code of a shard's leader",
      advice: ". Wait for the deployment to end, or declare it in the Worker that exports the objects.",
    },
  ({ name, status, stoppedLogs }) =>
    status === "stopped" && {
      name,
      text: `has stopped in ${count(stoppedLogs, "log")}`,
      advice: see("why", name),
    },
  ({ name, status, failingLogs }) =>
    status === "failing" && {
      name,
      text: `is failing in ${count(failingLogs, "log")}, and keeps trying`,
      advice: see("why", name),
    },
  ({ name, status, lagAgeMs, slowLog }) =>
    status === "active" &&
    lagAgeMs > LAG_AGE_MAX_MS && {
      name,
      text: `is ${span(lagAgeMs)} behind`,
      advice: slowLog ? `. ${slowLogText(slowLog)}.` : see("where", name),
    },
  retentionIssue,
  ({ name, deadLetters }) =>
    deadLetters > 0 && {
      name,
      text: `has ${count(deadLetters, "dead letter")} to retry or dismiss`,
      advice: `: \`timberline handlers dead-letters ${name}\`.`,
    },
];

/** Sorts handlers by their most severe warning. Healthy ones come last. */
export function worstFirst<Handler extends HandlerSummary>(handlers: readonly Handler[]): readonly Handler[] {
  const unhealthy = checks.flatMap((issueOf) => handlers.filter(issueOf));
  return [...new Set([...unhealthy, ...handlers])];
}

/** Returns one warning for each unhealthy handler, most severe first. */
export function handlerIssues(handlers: readonly HandlerSummary[]): readonly HandlerIssue[] {
  return worstFirst(handlers).flatMap((handler) =>
    checks.flatMap((issueOf) => issueOf(handler) || []).slice(0, 1),
  );
}

/** The most severe warning and its advice, as the end of a sentence. Null if all handlers are healthy. */
export function handlerIssueText(handlers: readonly HandlerSummary[]): string | null {
  const [worst, ...rest] = handlerIssues(handlers);
  if (worst === undefined) return null;
  const others = rest.map(({ name }) => name);
  const more = others.length === 0 ? "" : ` Also check ${formatList("handler", others)}.`;
  return `the handler ${worst.name} ${worst.text}${worst.advice}${more}`;
}
