import { globSync, readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { renewed } from "../../../scripts/reference/parts.ts";

const pages = globSync("docs/**/*.md").filter((path) =>
  readFileSync(path, "utf8").includes("<!-- from the code"),
);

test("some pages have parts from the code", () => {
  expect(pages).toContain("docs/reference/errors.md");
});

describe.each(pages)("%s", (path) => {
  test("says what the code says; otherwise `npm run reference` renews it", () => {
    const page = readFileSync(path, "utf8");
    expect(page).toBe(renewed(page));
  });
});
