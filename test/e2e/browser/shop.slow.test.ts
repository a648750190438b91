import { spawn } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { parseEnv } from "node:util";
import getPort from "get-port";
import type { Page } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { Run } from "../../support/cli/program.ts";
import { Shop } from "../../support/package/shop.ts";
import { type Chromium, type OpenPage, useChromium } from "./chromium.ts";

/** Each user needs cookies of their own. */
const browsers = { ann: useChromium(), ben: useChromium() };

const entry = "src/worker/index.ts";
const stock = "src/worker/stock.ts";

const firstWorker = `import { Hono } from "hono";

const app = new Hono();
app.get("/api/", (c) => c.json({ name: "Trail Shop" }));

export default app;
`;

/** Begins with a project that knows nothing of Timberline, runs `init`, and adds the application's files. */
async function setUp(shop: Shop): Promise<void> {
  shop.copyWithout("src", "test");
  mkdirSync(join(shop.directory, "src/worker"), { recursive: true });
  shop.write(entry, firstWorker);
  // Cloudflare's template lacks this setting, so `init` must add it.
  shop.write("wrangler.jsonc", shop.read("wrangler.jsonc").replace(', "run_worker_first": ["/api/*"]', ""));
  expect(shop.read("package.json")).not.toContain("timberline");
  expect(shop.read("wrangler.jsonc")).not.toMatch(/TimberlineNode|run_worker_first/);

  await shop.init();

  const exported = /^export .* from "timberline";$/m;
  const [added = ""] = exported.exec(shop.read(entry)) ?? [];
  shop.add("src");
  shop.write(entry, shop.read(entry).replace(exported, added));
}

async function signUp(browser: Chromium, url: string, name: string): Promise<OpenPage> {
  const { page, errors } = await browser.open(url);
  await enter(page, name, "Create an account");
  return { page, errors };
}

async function enter(page: Page, name: string, button: string): Promise<void> {
  await page.getByLabel("Name").fill(name);
  await page.getByLabel("Password").fill("correct horse");
  await page.getByRole("button", { name: button }).click();
  await page.getByText("live", { exact: true }).waitFor();
}

async function order(page: Page, product: string): Promise<void> {
  await page.getByLabel(product).check();
  await page.getByText("Place order").click();
}

const sumsIn = (page: Page, card: string) => page.getByLabel(card).locator("li b").allTextContents();

test("after init, an invoice reaches only its user, even after a logout, and Vite runs an edited handler", async () => {
  const shop = new Shop();
  onTestFinished(() => shop.remove());
  await setUp(shop);
  const port = String(await getPort({ host: "127.0.0.1" }));
  const options = {
    cwd: shop.directory,
    env: { ...process.env, NODE_ENV: "development", NO_COLOR: "1" },
    detached: true,
  };
  const vite = new Run(spawn("npm", ["run", "dev", "--", "--host", "127.0.0.1", "--port", port], options));
  onTestFinished(async () => {
    await vite.stop();
    // Shown only if the test fails.
    console.log(await vite.ended);
  });
  const [, url = ""] = await vite.until("stdout", /Local: +(\S+)/);

  const ann = await signUp(browsers.ann, url, "Ann");
  const ben = await signUp(browsers.ben, url, "Ben");
  await order(ann.page, "Lantern");
  await expect.poll(() => sumsIn(ann.page, "Invoices")).toEqual(["$39.00"]);
  // Ann's invoice would have reached Ben before his own.
  await order(ben.page, "Tent");
  await expect.poll(() => sumsIn(ben.page, "Invoices")).toEqual(["$189.00"]);
  expect([...ann.errors, ...ben.errors]).toEqual([]);

  shop.write(stock, shop.read(stock).replace("* quantity", "* quantity + 500"));
  await vite.until("stdout", /hot updated/);
  await order(ann.page, "Lantern");
  await expect.poll(() => sumsIn(ann.page, "Invoices")).toEqual(["$44.00", "$39.00"]);

  await ann.page.getByRole("button", { name: "Pay" }).first().click();
  await ann.page.getByText("Paid ·").waitFor();
  const spending = async () => {
    await ann.page.getByLabel("Spending").getByRole("button").click();
    return sumsIn(ann.page, "Spending");
  };
  await expect.poll(spending).toEqual(["$44.00"]);

  // Ben has reserved one of the five tents, until his order is cancelled.
  await ann.page.getByLabel("Quantity").fill("5");
  await order(ann.page, "Tent");
  await ann.page.getByText("Only 4 left.").waitFor();
  const { TIMBERLINE_ADMIN_TOKEN: token } = parseEnv(shop.read(".dev.vars"));
  await new Timberline({ url: `${url}api/log`, token }).handler("stock").fireTimers();
  await ben.page.getByText("Cancelled ·").waitFor();
  await order(ann.page, "Tent");
  await expect.poll(() => sumsIn(ann.page, "Invoices")).toEqual(["$950.00", "$44.00", "$39.00"]);

  // Ben takes over Ann's tab. A reload would restart the page's clock.
  const loadedAt = await ann.page.evaluate(() => performance.timeOrigin);
  await ann.page.getByText("Log out").click();
  await enter(ann.page, "Ben", "Log in");
  expect(await sumsIn(ann.page, "Invoices")).toEqual(["$189.00"]);
  expect(await sumsIn(ann.page, "Spending")).toEqual([]);
  await order(ben.page, "Compass");
  await expect.poll(() => sumsIn(ann.page, "Invoices")).toEqual(["$29.00", "$189.00"]);
  expect(await ann.page.evaluate(() => performance.timeOrigin)).toBe(loadedAt);

  // The fallback to the application's page must not hide the dashboard.
  await ben.page.goto(`${url}api/log/`);
  expect(await ben.page.title()).toContain("Timberline");
});
