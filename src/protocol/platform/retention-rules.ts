import type { RetentionRule } from "../../log/settings.ts";
import { isLogName } from "../http/log-name.ts";
import { ProblemError } from "../http/problem.ts";

const isObject = (value: unknown): value is object =>
  typeof value === "object" && value !== null && !Array.isArray(value);

const isLimit = (value: unknown): boolean =>
  value === null || (Number.isSafeInteger(value) && Number(value) > 0);

/** Reads `TIMBERLINE_RETENTION`, and returns the longest prefix first. Throws the problem `misconfigured`. */
export function parseRetentionRules(text: string): readonly RetentionRule[] {
  const rules = Object.entries(parseObject(text)).map(([prefix, given]): RetentionRule => {
    if (!isLogName(prefix) && !isLogName(`${prefix}x`))
      throw invalid(`no log's name begins with "${prefix}"`);
    const { age_ms: ageMs = null, bytes = null, records = null, ...others } = Object(given);
    const isValid =
      isObject(given) && Object.keys(others).length === 0 && [ageMs, bytes, records].every(isLimit);
    if (!isValid)
      throw invalid(`"${prefix}" can only have the positive whole numbers age_ms, bytes and records`);
    return { prefix, retention: { ageMs, bytes, records } };
  });
  return rules.sort((a, b) => b.prefix.length - a.prefix.length);
}

function parseObject(text: string): object {
  try {
    const parsed: unknown = JSON.parse(text || "{}");
    if (isObject(parsed)) return parsed;
  } catch {
    // Reported below.
  }
  throw invalid(`it must be a string of JSON, such as '{"metrics/":{"records":1000}}'`);
}

const invalid = (why: string): ProblemError =>
  new ProblemError("misconfigured", `TIMBERLINE_RETENTION is invalid: ${why}.`);
