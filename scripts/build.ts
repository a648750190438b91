import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { chmod, rm, writeFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { bundleWorker } from "../src/tools/local/bundle.ts";
import { buildDashboard } from "./build-dashboard.ts";

/**
 * Makes `dist/`, what the package contains: the dashboard, a module and its types for each other file of
 * `src/`, and the whole Worker, the Worker of a rehearsal, the strict runtime and the simulated distance in
 * one module each, so that they run without a bundler.
 */

process.chdir(fileURLToPath(new URL("..", import.meta.url)));

// The first `npx timberline` in this folder prepares it like `npm ci`, which has built it already.
const { npm_command: command, npm_lifecycle_event: event } = process.env;
if (command === "exec" && event === "prepare" && existsSync("dist/worker.bundle.js")) process.exit();

/**
 * Each part of `src/` has the types of the runtimes that it is for. A part may also contain files of later
 * ones.
 */
const projects = [
  "tsconfig.json",
  "src/tools/local/tsconfig.json",
  "src/tools/cli/tsconfig.json",
  "src/client/tsconfig.json",
];

/** `npm run typecheck` checks the types. To do that here too would take most of the build's time. */
const quickly = ["--noCheck", "--checkers", "1"];

const emit = ["--noEmit", "false", "--declaration", "--rootDir", "src", "--outDir", "dist"];

await rm("dist", { recursive: true, force: true });
buildDashboard();
for (const project of projects) compile(project);
// `npx timberline` runs it in this folder.
await chmod("dist/tools/cli/cli.js", 0o755);
for (const name of ["tools/strict/strict", "tools/distance/distance", "tools/rehearsal/worker", "worker"])
  await writeFile(`dist/${name}.bundle.js`, await bundleWorker(`src/${name}.ts`));

function compile(project: string): void {
  execFileSync("tsc", ["-p", project, ...quickly, ...emit, "--rewriteRelativeImportExtensions"], {
    stdio: "inherit",
  });
}
