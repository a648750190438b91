import { execFile } from "node:child_process";
import { globSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { type CheckOptions, LinkChecker } from "linkinator";
import { expect, test } from "vitest";

const root = join(import.meta.dirname, "../..");

/** The links that lead nowhere, or to a heading that is not there. Nothing outside of this machine is asked. */
async function brokenLinks(options: CheckOptions): Promise<readonly string[]> {
  const linksToSkip = ["^(?!http://(127.0.0.1|localhost))", "127.0.0.1:8787"];
  // `#/NAME` is a story of the simulation, not a heading. `test/site/stories.test.ts` checks those.
  const fragmentsToSkip = ["^/"];
  const { links } = await new LinkChecker().check({
    checkFragments: true,
    linksToSkip,
    fragmentsToSkip,
    ...options,
  });
  expect(links.length).toBeGreaterThan(50);
  return links.filter(({ state }) => state === "BROKEN").map(({ url, parent }) => `${parent}: ${url}`);
}

test("the site has every page that its links lead to", async () => {
  await promisify(execFile)("vitepress", ["build", "site"], { cwd: root });
  expect(await brokenLinks({ path: join(root, "site/dist"), recurse: true })).toEqual([]);
});

test("the links between the files of the repository lead somewhere", async () => {
  const path = globSync(["*.md", "{docs,examples,test}/**/*.md"], {
    cwd: root,
    exclude: ["**/node_modules"],
  });
  expect(await brokenLinks({ path, serverRoot: root, markdown: true })).toEqual([]);
});
