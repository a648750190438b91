import { afterAll, expect, test } from "vitest";
import { brokenLinks } from "../../support/docs/broken-links.ts";
import { type OpenPage, useChromium } from "./chromium.ts";
import { expectInSight, expectSound } from "./dashboard/seen-page.ts";
import { startDocsSite } from "./docs-site.ts";

const site = await startDocsSite();
afterAll(site.stop);
const browser = useChromium();

async function openStory(id: string): Promise<OpenPage> {
  const opened = await browser.open(`${site.url}/docs/explanation/simulation.html#/${id}`);
  await opened.page.waitForSelector(".stage");
  return opened;
}

test("the site has every page that its links lead to", async () => {
  expect(await brokenLinks({ path: site.directory, recurse: true })).toEqual([]);
});

test.for(["", "docs/reference/handlers.html"])(
  "on a laptop, /%s shows whole blocks with their file names",
  async (path) => {
    const { page } = await browser.open(`${site.url}/${path}`);
    await page.setViewportSize({ width: 1_360, height: 768 });
    await page.getByRole("figure", { name: "worker.ts" }).first().waitFor();
    const cutOff = await page.$$eval("pre", (blocks) =>
      blocks.filter((block) => block.scrollWidth > block.clientWidth).map((block) => block.textContent),
    );
    expect(cutOff).toEqual([]);
    await page.close();
  },
);

test("a link in the docs opens a story, which plays to its end, and can be changed and set back", async () => {
  const opened = await browser.open(`${site.url}/docs/explanation/how-it-works.html`);
  const { page } = opened;
  await page.getByRole("link", { name: "while it has the only copy" }).click();
  const button = (name: string | RegExp) => page.getByRole("button", { name });
  const entries = (node: number) =>
    page.getByRole("list", { name: `Log of node ${node}` }).getByRole("listitem");
  await page.getByRole("heading", { name: "The leader dies with the record on itself alone" }).waitFor();
  await page.getByLabel("Speed").selectOption("fast");

  await button("Play").click();
  await page.getByText("1 of 4").waitFor();
  expect(await entries(1).count()).toBe(3);
  expect(await entries(2).count()).toBe(2);
  await expectSound(opened, "main");

  await button("Start node 1").click();
  await page.getByText("You have changed something").waitFor();
  await button("Back to the story").click();
  for (const beat of [2, 3, 4]) {
    await button("Continue").click();
    await page.getByText(`${beat} of 4`).waitFor();
  }
  await page.getByText("B is there once.").waitFor();
  expect(await entries(1).allTextContents()).toContainEqual(expect.stringMatching(/^B.*term 1, dropped$/));
  expect(await entries(2).last().textContent()).toMatch(/^B.*term 2, committed$/);
  await expectSound(opened, "main");

  await page.getByRole("link", { name: "Next story" }).click();
  await page.getByRole("heading", { name: "The leader dies before its followers can answer" }).waitFor();
  await page.close();
});

test("without motion, a story goes on from one stop to the next", async () => {
  const { page } = await browser.open(`${site.url}/docs/explanation/how-it-works.html`);
  await page.emulateMedia({ reducedMotion: "reduce" });
  await page.getByRole("main").getByRole("link", { name: "The simulation" }).click();
  await page.getByRole("button", { name: "Play" }).click();
  await page.getByRole("status").getByText("Node 1 has B on its disk").waitFor();
  await page.close();
});

test("links can be cut with the keyboard, also on a small screen", async () => {
  const opened = await openStory("free");
  const { page } = opened;
  await page.setViewportSize({ width: 360, height: 740 });
  const name = "Link between node 1 and node 2";
  await page.getByRole("switch", { name }).press("Enter");
  await page.getByRole("switch", { name, checked: false }).waitFor();
  await page.getByText("all messages are lost from now on").waitFor();
  await page.getByRole("button", { name: "Pause" }).click();
  expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBeLessThanOrEqual(360);
  await expectSound(opened, "main");
  await page.close();
});

test.for(["append", "free"])("the story %s has nothing that is out of sight, covered or cut", async (id) => {
  const { page } = await openStory(id);
  await expectInSight(page);
  await page.close();
});
