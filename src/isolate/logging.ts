// Keeps an error that every request runs into from flooding the Worker's logs.

import { isolateLocal } from "./isolate-local.ts";

const MINUTE_MS = 60_000;
const LINES_PER_MINUTE_MAX = 100;

/** What this isolate has logged in the current minute. */
const loggedLately = isolateLocal(() => ({ since: 0, lines: new Set<string>() }));

/** Logs a line once a minute, because each heartbeat and each request fails in the same way. */
export function logRarely(line: string): void {
  const now = Date.now();
  const logged = loggedLately();
  if (Math.abs(now - logged.since) >= MINUTE_MS) Object.assign(logged, { since: now, lines: new Set() });
  // Cloudflare gives each internal error a unique reference, which would defeat the deduplication.
  const key = line.replace(/reference = \w+/, "");
  if (logged.lines.has(key) || logged.lines.size >= LINES_PER_MINUTE_MAX) return;
  logged.lines.add(key);
  console.warn(line);
}

const loggedOnce = isolateLocal(() => new Set<string>());

/** Logs an error once in this isolate. Requests must not influence `line`, or the set would keep growing. */
export function logOnce(line: string): void {
  if (loggedOnce().has(line)) return;
  loggedOnce().add(line);
  console.error(line);
}
