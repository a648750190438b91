import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { Timberline } from "../../../../src/client/index.ts";
import { IDLE_AFTER_MS, IDLE_POLL_MS } from "../../../../src/dashboard/intervals.ts";
import { withCluster } from "../../../../src/tools/local/cluster.ts";
import { useCluster } from "../../../support/cluster/local-cluster.ts";
import { useChromium } from "../chromium.ts";
import type { Locator } from "../playwright.ts";
import { expectInSight, expectSound, openView } from "./seen-page.ts";

const cluster = useCluster({
  entryPoint: fileURLToPath(new URL("../../../support/workers/browser/handlers.ts", import.meta.url)),
});
const browser = useChromium();

const log = (name: string) => new Timberline({ url: cluster.url }).log(name);
const invoices = async () => (await log("invoices").describe()).tail;
const zeros = (length: number) => Array.from({ length }, () => ({ json: 0 }));

/** Presses a button, and confirms its dialog after `fill`. */
async function act(within: Locator, name: string, fill?: (dialog: Locator) => Promise<void>): Promise<void> {
  const dialog = within.page().getByRole("dialog");
  await within.getByRole("button", { name, exact: true }).click();
  await fill?.(dialog);
  await dialog.getByRole("button", { name }).click();
  await dialog.waitFor({ state: "detached" });
}

test("a handler beside its log is paused, resumed and replayed", async () => {
  await log("sales/1").append({ json: 5 });
  await expect.poll(invoices).toBe(1);
  const opened = await openView(browser, cluster.url, "logs/sales/1");
  const card = opened.page.getByRole("article", { name: "Handler invoicing" });
  await act(card, "Pause");
  await log("sales/1").append([{ json: 6 }, { json: 7 }]);
  await card.filter({ hasText: /paused.*Total lag2Lag age/ }).waitFor();
  await expectInSight(opened.page);
  await act(card, "Resume");
  await expect.poll(invoices).toBe(3);
  await act(card, "Replay", async (dialog) => {
    await dialog.getByText("This repeats 3 records.").waitFor();
    await dialog.getByLabel("From record").fill("2");
    await dialog.getByText("This repeats 1 record.").waitFor();
    await dialog.getByLabel("Emit the outputs again").check();
    await expectSound(opened);
  });
  await expect.poll(invoices).toBe(4);
  await opened.page.close();
});

test("dead letters that are left open are not listed again, until somebody comes back", async () => {
  await log("sales/2").append(zeros(1));
  const { page } = await browser.open("about:blank");
  await page.clock.install();
  await page.goto(`${cluster.url}/#/handlers/invoicing`);
  await page.getByText("Record 0 of sales/2").waitFor();
  await page.clock.fastForward(IDLE_AFTER_MS);
  await page.getByText("once a minute").waitFor();
  let asked = 0;
  page.on("request", (request) => (asked += Number(request.url().includes("/dead-letters"))));
  const later = () =>
    page.clock.fastForward(IDLE_POLL_MS / 6).then(() => page.getByRole("article").innerText());
  // The second round gives a request after the first one time to show.
  for (const open of ["3 open", "5 open"]) {
    await log("sales/2").append(zeros(2));
    await expect.poll(later, { interval: 150 }).toContain(open);
  }
  expect(asked).toBe(0);
  await page.mouse.move(10, 10);
  await page.getByText("Record 4 of sales/2").waitFor();
  await page.close();
});

test("errors open to their stacks, and dead letters are dismissed and retried, one or all", async () => {
  await log("sales/3").append({ json: -1 });
  const opened = await openView(browser, cluster.url, "handlers");
  const { page } = opened;
  await page.getByRole("link", { name: "5 open" }).click();
  await page.getByRole("row", { name: /sales\/3.+failing Error: The bank answered 503$/ }).waitFor();
  const letter = (seq: number) => page.getByRole("listitem").filter({ hasText: `Record ${seq} of sales/2` });
  await letter(0).getByText("The sale has no price").click();
  await letter(0)
    .getByText(/^\s*at /)
    .waitFor();
  await expectSound(opened);
  await expectInSight(page);

  const before = await invoices();
  await log("free").create();
  await act(letter(0), "Dismiss");
  await act(letter(1), "Retry");
  await page.getByText("3 open").waitFor();
  await letter(1).waitFor({ state: "detached" });
  await act(page.getByRole("main"), "Retry all");
  await page.getByRole("heading", { name: "Dead letters" }).waitFor({ state: "detached" });
  expect(await invoices()).toBe(before + 4);
  await page.close();
});

test("a failing handler is listed first, the warning links to it, and a chart follows its lag", async () => {
  const { page } = await openView(browser, cluster.url, "handlers");
  await expect.poll(() => page.locator("article h2 a").allTextContents()).toEqual(["invoicing", "audit"]);
  const banner = page.locator(".banner");
  expect(await banner.innerText()).toBe(
    "The cluster is up, but the handler invoicing is failing in 1 log, and keeps trying. What to do",
  );
  await banner.getByRole("link", { name: "invoicing" }).click();
  const chart = page.getByRole("figure");
  await log("sales/3").append([{ json: 1 }, { json: 2 }]);
  await chart.filter({ hasText: "highest 3 records 3" }).waitFor();
  await page.getByRole("link", { name: "record 0" }).click();
  expect(await page.locator(".records pre").textContent()).toBe("-1");
  await act(page.getByRole("article", { name: "invoicing" }), "Replay", async (dialog) => {
    await dialog.getByLabel("From record").fill("1");
    // The dialog refuses a replay until it has shown how many records that repeats.
    await dialog.locator('input[name="counted"][value="1"]').waitFor({ state: "attached" });
  });
  await page.goBack();
  await chart.filter({ hasText: "highest 3 records 0" }).waitFor();
  await page.close();
});

test("a log shows its state and its timers, and a dead letter its refused output", async () => {
  await log("reports").append({ json: 0 }, { close: true });
  await log("sales/4").append([{ json: 5 }, { json: 1_000 }]);
  const opened = await openView(browser, cluster.url, "logs/sales/4");
  const card = opened.page.getByRole("article", { name: "Handler audit" }).filter({ hasText: "Timers2" });
  await card.getByText("State and timers of this log").click();
  await card.filter({ hasText: /"total": 1005.+in 3 d for reviews.+"review": ?1000/s }).waitFor();
  await card.filter({ hasText: /recount is due .+ and repeats every 7 ?d/ }).waitFor();
  await expectSound(opened);
  await card.getByRole("link", { name: "1 open" }).click();
  const letter = opened.page.getByRole("listitem").filter({ hasText: "An output of record 1 of sales/4" });
  expect(await letter.innerText()).toMatch(/to reports: log-closed.+"report": ?1000/s);
  await opened.page.close();
});

test("a handler shows its last failed call, which leaves nothing to skip", async () => {
  const audit = new Timberline({ url: cluster.url }).handler("audit");
  await expect(audit.call("sales/5", { json: "many" })).rejects.toThrow("call-failed");
  const opened = await openView(browser, cluster.url, "logs/sales/5");
  const card = opened.page.getByRole("article", { name: "Handler audit" });
  await card.filter({ hasText: /last failed call was record 0 of sales\/5.+NaN/s }).waitFor();
  await expectSound(opened);
  expect(await card.getByRole("button").allTextContents()).toEqual(["Pause"]);
  await opened.page.close();
});

test("a handler that is no longer in the code is deleted", async () => {
  await cluster.stop();
  await withCluster({ data: join(cluster.directory, "data"), nodes: 3, port: 0 }, async ({ url }) => {
    const { page } = await openView(browser, url, "handlers");
    for (const name of ["audit", "invoicing"])
      await act(page.getByRole("article", { name }).filter({ hasText: "removed" }), "Delete");
    await page.getByText("There are no handlers.").waitFor();
    await page.close();
  });
});
