import { globSync } from "node:fs";
import { expect, test } from "vitest";
import { fast, runsIn, tooLong } from "./sets.ts";

test("each file is either fast or slow, and runs if no set is named", () => {
  for (const file of [
    ...globSync("test/**/*.test.ts", { exclude: ["test/node_modules"] }),
    "test/new-folder/new.test.ts",
  ]) {
    expect(runsIn("fast", file), file).not.toBe(runsIn("slow", file));
    expect(runsIn("test", file), file).toBe(true);
  }
});

const layers = ["raft", "store", "log", "node", "routing", "worker", "backup", "handlers", "client"];

test.each([...layers, "simulation", "workerd", "cluster"])("the fast set has tests of %s", (folder) => {
  expect(globSync(`test/${folder}/**/*.test.ts`).filter((file) => runsIn("fast", file))).not.toEqual([]);
});

test("the fast set has all of Raft's scenarios", () => {
  expect(globSync("test/raft/**/*.test.ts").filter((file) => !runsIn("fast", file))).toEqual([]);
});

test("each pattern still matches a file", () => {
  expect([...fast, ...tooLong].filter((pattern) => globSync(pattern).length === 0)).toEqual([]);
});
