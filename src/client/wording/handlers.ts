/** How the command line and the dashboard speak of handlers. */
import type { DeadLetter, ReplayCount } from "../handler.ts";
import type { HandlerSummary } from "../handler-state.ts";
import { count, listOf, span, visible } from "./text.ts";

/** A record that has waited longer than this gets a warning, ms. */
const lagAgeMaxMs = 60_000;

/** The first line of an error. The stack follows it. */
export const errorSummary = (error: string): string => visible(error.split("\n", 1)[0] ?? "");

/** `7`, or `7–9` for records that were gone. */
export const letterRange = ({ seq, count }: DeadLetter): string =>
  count === 1 ? `${seq}` : `${seq}–${seq + count - 1}`;

/** `600 records`, `at least 600 records`. */
export const replaySize = ({ records, complete }: ReplayCount): string =>
  `${complete ? "" : "at least "}${count(records, "record")}`;

/** What can be wrong with a handler, the worst first. A paused handler is expected to fall behind. */
const troubles: readonly ((handler: HandlerSummary) => string | false)[] = [
  ({ name, status, stoppedLogs }) =>
    status === "stopped" &&
    `has stopped in ${count(stoppedLogs, "log")}. See why: \`timberline handlers get ${name}\`.`,
  ({ name, status, failingLogs }) =>
    status === "failing" &&
    `is failing in ${count(failingLogs, "log")}, and keeps trying. See why: \`timberline handlers get ${name}\`.`,
  ({ name, status, lagAgeMs }) =>
    status === "active" &&
    lagAgeMs > lagAgeMaxMs &&
    `is ${span(lagAgeMs)} behind. See where: \`timberline handlers get ${name}\`.`,
  ({ name, deadLetters }) =>
    deadLetters > 0 &&
    `has ${count(deadLetters, "dead letter")} to retry or dismiss: \`timberline handlers dead-letters ${name}\`.`,
];

/** The worst trouble of any handler and what to do, as the rest of a sentence; null: there is none. */
export function handlerTroubleText(handlers: readonly HandlerSummary[]): string | null {
  const found = troubles.flatMap((troubleOf) =>
    handlers.map((handler) => ({ name: handler.name, text: troubleOf(handler) })).filter(({ text }) => text),
  );
  const [worst] = found;
  if (worst === undefined) return null;
  const others = [...new Set(found.map(({ name }) => name))].slice(1);
  const more = others.length === 0 ? "" : ` There is other trouble in ${listOf("handler", others)}.`;
  return `the handler ${worst.name} ${worst.text}${more}`;
}
