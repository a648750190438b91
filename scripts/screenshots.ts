/** The command `npm run screenshots`, which regenerates the screenshots in `docs/images`. */

import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Timberline } from "../src/client/timberline.ts";
import { withCluster } from "../src/tools/local/cluster.ts";
import { startDocsSite } from "../test/e2e/browser/docs-site.ts";
import { type Browser, chromium, type Locator, type Page } from "../test/e2e/browser/playwright.ts";
import { buildDashboard } from "./build-dashboard.ts";
import { runProgram } from "./options.ts";
import { fillShop, sell } from "./screenshots/shop.ts";

const USAGE = `Usage: npm run screenshots

Takes the pictures of the dashboard and of the simulation that README and docs show, in light and dark, and writes them to docs/images.
It starts a local cluster with the logs of a small shop, builds the site, and needs Chromium at /usr/bin/chromium-headless-shell.`;

const images = fileURLToPath(new URL("../docs/images/", import.meta.url));
const entryPoint = fileURLToPath(new URL("screenshots/worker/worker.ts", import.meta.url));

const watchedMs = 30_000;
/** A chart takes its colours anew with its next values. */
const redrawnMs = 2_500;

interface Picture {
  readonly name: string;
  /** What must be on it. */
  readonly shows: (page: Page) => Locator;
}

await runProgram(USAGE, async () => {
  buildDashboard();
  await mkdir(images, { recursive: true });
  const data = await mkdtemp(join(tmpdir(), "timberline-screenshots-"));
  const browser = await chromium.launch({
    executablePath: "/usr/bin/chromium-headless-shell",
    args: ["--no-sandbox"],
  });
  try {
    await withCluster({ data, nodes: 3, port: 0, entryPoint }, ({ url }) => takePictures(browser, url));
    await takeSimulation(browser);
  } finally {
    await browser.close();
    await rm(data, { recursive: true });
  }
});

async function takePictures(browser: Browser, url: string): Promise<void> {
  const client = new Timberline({ url });
  await fillShop(client);
  const closing = new AbortController();
  const selling = sell(client.log("orders"), closing.signal);
  try {
    // Both are open for a while, so that the charts have a past.
    const log = await open(browser, `${url}/#/logs/orders`);
    const cluster = await open(browser, `${url}/#/cluster`);
    await setTimeout(watchedMs);
    await take(log, {
      name: "log",
      shows: (page) => page.getByRole("article", { name: "Handler invoicing" }),
    });
    for (const name of ["Append a sample record", "Crash the leader"])
      await cluster.getByRole("button", { name }).click();
    await take(cluster, { name: "cluster", shows: (page) => page.getByText("survived") });
  } finally {
    closing.abort();
    await selling;
  }
}

async function takeSimulation(browser: Browser): Promise<void> {
  const site = await startDocsSite();
  try {
    const page = await open(browser, `${site.url}/docs/explanation/simulation.html`);
    await take(page, { name: "simulation", shows: () => page.getByRole("button", { name: "Play" }) });
  } finally {
    await site.stop();
  }
}

async function open(browser: Browser, url: string): Promise<Page> {
  const page = await browser.newPage({ viewport: { width: 1_280, height: 880 } });
  await page.goto(url);
  return page;
}

async function take(page: Page, { name, shows }: Picture): Promise<void> {
  await shows(page).waitFor();
  for (const colorScheme of ["light", "dark"] as const) {
    await page.emulateMedia({ colorScheme });
    await setTimeout(redrawnMs);
    await writeFile(`${images}${name}-${colorScheme}.webp`, await webp(page));
  }
}

/** Playwright itself makes no WebP. */
async function webp(page: Page): Promise<Buffer> {
  const session = await page.context().newCDPSession(page);
  const { data } = await session.send("Page.captureScreenshot", { format: "webp", quality: 75 });
  await session.detach();
  return Buffer.from(data, "base64");
}
