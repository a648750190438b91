import { globSync } from "node:fs";
import { expect, test } from "vitest";
import { runsIn, tags, tagsOf } from "../../support/suite/sets.ts";

const files = globSync("{test,examples}/**/*.test.ts", { exclude: ["**/node_modules"] });

const fastIn = (folder: string) =>
  files.filter((file) => file.includes(`/${folder}/`) && runsIn("fast", file));

test("each file is either fast or slow, and runs if no set is named", () => {
  for (const file of files) {
    expect(runsIn("fast", file, true), file).not.toBe(runsIn("slow", file, true));
    expect(runsIn("test", file, true), file).toBe(true);
  }
});

const layers = ["raft", "store", "log", "node", "routing", "worker", "backup", "handlers", "client"];
test.each([...layers, "simulation", "workerd", "cluster"])("the fast set has tests of %s", (folder) => {
  expect(fastIn(folder)).not.toEqual([]);
});

test("the fast set has all of Raft's scenarios", () => {
  expect(fastIn("unit/raft")).toEqual(files.filter((file) => file.includes("/unit/raft/")));
});

test("no file has a misspelt tag", () => {
  expect(files.filter((file) => tagsOf(file).some((tag) => !tags.includes(tag)))).toEqual([]);
});

test("only chaos and the builds of earlier commits wait for the night", () => {
  const nightly = files.filter((file) => !runsIn("test", file, false));
  expect(nightly.filter((file) => !/^test\/e2e\/(chaos|releases)\//.test(file))).toEqual([]);
});
