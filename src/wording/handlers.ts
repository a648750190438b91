/** Descriptions of handlers, shared by the CLI and the dashboard. */

import type { StateAtPosition } from "../client/calls.ts";
import type { DeadLetter, ReplayCount, WaitingTimer } from "../client/handler.ts";
import type { HeldBack, OverdueTimer, SlowLog } from "../client/handler-status.ts";
import type { UnmigratedState } from "../client/states.ts";
import { formatCount, formatDuration, formatExactDuration, formatRounded, sanitizeText } from "./text.ts";

/** The first line of an error. The stack follows it. */
export const errorSummary = (error: string): string => sanitizeText(error.split("\n", 1)[0] ?? "");

/** The position of a dead letter: `7`, or a range such as `7–9` for records that no longer existed. */
export const letterRange = ({ seq, count }: DeadLetter): string =>
  count === 1 ? `${seq}` : `${seq}–${seq + count - 1}`;

/** `600 records`, `at least 600 records`. */
export const replaySize = ({ records, complete }: ReplayCount): string =>
  `${complete ? "" : "at least "}${formatCount(records, "record")}`;

/** The line above a state. A mistyped log has the initial state, which must not pass for a stored one. */
export function stateCaption({ position, start = 0 }: StateAtPosition): string {
  if (position === 0) return "The initial state, because no record of this log has been handled:";
  const beginning = start === 0 ? "" : `, which began at record ${start.toLocaleString("en")}`;
  return `The state before record ${position.toLocaleString("en")}${beginning}:`;
}

const PREVIEW_LENGTH_MAX = 80;

/** The beginning of a state, for one line of a list. */
export function statePreview(state: unknown): string {
  const json = JSON.stringify(state);
  return sanitizeText(json.length > PREVIEW_LENGTH_MAX ? `${json.slice(0, PREVIEW_LENGTH_MAX)} …` : json);
}

export const unmigratedText = ({ version, error }: UnmigratedState): string =>
  `Stored at version ${version}. ${errorSummary(error)}`;

/** The rest of a sentence that starts with the handler, without the full stop. */
export const STRANDED_TEXT = "has data that the deployed code can't serve";

export const SKIP_WARNING =
  "Its state will never include what it skips, and there is no dead letter to retry.";

export const FORCED_TRIM_WARNING = "A handler's state will lack the records that it has not handled.";

/** Why a log is behind, and what helps. It has no final full stop. */
export const slowLogText = ({ name, lag, recordMs }: SlowLog): string =>
  `The log ${name} has ${formatCount(lag, "record")} waiting. ` +
  "They are handled in order, and each takes about " +
  `${recordMs < 1_000 ? `${formatRounded(recordMs)} ms` : formatDuration(recordMs)}. ` +
  "To go faster, spread them over more logs, as in docs/guides/recipes.md#work-queue";

/** The rest of a sentence that starts with the handler, without the full stop. */
export const heldBackText = ({ log, records, refusesAppends }: HeldBack): string =>
  `keeps ${formatCount(records, "record")} of ${log} past ${records === 1 ? "its" : "their"} retention` +
  (refusesAppends ? ", so that log refuses appends" : "");

/** The rest of a sentence that starts with the handler, without the full stop. */
export const overdueTimerText = ({ log, lateMs }: OverdueTimer): string =>
  `has a timer of ${log} that is ${formatDuration(lateMs)} overdue`;

/** How a timer repeats, or an empty text if it does not. */
export function scheduleText({ everyMs, cron }: WaitingTimer): string {
  if (cron !== null) return `at ${cron} (UTC)`;
  return everyMs === null ? "" : `every ${formatExactDuration(everyMs)}`;
}
