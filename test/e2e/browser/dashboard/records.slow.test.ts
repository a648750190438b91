import { expect, onTestFinished, test } from "vitest";
import { Timberline } from "../../../../src/client/index.ts";
import { useCluster } from "../../../support/cluster/local-cluster.ts";
import { useChromium } from "../chromium.ts";
import type { Page } from "../playwright.ts";
import { expectInSight, expectSound, openView, sizes } from "./seen-page.ts";

const cluster = useCluster();
const browser = useChromium();

/** Makes a log of 3,000 orders, and opens it. Each 20th order is for a lamp. */
async function openOrders(name: string) {
  const log = new Timberline({ url: cluster.url }).log(name);
  const orders = Array.from({ length: 3_000 }, (_, n) => ({
    json: {
      order: `No-${n}-x`,
      item: n % 20 === 0 ? "lamp" : "desk",
      note: "leave it at the door ".repeat(4),
    },
  }));
  while (orders.length > 0) await log.append(orders.splice(0, 1_000));
  const opened = await openView(browser, cluster.url, `logs/${name}`);
  onTestFinished(() => opened.page.close());
  await opened.page.getByText("No-2999-x").waitFor();
  return { log, opened, page: opened.page };
}

const press = (page: Page, name: string) => page.getByRole("button", { name, exact: true }).click();

async function search(page: Page, text: string): Promise<void> {
  await page.getByRole("searchbox").fill(text);
  await press(page, "Search the whole log");
}

async function numbersIn(page: Page): Promise<number[]> {
  const texts = await page.locator(".records .seq").allTextContents();
  return texts.map((text) => Number(text.replace(",", "")));
}

test("a search shows its progress, stops, and goes on to the oldest record despite a trim", async () => {
  const { log, opened, page } = await openOrders("stopped");
  const secondStep = /records\?.*until=2000/;
  await page.route(secondStep, () => undefined);
  await search(page, "no-17-X");
  await page.getByText("0 found. Searched 1,000 of 3,000 records.").waitFor();
  await expectInSight(page);
  await Promise.all([
    page.waitForEvent("requestfailed", (request) => secondStep.test(request.url())),
    press(page, "Stop"),
  ]);
  await expectSound(opened);
  await page.unroute(secondStep);
  await log.trim(17);
  await press(page, "Continue");
  await page.getByText("1 found. Searched all 2,983 records.").waitFor();
  expect(await numbersIn(page)).toEqual([17]);
  await press(page, "Follow");
  await page.getByText("No-2999-x").waitFor();
});

test("many matches come a hundred at a time, each once, the newest first", async () => {
  const { log, page } = await openOrders("many");
  // With two more matches, the hundredth is in the middle of a step.
  await log.append([{ json: "a lamp" }, { json: "one more lamp" }]);
  await page.getByText("one more lamp").waitFor();
  await search(page, "lamp");
  await page.getByRole("button", { name: "Older matches" }).waitFor();
  const first = await numbersIn(page);
  await press(page, "Older matches");
  await page.getByText("52 found. Searched all").waitFor();
  const lamps = Array.from({ length: 151 }, (_, n) => 3_000 - 20 * n);
  expect([...first, ...(await numbersIn(page))]).toEqual([3_001, ...lamps]);
});

test("the address of a record opens it, or says that it is gone", async () => {
  const { log, page } = await openOrders("a/linked");
  await search(page, "No-120-x");
  await page.locator("summary", { hasText: "No-120-x" }).click();
  await page.getByRole("link", { name: "Link to this record" }).click();
  expect(page.url()).toBe(`${cluster.url}/#/logs/a/linked?record=120`);
  await page.reload();
  expect(await page.locator(".records pre").textContent()).toContain("No-120-x");
  await log.trim(121);
  await page.reload();
  await page.getByText("Record 120 is no longer in the log.").waitFor();
});

test("the last append is not the last move of a reader, and its age grows without answers", async () => {
  const { log, page } = await openOrders("aging");
  const { timestamp } = await log.describe();
  await log.consumer("mailer").write({ position: 1 });
  expect((await log.describe()).timestamp).toBeGreaterThan(timestamp);
  await page.clock.install();
  const time = page.locator(".log-facts time");
  for (const query of ["", "?record=0"]) {
    await page.goto(`${cluster.url}/#/logs/aging${query}`);
    await page.reload();
    expect(await time.getAttribute("datetime")).toBe(new Date(timestamp).toISOString());
  }
  await page.route(/\/v1\//, () => undefined);
  // Only the page's date jumps. No timeout fires, which would draw the view again.
  for (const minutes of [5, 6, 7]) {
    await page.clock.setFixedTime(timestamp + minutes * 60_000);
    await expect.poll(() => time.textContent()).toMatch(new RegExp(`^${minutes} min`));
  }
});

test("on a phone, the records begin in the upper third, and show at least 70 characters", async () => {
  const { page } = await openOrders("phone");
  await page.setViewportSize(sizes[1]);
  expect((await page.locator(".records").boundingBox())?.y).toBeLessThan(sizes[1].height / 3);
  const value = page.locator(".records code").last();
  const isInSight = await value.evaluate((code) => {
    const range = new Range();
    range.setStart(code.firstChild as Node, 0);
    range.setEnd(code.firstChild as Node, 70);
    const [text, box] = [range.getBoundingClientRect(), code.getBoundingClientRect()];
    return text.right <= box.right && text.bottom <= box.bottom;
  });
  expect(isInSight).toBe(true);
});
