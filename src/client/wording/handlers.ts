/** How the command line and the dashboard speak of handlers. */
import type { DeadLetter, ReplayCount } from "../handler.ts";
import type { HandlerSummary } from "../handler-state.ts";
import { count, formatList, span, visible } from "./text.ts";

/** A record that has waited longer than this gets a warning, ms. */
const LAG_AGE_MAX_MS = 60_000;

/** The first line of an error. The stack follows it. */
export const errorSummary = (error: string): string => visible(error.split("\n", 1)[0] ?? "");

/** `7`, or `7–9` for records that were gone. */
export const letterRange = ({ seq, count }: DeadLetter): string =>
  count === 1 ? `${seq}` : `${seq}–${seq + count - 1}`;

/** `600 records`, `at least 600 records`. */
export const replaySize = ({ records, complete }: ReplayCount): string =>
  `${complete ? "" : "at least "}${count(records, "record")}`;

/** What is wrong with a handler. */
export interface HandlerTrouble {
  readonly name: string;
  /** What follows the name in a sentence, without the full stop. */
  readonly text: string;
  /** The end of that sentence on the command line, with the command that shows more. */
  readonly advice: string;
}

const see = (what: string, name: string): string => `. See ${what}: \`timberline handlers get ${name}\`.`;

/** What can be wrong with a handler, the worst first. A paused handler is expected to fall behind. */
const troubles: readonly ((handler: HandlerSummary) => HandlerTrouble | false)[] = [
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
  ({ name, status, lagAgeMs }) =>
    status === "active" &&
    lagAgeMs > LAG_AGE_MAX_MS && { name, text: `is ${span(lagAgeMs)} behind`, advice: see("where", name) },
  ({ name, deadLetters }) =>
    deadLetters > 0 && {
      name,
      text: `has ${count(deadLetters, "dead letter")} to retry or dismiss`,
      advice: `: \`timberline handlers dead-letters ${name}\`.`,
    },
];

/** The handlers with the worst trouble first, and those without any last. */
export function worstFirst<Handler extends HandlerSummary>(handlers: readonly Handler[]): readonly Handler[] {
  const troubled = troubles.flatMap((troubleOf) => handlers.filter(troubleOf));
  return [...new Set([...troubled, ...handlers])];
}

/** The worst trouble of each handler that has any, the worst first. */
export function handlerTroubles(handlers: readonly HandlerSummary[]): readonly HandlerTrouble[] {
  return worstFirst(handlers).flatMap((handler) =>
    troubles.flatMap((troubleOf) => troubleOf(handler) || []).slice(0, 1),
  );
}

/** The worst trouble of any handler and what to do, as the rest of a sentence; null: there is none. */
export function handlerTroubleText(handlers: readonly HandlerSummary[]): string | null {
  const [worst, ...rest] = handlerTroubles(handlers);
  if (worst === undefined) return null;
  const others = rest.map(({ name }) => name);
  const more = others.length === 0 ? "" : ` There is other trouble in ${formatList("handler", others)}.`;
  return `the handler ${worst.name} ${worst.text}${worst.advice}${more}`;
}
