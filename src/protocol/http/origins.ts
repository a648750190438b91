import type { Vars } from "../platform/vars.ts";
import { ProblemError } from "./problem.ts";

/** Web origins (RFC 6454) whose pages may use the API: all of them, or these. */
export type Origins = "*" | ReadonlySet<string>;

/** The variable `TIMBERLINE_CORS_ORIGINS`, or null if it is not set. Throws the problem `misconfigured`. */
export function allowedOrigins({ TIMBERLINE_CORS_ORIGINS: text = "" }: Vars): Origins | null {
  const list = String(text).trim();
  if (list === "") return null;
  return list === "*" ? list : new Set(list.split(",").map(checked));
}

export function includesOrigin(origins: Origins | null, origin: string): boolean {
  return origins === "*" || origins?.has(origin) === true;
}

/** Whether a text is an origin as a browser sends it. A page from a file has no origin. */
export function isOrigin(text: string): boolean {
  return originIn(text) === text;
}

/** An entry must be spelled as a browser sends it, because origins are compared byte by byte. */
function checked(entry: string): string {
  const text = entry.trim();
  if (isOrigin(text)) return text;
  const origin = originIn(text);
  const how = origin === null ? "Write a list like https://app.example, or * alone." : `Write ${origin}.`;
  throw new ProblemError(
    "misconfigured",
    `TIMBERLINE_CORS_ORIGINS has "${text}", which is not an origin. ${how}`,
  );
}

/** The origin of a URL, as a browser would send it, or null. Native apps have schemes of their own. */
function originIn(text: string): string | null {
  const url = URL.parse(text);
  if (url === null || url.host === "" || url.host.includes("*")) return null;
  return `${url.protocol}//${url.host}`;
}

/** Names (RFC 6761 §6.3) and addresses of the machine itself. */
const loopbackHost = /^(?:(?:[^.]+\.)*localhost|127(?:\.\d+){3}|\[::1\])$/;

/** How most URLs of a local cluster begin. They need not be parsed. */
const usualLoopback = /^http:\/\/(?:127\.0\.0\.1|localhost):\d+\//;

/** Whether a URL, or an origin, belongs to the machine itself. */
export function isLoopback(text: string): boolean {
  if (usualLoopback.test(text)) return true;
  const url = URL.parse(text);
  return url !== null && loopbackHost.test(url.hostname);
}
