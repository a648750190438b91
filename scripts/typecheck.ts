import { execFileSync, spawnSync } from "node:child_process";
import { globSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { buildPage } from "./build-page.ts";

/**
 * Checks the types of each folder that has a `tsconfig.json`: each is for the runtimes that its files run in. Folders with the same
 * options are checked together, because each check repeats all of the source that it imports.
 */
// The Worker imports it.
buildPage();

const projects = [
  "tsconfig.json",
  ...globSync("{site,site/simulation,{src,scripts,examples,test}/**}/tsconfig.json").sort(),
].map((path) => {
  const shown = execFileSync("tsc", ["-p", path, "--showConfig"], { encoding: "utf8" });
  const { compilerOptions, files }: { compilerOptions: object; files: string[] } = JSON.parse(shown);
  return {
    path,
    options: JSON.stringify(compilerOptions),
    files: files.map((file) => resolve(dirname(path), file)),
  };
});

const joined = "node_modules/.cache/tsconfig.json";
mkdirSync(dirname(joined), { recursive: true });
for (const group of Map.groupBy(projects, ({ options }) => options).values()) {
  const paths = group.map(({ path }) => path);
  const files = group.flatMap((project) => project.files);
  writeFileSync(joined, JSON.stringify({ extends: paths.map((path) => resolve(path)), files, include: [] }));
  if (spawnSync("tsc", ["-p", joined], { stdio: "inherit" }).status === 0) continue;
  console.error(`Wrong types with the options of ${paths.join(", ")}`);
  process.exitCode = 1;
}
