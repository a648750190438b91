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

/** The compatibility date of local clusters. It duplicates wrangler.toml, which is not in the package. */
export const COMPATIBILITY_DATE = "2026-10-20";
