/** Builds the modules of a local Worker: its bundle, and the simulation layers that wrap it. */
import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Conditions } from "../strict/rules.ts";

/**
 * The Worker as one module. `entryPoint` names a Worker to use instead of Timberline's own. That needs
 * esbuild.
 */
export function workerScript(entryPoint?: string): Promise<string> {
  return entryPoint === undefined ? ownScript("worker") : bundle(entryPoint);
}

/** The Worker of a rehearsal as one module. */
export function trialScript(): Promise<string> {
  return ownScript("tools/rehearsal/worker");
}

/**
 * A Worker's modules for Miniflare. The Worker and its `classes` are wrapped in the strict runtime unless
 * `conditions` is false, and then in the simulated distance if `isDistant` is set.
 */
export async function miniflareModules(
  script: string,
  classes: readonly string[],
  isDistant: boolean,
  conditions: Conditions | false = {},
) {
  const esm = (contents: string) => ({ type: "esm" as const, contents });
  const modules: Record<string, ReturnType<typeof esm>> = {
    "worker.js": esm(isDistant ? withIsolates(script) : script),
  };
  const hasCache = /^export \{[^}]*\bTimberlineCache\b/m.test(script);
  let mainModule = "worker.js";
  const wrap = async (layer: string, source: string, options = ""): Promise<void> => {
    const lines = [
      `import * as layer from "./${layer}.js";`,
      `import * as program from "./${mainModule}";`,
      `export * from "./${mainModule}";`,
      ...classes.map((name) => `export const ${name} = layer.${layer}Object(program.${name});`),
      hasCache ? `export const TimberlineCache = layer.${layer}Cache(program.TimberlineCache);` : "",
      `export default layer.${layer}Worker(program.default, ${options});`,
    ];
    mainModule = `${layer}-main.js`;
    modules[mainModule] = esm(lines.join("\n"));
    modules[`${layer}.js`] = esm(await ownScript(source));
  };
  if (conditions !== false) await wrap("strict", "tools/strict/strict", JSON.stringify(conditions));
  if (isDistant) await wrap("distant", "tools/distance/distance");
  return { mainModule, modules };
}

/**
 * Wraps a bundle's body in a function, so that each call gets fresh module state as a new isolate would.
 * workerd itself evaluates a module only once. The rewrite relies on the shape of esbuild's output, because
 * the installed package has no bundler.
 */
function withIsolates(script: string): string {
  const imports = /^import [^;]* from "cloudflare:\w+";$/gm;
  const exportsAt = script.lastIndexOf("\nexport {");
  const list = script.slice(script.indexOf("{", exportsAt), script.indexOf("}", exportsAt));
  const exported = Array.from(list.matchAll(/(\w+)(?: as (\w+))?/g), ([, local, name = local]) => ({
    local,
    name,
  }));
  return [
    `function evaluate() {${script.slice(0, exportsAt).replaceAll(imports, "")}`,
    `return { ${exported.map(({ local, name }) => `${name}: ${local}`).join()} }; }`,
    ...(script.match(imports) ?? []),
    'import { multiIsolateWorker } from "./distant.js";',
    "const first = evaluate();",
    ...exported.map(({ name }) =>
      name === "default"
        ? "export default multiIsolateWorker(first.default, () => evaluate().default);"
        : `export const ${name} = first.${name};`,
    ),
  ].join("\n");
}

/** The bundle of a module in `src/`. The published package ships it prebuilt. */
function ownScript(name: string): Promise<string> {
  const fileOf = (ending: string) => fileURLToPath(new URL(`../../${name}${ending}`, import.meta.url));
  return import.meta.url.endsWith(".ts") ? bundleOnce(fileOf(".ts")) : readFile(fileOf(".bundle.js"), "utf8");
}

/**
 * Caches bundles in the folder `KEPT_BUNDLES`, if it is set. The tests share it between their processes,
 * because they start many clusters from the same sources.
 */
async function bundleOnce(entryPoint: string): Promise<string> {
  const folder = process.env.KEPT_BUNDLES;
  if (folder === undefined) return bundle(entryPoint);
  const kept = join(folder, encodeURIComponent(entryPoint));
  if (!existsSync(kept)) {
    // Write and then rename, so that another process never reads a partial bundle.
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
