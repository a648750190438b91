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

/** The package.json of this package. It is three folders up, in the sources as in the package. */
export function manifest(): Manifest {
  return JSON.parse(readFileSync(new URL("../../../package.json", import.meta.url), "utf8")) as Manifest;
}

export const howToInstall = (tool: string): string =>
  `npm install --save-dev ${tool}@${manifest().devDependencies[tool]}`;

/**
 * A local cluster behaves like a cluster that is deployed with this date. It repeats wrangler.toml, which the
 * package does not have.
 */
export const COMPATIBILITY_DATE = "2026-10-20";
