import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { stepsOf } from "../../../scripts/nightly.ts";

function night(...args: readonly string[]) {
  const program = join(import.meta.dirname, "tiny-night.ts");
  // The real night runs this test too, and its variables must not reach these steps.
  const env = { ...process.env, NIGHTLY: undefined, PROPERTY_SEED: undefined };
  const { status, stdout } = spawnSync(process.execPath, [program, ...args], { env, encoding: "utf8" });
  return { status, lines: stdout.trim().split(/\r?\n/) };
}

test("the night goes on after a step has failed, ends with a table, and fails", () => {
  const { status, lines } = night("--seed", "7");
  const minutes = expect.stringMatching(/^\d+\.\d$/);
  expect(lines.slice(-4).map((line) => line.split(/ {2,}/))).toEqual([
    ["step", "result", "minutes", "to repeat it"],
    ["broken", "FAILED", minutes, "npm run nightly -- --only broken --seed 7"],
    ["tests", "passed", minutes, "npm run nightly -- --only tests --seed 7"],
    ["search", "passed", minutes, "npm run nightly -- --only search --seed 7"],
  ]);
  expect(status).toBe(1);
});

test("--only runs the named steps, and --seed reaches the tests and the searches", () => {
  const { status, lines } = night("--only", "tests,search", "--seed", "7");
  expect(lines).toEqual(expect.arrayContaining(["tests got,1,7", "search got,7,,"]));
  expect(lines.join()).not.toContain("broken");
  expect(status).toBe(0);
});

test("a night without --seed first prints the seed that its steps get", () => {
  const { lines } = night("--only", "search");
  const seed = /^The seed is (\d+)\.$/.exec(lines[0] ?? "")?.[1];
  expect(lines).toContain(`search got,${seed},,`);
});

test.each(["serach", ""])("--only %j is refused, so that no night passes without a step", (only) => {
  expect(night("--only", only)).toEqual({ status: 2, lines: [""] });
});

test("--list prints the workflow's matrix, and runs nothing", () => {
  expect(JSON.parse(night("--list", "--seed", "7").lines.join("\n"))).toEqual([
    { name: "broken", isTest: false, seed: 7 },
    { name: "tests", isTest: true, seed: 7 },
    { name: "search", isTest: false, seed: 7 },
  ]);
});

test("each project of the tests is in exactly one step of the night", () => {
  const namesIn = (text: string, pattern: RegExp) => Array.from(text.matchAll(pattern), ([, name]) => name);
  const config = readFileSync(join(import.meta.dirname, "../../../vitest.config.ts"), "utf8");
  const projects = stepsOf(1).flatMap(({ command }) => namesIn(command, /--project (\S+)/g));
  expect(projects.sort()).toEqual(namesIn(config, /\bproject\("(.+?)"\)/g).sort());
});
