import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { globSync, mkdirSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { dirname, resolve } from "node:path";
import { buildDashboard } from "./build-dashboard.ts";

/**
 * Checks the types of each folder that has a `tsconfig.json`: each is for the runtimes that its files run in.
 * Folders with the same options are checked together, because each check repeats all of the source that it
 * imports.
 */
// The Worker imports it.
buildDashboard();

const projects = [
  "tsconfig.json",
  ...globSync("{site,site/simulation,{src,scripts,examples,test}/**}/tsconfig.json", {
    // test/package/shop.test.ts checks the shop, against the packed package.
    exclude: ["**/node_modules", "examples/shop"],
  }).sort(),
].map((path) => {
  const shown = execFileSync("tsc", ["-p", path, "--showConfig"], { encoding: "utf8" });
  const { compilerOptions, files }: { compilerOptions: object; files: string[] } = JSON.parse(shown);
  return {
    path,
    options: JSON.stringify(compilerOptions),
    files: files.map((file) => resolve(dirname(path), file)),
  };
});

/** The checks that have not begun. */
const waiting = [...Map.groupBy(projects, ({ options }) => options).values()].values();

/**
 * Runs checks until none is left. Each has one thread: several threads repeat each other's work, and take
 * twice the processor time.
 */
async function work(joined: string): Promise<void> {
  for (const group of waiting) {
    const paths = group.map(({ path }) => path);
    const files = group.flatMap((project) => project.files);
    writeFileSync(
      joined,
      JSON.stringify({ extends: paths.map((path) => resolve(path)), files, include: [] }),
    );
    const [status] = await once(
      spawn("tsc", ["-p", joined, "--singleThreaded"], { stdio: "inherit" }),
      "close",
    );
    if (status === 0) continue;
    console.error(`Wrong types with the options of ${paths.join(", ")}`);
    process.exitCode = 1;
  }
}

const folder = "node_modules/.cache";
mkdirSync(folder, { recursive: true });
await Promise.all(
  Array.from({ length: availableParallelism() }, (_, nth) => work(`${folder}/tsconfig-${nth}.json`)),
);
