import { LOG_NAME_LENGTH_MAX } from "../../log/limits.ts";

/** The pattern of one part of a name, between slashes. */
export const NAME_PART = "[A-Za-z0-9][A-Za-z0-9._~:-]*";
export const logNamePattern = new RegExp(`^${NAME_PART}(/${NAME_PART})*$`);

/** Whether a value can be the name of a log. It is faster than the schema `logName`. */
export function isLogName(value: unknown): boolean {
  return typeof value === "string" && value.length <= LOG_NAME_LENGTH_MAX && logNamePattern.test(value);
}
