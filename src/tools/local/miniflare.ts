import { createRequire } from "node:module";
import { join } from "node:path";
import { howToInstall } from "./manifest.ts";

type MiniflareModule = typeof import("miniflare");

/** The oldest major version of Miniflare that works. Earlier ones expect different options. */
const MAJOR_MIN = 5;

/**
 * Loads Miniflare, which runs Workers on this machine. It comes from the project or from the project's
 * wrangler or cf. Throws if it is not installed. The package does not depend on it, because it is large and
 * a client does not need it.
 */
export function loadMiniflare(): MiniflareModule {
  const projects = [import.meta.url, join(process.cwd(), "package.json")];
  const parents = projects.flatMap((project) => [
    project,
    resolveFrom(project, "wrangler/package.json"),
    resolveFrom(project, "cf/package.json"),
  ]);
  const found = parents.find((parent) => parent !== null && versionAt(parent) >= MAJOR_MIN);
  if (!found) throw new Error(`A local cluster needs cf or wrangler: ${howToInstall("wrangler")}`);
  // Miniflare is CommonJS. `import` would scan its 4 MB two more times, to detect its format and exports.
  return createRequire(found)("miniflare");
}

/** The file that `name` resolves to for a module at `parent`; null if there is none. */
export function resolveFrom(parent: string, name: string): string | null {
  try {
    return createRequire(parent).resolve(name);
  } catch {
    return null;
  }
}

/** The major version of the Miniflare that a module at `parent` would import; 0 if there is none. */
function versionAt(parent: string): number {
  const file = resolveFrom(parent, "miniflare/package.json");
  return file === null ? 0 : Number.parseInt(createRequire(parent)(file).version, 10);
}
