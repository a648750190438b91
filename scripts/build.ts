/**
 * Builds `dist/`, the contents of the package: the dashboard, and a module with types for every other file in
 * `src/`.
 *
 * The Worker, the rehearsal Worker, the strict runtime and the simulated distance are also bundled into one
 * module each, so that they run without a bundler.
 *
 * `npm ci` runs this as `postprepare`, and `npm pack` as `prepack`. The usual `prepare` would cover both, but
 * npm warns about that script in every project that installs our tarball.
 */

import { execFileSync } from "node:child_process";
import { chmod, rm, writeFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { bundleWorker } from "../src/tools/local/bundle.ts";
import { VERSION } from "../src/worker/api/service/version.ts";
import { buildDashboard } from "./build-dashboard.ts";
import { packageBin } from "./package-bin.ts";

process.chdir(fileURLToPath(new URL("..", import.meta.url)));

const nodeSources = ["src/tools/cli", "src/tools/local", "src/tools/testing.ts"];

/** `npm run typecheck` checks the types. To do that here too would take most of the build's time. */
const quickly = ["--noCheck", "--checkers", "1"];

await rm("dist", { recursive: true, force: true });
buildDashboard();
// Later projects overwrite the files that they share with earlier ones, so the client gets a browser's types.
await compile("workers", ["src"], ["src/dashboard", "src/client", "src/wording", ...nodeSources]);
await compile("node", nodeSources);
await compile("browser", ["src/client", "src/wording"]);
await writeFile("dist/worker/api/service/version.js", `export const VERSION = "${VERSION}";\n`);
// `npx timberline` runs it in this folder.
await chmod("dist/tools/cli/cli.js", 0o755);
for (const name of ["tools/strict/strict", "tools/distance/distance", "tools/rehearsal/worker", "worker"])
  await writeFile(`dist/${name}.bundle.js`, await bundleWorker(`src/${name}.ts`));

/** Compiles a part of `src/` with the options of its runtime. Their tsconfig also lists tests and scripts. */
async function compile(
  runtime: string,
  include: readonly string[],
  exclude: readonly string[] = [],
): Promise<void> {
  const project = "dist/tsconfig.json";
  const config = {
    extends: `../tsconfig.${runtime}.json`,
    compilerOptions: {
      noEmit: false,
      declaration: true,
      // Otherwise the hooks that tests override would put the whole node into the public types.
      stripInternal: true,
      rewriteRelativeImportExtensions: true,
      rootDir: "../src",
      outDir: ".",
    },
    include: include.map((path) => `../${path}`),
    exclude: exclude.map((path) => `../${path}`),
  };
  await writeFile(project, JSON.stringify(config));
  execFileSync(process.execPath, [packageBin("typescript", "tsc"), "-p", project, ...quickly], {
    stdio: "inherit",
  });
  await rm(project);
}
