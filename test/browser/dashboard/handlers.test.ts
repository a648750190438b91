import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { idleAfterMs, idlePollMs } from "../../../src/dashboard/intervals.ts";
import { useCluster } from "../../cluster/local-cluster.ts";
import { useChromium } from "../chromium.ts";
import { expectInSight, expectSound, openView } from "./seen-page.ts";

const cluster = useCluster({ entryPoint: fileURLToPath(new URL("../worker/handlers.ts", import.meta.url)) });
const browser = useChromium();

test("a handler beside its log is paused, resumed and replayed, and its dead letters are read", async () => {
  const client = new Timberline({ url: cluster.url });
  const invoices = async () => (await client.log("invoices").describe()).tail;
  await client.log("sales/1").append([{ json: 0 }, { json: 5 }]);
  await expect.poll(invoices).toBe(1);
  const opened = await openView(browser, cluster.url, "logs/sales/1");
  const { page } = opened;
  const card = page.getByRole("article", { name: "Handler invoicing" });
  const act = async (name: string, from?: string): Promise<void> => {
    await card.getByRole("button", { name }).click();
    if (from) await page.getByLabel("From record").fill(from);
    await page.getByRole("dialog").getByRole("button", { name }).click();
    await page.getByRole("dialog").waitFor({ state: "detached" });
  };
  await card.getByText("The sale has no price").waitFor();
  await act("Pause");
  await client.log("sales/1").append([{ json: 6 }, { json: 7 }]);
  await page.getByRole("button", { name: "Refresh" }).click();
  await expect.poll(() => card.textContent()).toContain("pausedLag2");
  await expectSound(opened);
  await expectInSight(page);
  await act("Resume");
  await expect.poll(invoices).toBe(3);
  await act("Replay", "3");
  await expect.poll(invoices).toBe(4);

  await page.getByRole("link", { name: "Handlers" }).click();
  await page.getByRole("heading", { name: "Handlers" }).waitFor();
  await card.getByRole("link", { name: "1 record" }).click();
  await page.locator("summary").getByText("The sale has no price").click();
  await page.getByText("gave up on record 0 of sales/1").waitFor();
  await page.close();
});

test("a log that is left open asks nothing that wakes the cluster, until somebody comes back", async () => {
  const client = new Timberline({ url: cluster.url });
  await client.log("sales/2").create();
  const { page } = await browser.open("about:blank");
  await page.clock.install();
  await page.goto(`${cluster.url}/#/logs/sales/2`);
  await page.getByRole("article").waitFor();
  await page.clock.fastForward(idleAfterMs);
  await page.getByText("once a minute").waitFor();
  let asked = 0;
  let statuses = 0;
  page.on("request", (request) => (asked += Number(request.url().includes("/v1/handlers"))));
  page.on("requestfinished", (request) => (statuses += Number(/\/cluster(\?|$)/.test(request.url()))));
  // A jump of the clock ends a request in flight, which then comes again. So the page may need some rounds to become quiet.
  const askedAfterWrite = async (log: string, stepMs: number): Promise<number> => {
    asked = 0;
    await client.log(log).append({ json: 1 });
    statuses = 0;
    await expect
      .poll(() => page.clock.fastForward(stepMs).then(() => statuses), { interval: 150 })
      .toBeGreaterThan(2);
    return asked;
  };
  await expect.poll(() => askedAfterWrite("sales/2", idlePollMs / 6), { timeout: 60_000 }).toBe(0);
  await page.mouse.move(10, 10);
  await expect.poll(() => asked).toBeGreaterThan(0);
  // Between regions the question itself may write. So writes elsewhere must not keep the page asking.
  const askedInUse = () => page.keyboard.press("Shift").then(() => askedAfterWrite("elsewhere", 5_000));
  await expect.poll(askedInUse, { timeout: 60_000 }).toBe(0);
  await page.close();
});
