/**
 * Installs the packages that only slow tests, the site and the benchmarks need. Keeping them separate keeps
 * the root install small.
 */

import { execSync } from "node:child_process";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { manifest } from "../src/tools/local/manifest.ts";

/** The folders with packages of their own, which `npm start` and `npm test` don't need. */
export const extras = ["test", "site", "scripts/bench"];

/**
 * Installs the packages of a folder, unless they were installed from the same `package.json` and lock file.
 */
function install(folder: string): void {
  const cwd = join(import.meta.dirname, "..", folder);
  const read = (file: string) => readFileSync(join(cwd, file), "utf8");
  const wanted = read("package.json") + read("package-lock.json");
  const stamp = "node_modules/.installed-from";
  if (existsSync(join(cwd, stamp)) && read(stamp) === wanted) return;
  console.log(`Installing the packages of ${folder}/`);
  execSync("npm ci --prefer-offline --no-audit --no-fund", { cwd, stdio: "inherit" });
  // A test must get the same copy of zod or Vite as the rest, or `instanceof` fails. Without a copy here,
  // Node finds the root's.
  for (const name of [...Object.keys(manifest().dependencies), "miniflare", "vite", "wrangler"])
    rmSync(join(cwd, "node_modules", name), { recursive: true, force: true });
  // Written last, so an interrupted installation is repeated.
  writeFileSync(join(cwd, stamp), wanted);
}

if (import.meta.main) {
  const named = process.argv.slice(2);
  for (const folder of named.length > 0 ? named : extras) install(folder);
}
