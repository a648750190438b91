import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Conditions } from "../strict/rules.ts";

/** The Worker as one module. `entryPoint` names a Worker to use instead of Timberline's own. That needs esbuild. */
export function workerScript(entryPoint?: string): Promise<string> {
  return entryPoint === undefined ? ownScript("worker") : bundle(entryPoint);
}

/** The Worker of a rehearsal as one module. */
export function trialScript(): Promise<string> {
  return ownScript("rehearsal/worker");
}

/** A Worker's modules for Miniflare. Unless `conditions` is false, they wrap it and its `classes` in the strict runtime. */
export async function modulesOf(
  script: string,
  classes: readonly string[],
  conditions: Conditions | false = {},
) {
  const esm = (contents: string) => ({ type: "esm" as const, contents });
  const own = { "worker.js": esm(script) };
  if (conditions === false) return { mainModule: "worker.js", modules: own };
  const main = [
    'import { strictCache, strictObject, strictWorker } from "./strict.js";',
    'import * as program from "./worker.js";',
    'export * from "./worker.js";',
    ...classes.map((name) => `export const ${name} = strictObject(program.${name});`),
    ...(/^export \{[^}]*\bTimberlineCache\b/m.test(script)
      ? ["export const TimberlineCache = strictCache(program.TimberlineCache);"]
      : []),
    `export default strictWorker(program.default, ${JSON.stringify(conditions)});`,
  ];
  const around = { "main.js": esm(main.join("\n")), "strict.js": esm(await ownScript("strict/strict")) };
  return { mainModule: "main.js", modules: { ...around, ...own } };
}

/** A module of `src/` with all that it imports. The build of the installed package has bundled it already. */
function ownScript(name: string): Promise<string> {
  const fileOf = (ending: string) => fileURLToPath(new URL(`../${name}${ending}`, import.meta.url));
  return import.meta.url.endsWith(".ts") ? bundleOnce(fileOf(".ts")) : readFile(fileOf(".bundle.js"), "utf8");
}

/** The tests start many clusters from the same sources. They name a folder in `KEPT_BUNDLES`, which all their processes share. */
async function bundleOnce(entryPoint: string): Promise<string> {
  const folder = process.env.KEPT_BUNDLES;
  if (folder === undefined) return bundle(entryPoint);
  const kept = join(folder, encodeURIComponent(entryPoint));
  if (!existsSync(kept)) {
    // Another process must never read half of it.
    const draft = join(folder, randomUUID());
    await writeFile(draft, await bundle(entryPoint));
    await rename(draft, kept);
  }
  return readFile(kept, "utf8");
}

async function bundle(entryPoint: string): Promise<string> {
  const { bundleWorker } = await import("./bundle.ts");
  return bundleWorker(entryPoint);
}
