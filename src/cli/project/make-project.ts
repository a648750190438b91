import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { compatibilityDate, honoRanges, manifest } from "../../local/manifest.ts";
import { packageSource } from "./package-source.ts";

const TEMPLATE = fileURLToPath(new URL("../../../templates/project", import.meta.url));

/** Writes a project that deploys into a directory. Throws, and writes nothing, if one of its files exists. */
export function makeProject(directory: string): void {
  const source = packageSource();
  const values = {
    ...manifest().devDependencies,
    hono: honoRanges().newest,
    name: workerName(directory),
    timberline: source.spec,
    compatibilityDate,
  };
  const files = readdirSync(TEMPLATE).map((name) => ({
    // npm leaves a .gitignore out of a package, so it has another name there.
    path: join(directory, name.replace(/^_/, ".")),
    text: filled(readFileSync(join(TEMPLATE, name), "utf8"), values),
  }));
  const existing = files.filter(({ path }) => existsSync(path)).map(({ path }) => path);
  if (existing.length > 0)
    throw new Error(`Nothing was written, because these exist: ${existing.join(", ")}`);
  mkdirSync(directory, { recursive: true });
  for (const { path, text } of files) writeFileSync(path, text, { flag: "wx" });
  source.prepare(directory);
}

/** The text with a value in place of each `{{name}}`, which may be in a string of JSON. */
function filled(text: string, values: Readonly<Record<string, string>>): string {
  return Object.entries(values).reduce(
    (done, [name, value]) => done.replaceAll(`{{${name}}}`, () => JSON.stringify(value).slice(1, -1)),
    text,
  );
}

/** The directory's name, as far as Cloudflare allows it for a Worker. */
function workerName(directory: string): string {
  const words = basename(resolve(directory))
    .toLowerCase()
    .match(/[a-z0-9]+/g) ?? ["timberline"];
  return words.join("-").slice(0, 54);
}
