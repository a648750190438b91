import { globSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { paths } from "./paths.ts";

test.for(paths)("the path through $name has at most 6,000 words, with its code", ({ files }) => {
  const words = files.flatMap((file) => readFileSync(file, "utf8").trim().split(/\s+/));
  expect(words.length).toBeLessThanOrEqual(6_000);
});

test("each page for beginners is on a path, so its words count", () => {
  expect(new Set(globSync("docs/start/**/*.md"))).toEqual(new Set(paths.flatMap(({ files }) => files)));
});
