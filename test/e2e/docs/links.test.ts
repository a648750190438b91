import { existsSync, globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { brokenLinks } from "../../support/docs/broken-links.ts";

const root = join(import.meta.dirname, "../../..");

test("the links between the files of the repository lead somewhere", async () => {
  const path = globSync(["*.md", "{docs,examples,test}/**/*.md"], {
    cwd: root,
    exclude: ["**/node_modules"],
  });
  expect(await brokenLinks({ path, serverRoot: root, markdown: true })).toEqual([]);
});

const maps = ["ARCHITECTURE.md", "CONTRIBUTING.md", "docs/development/glossary.md"];

test.each(maps)("the paths in %s exist, at the root or below src/", (page) => {
  const text = readFileSync(join(root, page), "utf8");
  const paths = text.match(/(?<=`)[\w.-]+(\/[\w./-]*|\.tsx?|\.md)(?=`)/g) ?? [];
  const exists = (path: string) => [".", "src"].some((base) => existsSync(join(root, base, path)));
  expect(paths).not.toEqual([]);
  expect(paths.filter((path) => !exists(path))).toEqual([]);
});
