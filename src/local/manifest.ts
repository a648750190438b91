import { readFileSync } from "node:fs";
import { testKnobs } from "../node/options.ts";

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

/** A local cluster behaves like a cluster that is deployed with this date. It repeats wrangler.toml, which the package does not have. */
export const compatibilityDate = "2026-10-20";

/** The Worker's variables and secrets, in the order of docs/reference/variables.md. */
export const variableNames: readonly string[] = [
  "PLAN",
  "CLUSTER",
  "REGIONS",
  "JURISDICTION",
  "GROUPS",
  "ELECTION_TIMEOUT_MS",
  "LEADER_REGIONS",
  "FOLLOW_WRITERS",
  "TENANT_SHARE",
  "ARCHIVE_AFTER_BYTES",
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

/** Whether a local cluster reads a variable of this name. */
export const isLocalVariable = (name: string): boolean => [...variableNames, ...testKnobs].includes(name);
