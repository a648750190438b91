// On Windows, npm and the commands of packages are .cmd files, which only a shell can start. So a package's
// script runs with `process.execPath`, and npm runs in a shell.
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

const root = join(import.meta.dirname, "../../..");

/** Programs that are real executables wherever they exist. */
const native = /^(process\.execPath|"(git|tar|tail|prometheus|promtool)")$/;
/** These start the native programs that the benchmark compares, which only runs on Linux. */
const contenders = [
  "scripts/bench/compare.ts",
  "scripts/bench/contenders/program.ts",
  "scripts/bench/transfer/trial.ts",
];

const files = globSync("{src,scripts,templates}/**/*.ts", { cwd: root, exclude: ["**/node_modules"] })
  .map((path) => ({ path: path.replaceAll("\\", "/"), text: readFileSync(join(root, path), "utf8") }))
  .filter(({ path, text }) => text.includes('"node:child_process"') && !contenders.includes(path));

const matchesOf = (pattern: RegExp) =>
  files.flatMap(({ path, text }) =>
    Array.from(text.matchAll(pattern), ([, found = ""]) => ({ path, found })),
  );

test("only Node and native programs start without a shell", () => {
  const programs = matchesOf(/\b(?:spawn|execFile)(?:Sync)?\)?\(\s*([^,)]+)/g);
  expect(programs.length).toBeGreaterThan(10);
  expect(programs.filter(({ found }) => !native.test(found))).toEqual([]);
});

test("a detached program opens no console window", () => {
  const options = matchesOf(/\bspawn\(([^;]*detached: true[^;]*)/g);
  expect(options).not.toEqual([]);
  expect(options.filter(({ found }) => !found.includes("windowsHide: true"))).toEqual([]);
});

test.each(["package.json", "templates/project/package.json"])(
  "the scripts of %s need no POSIX shell",
  (file) => {
    const scripts = Object.values<string>(JSON.parse(readFileSync(join(root, file), "utf8")).scripts);
    const commands = scripts.flatMap((script) => script.split(" && "));
    const portable = /^(node|npm|vitest|biome|wrangler|tsc|timberline)( [\w ./:=-]+)?$/;
    expect(commands.filter((command) => !portable.test(command))).toEqual([]);
  },
);
