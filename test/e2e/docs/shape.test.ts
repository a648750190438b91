/** Keeps the docs short enough to finish, and keeps every page that the product names. */

import { existsSync, globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { isForDevelopers } from "../../../site/.vitepress/navigation.ts";

const read = (path: string): string => readFileSync(path, "utf8");

const wordsIn = (text: string): number => text.trim().split(/\s+/).length;

const pages = globSync("docs/**/*.md").filter((path) => !isForDevelopers(path));

const linksIn = (page: string): readonly string[] =>
  Array.from(read(page).matchAll(/\]\(([\w./-]+\.md)/g), ([, path = ""]) => join(dirname(page), path));

test("the README has under 1,000 words, with its code and its figures", () => {
  expect(wordsIn(read("README.md"))).toBeLessThan(1_000);
});

test("the pages for users have at most 48,000 hand-written words, with their code", () => {
  const generated = /^<!-- (from the code|figures).*?^<!-- (end|\/figures) -->$/gms;
  const text = pages.map((page) => read(page).replaceAll(generated, "")).join("\n");
  expect(wordsIn(text)).toBeLessThanOrEqual(48_000);
});

test("the index leads to each page for users", () => {
  const listed = ["docs/README.md", ...linksIn("docs/README.md"), ...linksIn("docs/reference/http.md")];
  expect(pages.filter((page) => !listed.includes(page))).toEqual([]);
});

test("no page for users sends its reader to a decision", () => {
  const sendsToDecision = (page: string) => linksIn(page).some((path) => path.startsWith("docs/decisions"));
  expect(["README.md", ...pages].filter(sendsToDecision)).toEqual([]);
});

/** The fragments that GitHub and the site make of a page's headings. */
const headingsOf = (page: string): readonly string[] =>
  Array.from(read(page).matchAll(/^#+ (.+)$/gm), ([, title = ""]) =>
    title
      .toLowerCase()
      .replaceAll(/[^\w -]/g, "")
      .replaceAll(" ", "-"),
  );

test("each page and heading that an error, a command, an alert or a comment names exists", () => {
  const files = globSync(
    ["wrangler.toml", "{src,scripts,templates,examples,monitoring}/**/*.{ts,tsx,toml,yml,json,md}"],
    { exclude: ["**/node_modules"] },
  );
  const named = files.flatMap((file) =>
    Array.from(read(file).matchAll(/\b(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g), ([, page = "", heading]) => ({
      file,
      page,
      heading,
    })),
  );
  expect(named.map(({ file }) => file)).toEqual(
    expect.arrayContaining(["src/protocol/http/problem-table.ts", "monitoring/alerts.yml"]),
  );
  const missing = named.filter(
    ({ page, heading }) =>
      !existsSync(page) || (heading !== undefined && !headingsOf(page).includes(heading)),
  );
  expect(missing).toEqual([]);
});
