import { type CheckOptions, LinkChecker } from "linkinator";
import { expect } from "vitest";

/**
 * The links that lead nowhere, or to a heading that is not there. Nothing outside of this machine is asked.
 */
export async function brokenLinks(options: CheckOptions): Promise<readonly string[]> {
  const linksToSkip = ["^(?!http://(127.0.0.1|localhost))", "127.0.0.1:8787"];
  // `#/NAME` is a story of the simulation, not a heading. `test/unit/site/stories.test.ts` checks those.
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
