import { globSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { brokenLinks } from "./broken-links.ts";

const root = join(import.meta.dirname, "../..");

test("the links between the files of the repository lead somewhere", async () => {
  const path = globSync(["*.md", "{docs,examples,test}/**/*.md"], {
    cwd: root,
    exclude: ["**/node_modules"],
  });
  expect(await brokenLinks({ path, serverRoot: root, markdown: true })).toEqual([]);
});
