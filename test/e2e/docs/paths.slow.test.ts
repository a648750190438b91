import { globSync } from "node:fs";
import { expect, test } from "vitest";
import { paths } from "./paths.ts";

/** These pages build no project, so each runs by itself. */
const singlePages = ["docs/start/concepts.md", "docs/start/http.md"];

test.for(paths)("the path through $name has at most 6,000 words, with its code", ({ parts }) => {
  const words = parts.flatMap(({ text }) => text.trim().split(/\s+/));
  expect(words.length).toBeLessThanOrEqual(6_000);
});

test("each page of a tutorial is on a path, so its words count", () => {
  const tutorials = globSync("docs/start/**/*.md").filter((file) => !singlePages.includes(file));
  expect(new Set(tutorials)).toEqual(new Set(paths.flatMap(({ parts }) => parts.map(({ file }) => file))));
});
