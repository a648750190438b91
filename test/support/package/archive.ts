import { execFileSync } from "node:child_process";
import { globSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { TestProject } from "vitest/node";

declare module "vitest" {
  export interface ProvidedContext {
    /** The path of the package, as it would be published. */
    archive: string;
  }
}

const cwd = fileURLToPath(new URL("../../..", import.meta.url));

/**
 * Whether nothing that the build reads has changed since the last build. A folder changes if it loses a file.
 */
function isBuilt(): boolean {
  const changedAt = (path: string) => statSync(join(cwd, path), { throwIfNoEntry: false })?.mtimeMs ?? 0;
  const sources = globSync(["*.json", "src/**", "scripts/build*.ts", "docs/guides/incidents.md"], { cwd });
  // The build writes this file last.
  return changedAt("dist/worker.bundle.js") > Math.max(...sources.map(changedAt));
}

/** Builds the package, and packs it into a directory. Returns the path of the tarball. */
export function pack(directory: string): string {
  const options = ["pack", "--silent", `--ignore-scripts=${isBuilt()}`, "--pack-destination", directory];
  return join(directory, execFileSync("npm", options, { cwd, encoding: "utf8" }).trim());
}

/** Gives all tests one tarball. `.ci/run` brings its own, which a release then publishes. */
export function setup({ provide }: TestProject): () => void {
  const directory = mkdtempSync(join(tmpdir(), "timberline-package-"));
  provide("archive", process.env.PACKAGE_TARBALL ?? pack(directory));
  return () => rmSync(directory, { recursive: true });
}
