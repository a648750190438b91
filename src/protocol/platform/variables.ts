import { Problem } from "../http/problem.ts";
import type { Env } from "./env.ts";
import { oneOf, optionsFrom } from "./node-options.ts";
import { isRegion } from "./regions.ts";

const switches = ["TIMBERLINE_TRACE", "TIMBERLINE_MCP", "TIMBERLINE_PUBLIC_LOGS"];
const buckets = ["TIMBERLINE_ARCHIVE", "TIMBERLINE_BACKUPS"];

/**
 * Checks the variables that a request does not read itself. A bad one would stop the nodes, or do nothing,
 * without a word to the caller. Throws the problem `misconfigured`.
 */
export function checkVariables(env: Env): void {
  for (const [name, value] of Object.entries(env))
    if (name.startsWith("TIMBERLINE_") && value !== undefined) checkType(name, value);
  const unknown = optionsFrom(env).leaderRegions.find((region) => !isRegion(region));
  if (unknown !== undefined) {
    const detail = `TIMBERLINE_LEADER_REGIONS names "${unknown}", which is not a location hint such as weur.`;
    throw new Problem("misconfigured", detail);
  }
  backupsKept(env);
}

function checkType(name: string, value: unknown): void {
  if (buckets.includes(name) && typeof Object(value).createMultipartUpload !== "function")
    throw new Problem("misconfigured", `${name} must be a bucket. Bind it in r2_buckets, or remove it.`);
  if (switches.includes(name)) oneOf(name, String(value), "on", "off");
  // Wrangler takes any JSON as a variable. The value may be a secret, so it is not shown.
  if (value === null || typeof value === "number" || typeof value === "boolean" || Array.isArray(value))
    throw new Problem("misconfigured", `${name} must be a string: use quotes, and commas for a list.`);
}

/** The most backups that can be kept. One listing of the bucket must show them all, and has 1,000 objects. */
const keptMax = 900;

/** The variable `TIMBERLINE_BACKUPS_KEEP`. Throws the problem `misconfigured`. */
export function backupsKept({ TIMBERLINE_BACKUPS_KEEP: text = "30" }: Env): number {
  const kept = Number(text);
  if (Number.isSafeInteger(kept) && kept > 0 && kept <= keptMax) return kept;
  const detail = `TIMBERLINE_BACKUPS_KEEP must be a whole number from 1 to ${keptMax}, but is "${text}".`;
  throw new Problem("misconfigured", detail);
}
