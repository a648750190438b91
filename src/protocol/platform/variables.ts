import { isLoopback } from "../http/origins.ts";
import { ProblemError } from "../http/problem.ts";
import { nodeOptionsFrom, parseEnumVariable } from "./node-options.ts";
import { isRegion } from "./regions.ts";
import type { Vars } from "./vars.ts";
import { isLocal } from "./vars.ts";

const switches = ["TIMBERLINE_TRACE", "TIMBERLINE_PUBLIC_LOGS"];
const buckets = ["TIMBERLINE_ARCHIVE", "TIMBERLINE_BACKUPS"];

/**
 * Validates the variables that the Worker doesn't otherwise check during a request, such as the nodes'
 * options. Without this check, a bad value would stop the nodes or be ignored, and the caller would never
 * learn why. Throws the problem `misconfigured`.
 */
export function checkVariables(env: Vars): void {
  for (const [name, value] of Object.entries(env))
    if (name.startsWith("TIMBERLINE_") && value !== undefined) checkType(name, value);
  const unknown = nodeOptionsFrom(env).leaderRegions.find((region) => !isRegion(region));
  if (unknown !== undefined) {
    const detail = `TIMBERLINE_LEADER_REGIONS names "${unknown}", which is not a location hint such as weur.`;
    throw new ProblemError("misconfigured", detail);
  }
  backupsToKeep(env);
}

function checkType(name: string, value: unknown): void {
  if (buckets.includes(name) && typeof Object(value).createMultipartUpload !== "function")
    throw new ProblemError("misconfigured", `${name} must be a bucket. Bind it in r2_buckets, or remove it.`);
  if (switches.includes(name)) parseEnumVariable(name, String(value), "on", "off");
  // Wrangler accepts any JSON as a variable. The value may be a secret, so it is not shown.
  if (value === null || typeof value === "number" || typeof value === "boolean" || Array.isArray(value))
    throw new ProblemError("misconfigured", `${name} must be a string: use quotes, and commas for a list.`);
}

/** The maximum number of backups that a schedule can keep. Each run lists them all. */
const KEPT_MAX = 900;

/** How many scheduled backups to keep. Throws the problem `misconfigured`. */
export function backupsToKeep({ TIMBERLINE_BACKUPS_KEEP: text = "30" }: Vars): number {
  const kept = Number(text);
  if (Number.isSafeInteger(kept) && kept > 0 && kept <= KEPT_MAX) return kept;
  const detail = `TIMBERLINE_BACKUPS_KEEP must be a whole number from 1 to ${KEPT_MAX}, but is "${text}".`;
  throw new ProblemError("misconfigured", detail);
}

/** The URL of the identity provider's JWK Set (RFC 7517 §5), or null. Throws `misconfigured`. */
export function keysUrlOf(env: Vars): string | null {
  if (!env.TIMBERLINE_JWKS_URL) return null;
  const url = checkedUrl(env.TIMBERLINE_JWKS_URL, isLocal(env));
  if (env.TIMBERLINE_JWT_ISSUER || env.TIMBERLINE_JWT_AUDIENCE) return url;
  const why = "without them a token that the provider issued for another application would be accepted";
  throw new ProblemError(
    "misconfigured",
    `TIMBERLINE_JWKS_URL needs TIMBERLINE_JWT_AUDIENCE or TIMBERLINE_JWT_ISSUER: ${why}.`,
  );
}

/** Requires HTTPS, because an attacker who can change the keys in transit could forge any token. */
function checkedUrl(text: string, isOnOwnMachine: boolean): string {
  const url = URL.parse(text);
  const isSafe =
    url?.protocol === "https:" || (isOnOwnMachine && url?.protocol === "http:" && isLoopback(text));
  if (url !== null && isSafe && url.username === "" && url.password === "") return url.href;
  const but = isOnOwnMachine ? " (or http: on this machine)" : "";
  throw new ProblemError(
    "misconfigured",
    `TIMBERLINE_JWKS_URL must be a URL that uses https:${but}, without a user name or password.`,
  );
}

/** The fraction of requests to log. Throws the problem `misconfigured`. */
export function requestLogSampleRate({ TIMBERLINE_LOG_REQUESTS: text = "0" }: Vars): number {
  const share = Number(text);
  if (String(text).trim() !== "" && share >= 0 && share <= 1) return share;
  throw new ProblemError(
    "misconfigured",
    `TIMBERLINE_LOG_REQUESTS must be a number from 0 to 1, but is "${text}".`,
  );
}
