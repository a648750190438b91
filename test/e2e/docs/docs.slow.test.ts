import { globSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import getPort from "get-port";
import { afterAll, beforeAll, expect, test } from "vitest";
import { blocksOf } from "../../support/docs/page.ts";
import { linkPackages } from "./packages.ts";
import { type Part, paths, wholePage } from "./paths.ts";
import { play } from "./play.ts";
import { Session } from "./session.ts";
import { typeErrors } from "./types.ts";

const root = join(import.meta.dirname, "../../..");

const singlePages = globSync(["README.md", "examples/{,projects/agent/}README.md", "docs/**/*.md"], {
  cwd: root,
})
  .filter((name) => !paths.some(({ parts }) => parts.some(({ file }) => file === name)))
  .map((name) => ({ name, parts: [wholePage(name)] }));

const blocksIn = ({ file, text }: Part) => blocksOf(text).map((block) => ({ ...block, page: file }));

/** The pages of a path build one project, so they run as one page. */
const pages = [...paths, ...singlePages]
  .map(({ name, parts }) => ({ name, blocks: parts.flatMap(blocksIn) }))
  .filter(({ blocks }) => blocks.length > 0);

/**
 * Each page has one port for all clusters that it starts. The system gives none of these to other programs.
 */
const firstPort = 20_000 + (process.pid % 100) * 100;

const directory = mkdtempSync(join(tmpdir(), "timberline-docs-"));
beforeAll(() => linkPackages(directory));
afterAll(() => rmSync(directory, { recursive: true, maxRetries: 5 }));

test.concurrent.for(pages)("the code blocks of $name run", async ({ name, blocks }) => {
  const port = await getPort({
    host: "127.0.0.1",
    port: firstPort + pages.findIndex((page) => page.name === name),
  });
  const session = new Session(join(directory, name.replaceAll("/", "-")), port);
  // These pages are for a checkout of the repository.
  if (!name.startsWith("docs/")) session.copy(join(root, "examples"));
  try {
    for (const [at, block] of blocks.entries())
      await play(session, block, blocks[at + 1]).catch((error) => {
        throw new Error(`${block.page}:${block.line}: ${error.message}`);
      });
  } finally {
    await session.close();
  }
});

test("the ts blocks of all pages have sound types", async () => {
  expect(await typeErrors(pages, join(directory, "types"))).toEqual("");
});
