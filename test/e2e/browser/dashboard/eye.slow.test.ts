import type { Page } from "playwright-core";
import { beforeAll, expect, test } from "vitest";
import { Timberline } from "../../../../src/client/index.ts";
import { useCluster } from "../../../support/cluster/local-cluster.ts";
import { useChromium } from "../chromium.ts";
import { remarks } from "./eye.ts";
import { openView, sizes } from "./seen-page.ts";

const cluster = useCluster();
const browser = useChromium();

const longName =
  "tenants/europe-west/customer-4711/devices/thermostat-in-the-living-room/measurements-of-the-second-generation";

beforeAll(async () => {
  const client = new Timberline({ url: cluster.url });
  const log = client.log(longName);
  await log.create({ retention: { ageMs: 129_600_000, records: 1_000_000 } });
  const headers = { traceparent: "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01".repeat(4) };
  await log.append(Array.from({ length: 60 }, (_, n) => ({ json: { n, text: "some words ".repeat(30) } })));
  await log.append([{ bytes: new Uint8Array(9_000), headers }, { data: "short" }]);
  await log.consumer("search-index-of-the-second-generation").write({
    position: 20,
    lease: { holder: "worker-in-europe-west-17", ttl_ms: 600_000 },
  });
  await client
    .cluster()
    .limit("tenants/europe-west/customer-4711/", { bytes: 1e9, logs: 1_000, appendsPerSecond: 100 });
  await log.fork("trial/of-a-new-format");
  for (let i = 0; i < 60; i++) await client.log(`users/${i}/messages`).create();
});

/** Each view, what must be there before one looks, and the names of its dialogs. */
const places: readonly (readonly [address: string, shows: string, dialogs: readonly string[]])[] = [
  ["cluster", "tbody tr", ["Add a node", "Split", "Make leader", "Replace", "Remove"]],
  ["logs", "tbody tr", ["New log"]],
  [
    `logs/${encodeURIComponent(longName)}`,
    "main:has(.records li):has(.tree):has([popovertarget]) .reader [aria-haspopup=dialog]",
    ["Move", "Fork", "Fence", "Set retention", "Make public", "Trim", "Close the log", "Delete"],
  ],
  ["rates", "figure li", []],
  ["tenants", "tbody button", ["Set limits"]],
  ["incidents", ".guide h2", []],
];

/**
 * Opens each menu of what is shown, and each dialog once. Calls `look` while one is open. Returns the names
 * of the dialogs.
 */
async function openEach(page: Page, look: (what: string) => Promise<void>): Promise<readonly string[]> {
  const seen = new Set<string>();
  // The menus of a view differ: "Make leader" is disabled in the leader's menu.
  for (const menu of [null, ...(await page.locator("main [popovertarget]").all())]) {
    await menu?.click();
    await look(menu === null ? "the view" : "a menu");
    const scope = page.locator(menu === null ? "main" : ":popover-open");
    const names = await scope.locator("[aria-haspopup=dialog]:enabled:visible").allTextContents();
    if (menu !== null) await page.keyboard.press("Escape");
    for (const name of names) {
      if (seen.has(name)) continue;
      seen.add(name);
      await menu?.click();
      await scope.getByRole("button", { name, exact: true }).first().click();
      await page.getByRole("dialog").waitFor();
      await look(name);
      await page.getByRole("button", { name: "Cancel" }).click();
      await page.getByRole("dialog").waitFor({ state: "detached" });
    }
  }
  return [...seen].map((name) => name.replace(" …", ""));
}

test.for(places)(
  "%s and its dialogs have nothing that is out of sight, covered or cut",
  async ([address, shows, dialogs]) => {
    const { page } = await openView(browser, cluster.url, address);
    await page.locator(shows).first().waitFor();
    for (const size of sizes) {
      await page.setViewportSize(size);
      const seen = await openEach(page, async (what) => {
        expect(await page.evaluate(remarks), `${what} at ${size.width} pixels`).toEqual([]);
      });
      expect(seen.toSorted()).toEqual(dialogs.toSorted());
    }
    await page.close();
  },
);

test("a dialog in the cell of a table would be noticed, because its buttons are out of sight", async () => {
  const { page } = await openView(browser, cluster.url, "cluster");
  await page.getByRole("button", { name: "Add a node" }).click();
  await page.evaluate(() => {
    const copy = document.querySelector("dialog")?.cloneNode(true) as HTMLDialogElement;
    document.querySelector("dialog")?.close();
    copy.removeAttribute("open");
    // The style sheet keeps a form within its dialog. Without that, the text of a cell makes the form wider.
    copy.querySelector("form")?.style.setProperty("grid-template-columns", "auto");
    document.querySelector("td.acts")?.append(copy);
    copy.showModal();
  });
  expect(await page.evaluate(remarks)).toContainEqual(expect.stringMatching(/^button “Add a node”/));
  await page.close();
});

test("each label of a chart has its place, wherever its time stands", async () => {
  const { page } = await openView(browser, cluster.url, "rates");
  await page.locator("figure li").first().waitFor();
  const cut = await page.evaluate(async () => {
    const labels: { readonly text: string; readonly isCut: boolean }[] = [];
    const { fillText } = CanvasRenderingContext2D.prototype;
    CanvasRenderingContext2D.prototype.fillText = function (text, x, y) {
      const { canvas, textAlign } = this;
      const { right } = canvas.getBoundingClientRect();
      const plotted = canvas.parentElement?.querySelector(".u-over")?.getBoundingClientRect();
      const { width } = this.measureText(text);
      // A time may stand at the right edge of the plot; the text of a value ends at `x`.
      const isCut = textAlign === "center" ? width / 2 > right - (plotted?.right ?? right) : width > x;
      labels.push({ text, isCut });
      fillText.call(this, text, x, y);
    };
    while (labels.length < 20) await new Promise(requestAnimationFrame);
    return labels.filter(({ isCut }) => isCut).map(({ text }) => text);
  });
  expect(cut).toEqual([]);
  await page.close();
});

test("the tools of a log fit phones of other widths", async () => {
  const { page } = await openView(browser, cluster.url, `logs/${encodeURIComponent(longName)}`);
  await page.locator(".state.live").waitFor();
  for (const width of [360, 402, 430]) {
    await page.setViewportSize({ width, height: 844 });
    expect(await page.evaluate(remarks), `at ${width} pixels`).toEqual([]);
  }
  await page.close();
});
