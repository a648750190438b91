/** Creates a new project from `templates/project`. */
import { execSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, delimiter, dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { readJson } from "../local/data-lock.ts";
import { COMPATIBILITY_DATE, honoRanges, manifest } from "../local/manifest.ts";

const ROOT = resolve(fileURLToPath(new URL("../../..", import.meta.url)));
const TEMPLATE = join(ROOT, "templates/project");

interface ProjectOptions {
  readonly isDryRun?: boolean;
  /** The value of `TIMBERLINE_REGIONS`, instead of the template's. */
  readonly regions?: string | undefined;
}

/** Writes a new project, and returns its files. Throws, and writes nothing, if one of them exists. */
export function makeProject(
  directory: string,
  { isDryRun, regions }: ProjectOptions = {},
): readonly string[] {
  const { dependencies, devDependencies } = manifest();
  const values = {
    ...dependencies,
    ...devDependencies,
    hono: honoRanges().newest,
    name: workerName(directory),
    timberline: ownDependency(),
    compatibilityDate: COMPATIBILITY_DATE,
  };
  const files = readdirSync(TEMPLATE).map((name) => ({
    // npm leaves a .gitignore out of a package, so the template calls it _gitignore.
    path: join(directory, name.replace(/^_/, ".")),
    text: withRegions(filled(readFileSync(join(TEMPLATE, name), "utf8"), values), regions),
  }));
  const paths = files.map(({ path }) => path);
  const existing = paths.filter((path) => existsSync(path));
  if (existing.length > 0)
    throw new Error(`Nothing was written, because these exist: ${existing.join(", ")}
To add Timberline to an application, name the folder that has its cloudflare.config.ts or Wrangler file.`);
  if (isDryRun) return paths;
  mkdirSync(directory, { recursive: true });
  const needsNode = !isNewEnough(shellNodeVersion(directory));
  for (const { path, text } of files)
    writeFileSync(path, needsNode ? text : withoutNodePackage(text), { flag: "wx" });
  packIfNeeded(directory);
  return paths;
}

/**
 * What `node --version` prints in the user's shell, or nothing if that fails. This program may run on
 * another Node: `npx` puts `node_modules/.bin` first on the path, and a checkout has its own Node there.
 */
function shellNodeVersion(directory: string): string {
  const PATH = (process.env.PATH ?? "")
    .split(delimiter)
    .filter((folder) => !/node_modules[\\/]\.bin[\\/]?$/.test(folder))
    .join(delimiter);
  // A version manager may choose the version by the working directory.
  const options = { cwd: directory, env: { ...process.env, PATH }, stdio: "pipe" } as const;
  try {
    return execSync("node --version", options).toString();
  } catch {
    return "";
  }
}

/** Wrangler would run on Node 22, but the tests that the docs show use `await using`. */
export const isNewEnough = (version: string): boolean => Number.parseInt(version.slice(1), 10) >= 24;

/** Drops the dependency `node`, a third of an install, and the lines that allow its install script. */
const withoutNodePackage = (text: string): string => text.replace(/^ +"?node"?: .*\r?\n/gm, "");

/** How a project's package.json refers to this package. */
export function ownDependency(): string {
  const { version } = manifest();
  return isFromRegistry() ? `^${version}` : `file:timberline-${version}.tgz`;
}

/** The command that starts a project's own Worker if that contains a cluster, and null otherwise. */
export function ownDevCommand(directory: string): string | null {
  const hasNodes = ["cloudflare.config.ts", "wrangler.toml", "wrangler.json", "wrangler.jsonc"]
    .map((name) => join(directory, name))
    .some((file) => existsSync(file) && readFileSync(file, "utf8").includes("TimberlineNode"));
  if (!hasNodes) return null;
  const { scripts = {} } =
    readJson<{ scripts?: Record<string, string> }>(join(directory, "package.json")) ?? {};
  const name = Object.keys(scripts).find((one) => /\b(cf|wrangler) dev\b/.test(scripts[one] ?? ""));
  if (name === undefined) return null;
  return name === "start" ? "npm start" : `npm run ${name}`;
}

/** Replaces each `{{name}}` with its value, escaped because it may be inside a JSON string. */
function filled(text: string, values: Readonly<Record<string, string>>): string {
  return Object.entries(values).reduce(
    (done, [name, value]) => done.replaceAll(`{{${name}}}`, () => JSON.stringify(value).slice(1, -1)),
    text,
  );
}

const withRegions = (text: string, regions: string | undefined): string =>
  text.replace(/(?<=^TIMBERLINE_REGIONS = ")[^"]+/m, (usual) => regions ?? usual);

/** The directory's name, changed into a name that Cloudflare allows for a Worker. */
function workerName(directory: string): string {
  const words = basename(resolve(directory))
    .toLowerCase()
    .match(/[a-z0-9]+/g) ?? ["timberline"];
  return words.join("-").slice(0, 54);
}

/**
 * Packs this package into the project if it was not installed from a registry. A link to its folder would
 * break in a clone. The build scripts are skipped, because running programs may be using the current build.
 */
export function packIfNeeded(directory: string): void {
  if (isFromRegistry()) return;
  if (!isTarballOfPnpm()) {
    pack(ROOT, directory);
    return;
  }
  // pnpm installs equal files as hard links to each other, and `npm pack` crashes on those.
  const copy = mkdtempSync(join(tmpdir(), "timberline-pack-"));
  try {
    cpSync(ROOT, copy, { recursive: true });
    pack(copy, directory);
  } finally {
    rmSync(copy, { recursive: true });
  }
}

/** pnpm names a package's folder after its source. */
const isTarballOfPnpm = (): boolean => basename(resolve(ROOT, "../..")).startsWith("timberline@file+");

function pack(cwd: string, directory: string): void {
  const env = { ...process.env, npm_config_pack_destination: resolve(directory) };
  execSync("npm pack --ignore-scripts --silent", { cwd, env, stdio: ["ignore", "ignore", "inherit"] });
}

function isFromRegistry(): boolean {
  const modules = dirname(ROOT);
  if (basename(modules) !== "node_modules" || isTarballOfPnpm()) return false;
  // Only npm writes this file.
  const lock = readJson<{ packages: Record<string, { resolved?: string }> }>(`${modules}/.package-lock.json`);
  return !lock?.packages[`node_modules/${basename(ROOT)}`]?.resolved?.startsWith("file:");
}
