import { readFileSync } from "node:fs";

interface Manifest {
  readonly version: string;
  readonly dependencies: Readonly<Record<string, string>>;
  /** The tools that this version is tested with. The published package names them too. */
  readonly devDependencies: Readonly<Record<string, string>>;
}

/** The versions of Hono that the package works with, as ranges. New projects get the newest. */
export function honoRanges(): { readonly newest: string; readonly previous: string } {
  const [newest = "", previous = ""] = manifest().dependencies.hono?.split(" || ") ?? [];
  return { newest, previous };
}

/** The package.json of this package. It is two folders up, in the sources as in the package. */
export function manifest(): Manifest {
  return JSON.parse(readFileSync(new URL("../../package.json", import.meta.url), "utf8")) as Manifest;
}

// The next two constants repeat wrangler.toml, because the installed package has no such file. A test compares them.

/** A local cluster behaves like a cluster that is deployed with this date. */
export const compatibilityDate = "2026-10-20";

/** The Worker's variables and secrets. */
export const variableNames: readonly string[] = [
  "REGIONS",
  "JURISDICTION",
  "GROUPS",
  "GROUPS_MAX",
  "SPLIT_WRITES_PER_SECOND",
  "SPLIT_AFTER_MS",
  "ELECTION_TIMEOUT_MS",
  "HEARTBEAT_MS",
  "LEADER_REGIONS",
  "FOLLOW_WRITERS",
  "WRITERS_WINDOW_MS",
  "SLEEP_AFTER_MS",
  "TENANT_SHARE",
  "STORAGE_MAX_BYTES",
  "ARCHIVE_AFTER_BYTES",
  "ARCHIVE_VOLUME_BYTES",
  "ERASE_AFTER_MS",
  "BACKUPS_KEEP",
  "TRACE",
  "LOG_REQUESTS",
  "CORS_ORIGINS",
  "MCP",
  "PUBLIC_LOGS",
  "JWKS_URL",
  "JWT_ISSUER",
  "JWT_AUDIENCE",
  "JWT_CLAIM",
  "ADMIN_TOKEN",
  "ADMIN_TOKEN_PREVIOUS",
  "JWT_SECRET",
  "JWT_SECRET_PREVIOUS",
];
