import { LOG_NAME_LENGTH_MAX } from "../../log/limits.ts";

/**
 * One part of a name, between slashes. A URL can't hold the parts `.` and `..`, and Durable Streams reserves
 * `__ds`. A leading `:` marks a parameter of a family.
 */
const PART = String.raw`(?!(?:\.\.?|__ds)(?:/|$))[\w.@|+=-][\w.@|+=~:-]*`;

/** Only our own logs begin with `_`. `client/id-spelling.ts` has the same rule. */
export const logNamePattern = new RegExp(`^(?!_)${PART}(?:/${PART})*$`);

/** Whether a value can be the name of a log. It is faster than the schema `logName`. */
export function isLogName(value: unknown): boolean {
  return typeof value === "string" && value.length <= LOG_NAME_LENGTH_MAX && logNamePattern.test(value);
}
