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
 * A Worker's modules for Miniflare. Unless `conditions` is false, they wrap it and its `classes` in the
 * strict runtime. If it `isDistant`, the simulated distance lies around both.
 */
export async function modulesOf(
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
 * Moves the body of a bundle into a function, each call of which has the memory of a new isolate. workerd
 * itself evaluates a module only once. This relies on the form of esbuild's output, because an installed
 * package has no bundler.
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
    'import { inIsolates } from "./distant.js";',
    "const first = evaluate();",
    ...exported.map(({ name }) =>
      name === "default"
        ? "export default inIsolates(first.default, () => evaluate().default);"
        : `export const ${name} = first.${name};`,
    ),
  ].join("\n");
}

/** A module of `src/` with all that it imports. The build of the installed package has bundled it already. */
function ownScript(name: string): Promise<string> {
  const fileOf = (ending: string) => fileURLToPath(new URL(`../../${name}${ending}`, import.meta.url));
  return import.meta.url.endsWith(".ts") ? bundleOnce(fileOf(".ts")) : readFile(fileOf(".bundle.js"), "utf8");
}

/**
 * The tests start many clusters from the same sources. They name a folder in `KEPT_BUNDLES`, which all their
 * processes share.
 */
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
