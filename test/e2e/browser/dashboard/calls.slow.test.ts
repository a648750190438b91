import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { Timberline } from "../../../../src/client/index.ts";
import { useCluster } from "../../../support/cluster/local-cluster.ts";
import { useChromium } from "../chromium.ts";
import { expectInSight, expectSound, openView } from "./seen-page.ts";

const cluster = useCluster({
  entryPoint: fileURLToPath(new URL("../../../support/workers/browser/handlers.ts", import.meta.url)),
});
const browser = useChromium();

test("a log shows what became of each call, and who emitted a record", async () => {
  const client = new Timberline({ url: cluster.url });
  const invoicing = client.handler("invoicing");
  const call = (json: number) => invoicing.call("sales/1", { json });
  await expect(call(0)).rejects.toThrow("no price");
  await call(5);
  await client.log("sales/1").append({ json: 6 });
  await expect(call(0)).rejects.toThrow("no price");
  const opened = await openView(browser, cluster.url, "logs/sales/1");
  const { page } = opened;
  const badges = () => page.locator(".records .badge").allTextContents();
  const ended = ["call failed", "call returned", "call failed"];
  await expect.poll(badges).toEqual(ended);

  await invoicing.pause();
  const waiting = call(7);
  await expect.poll(badges).toEqual([...ended, "call waiting"]);
  await page.getByText("call failed").first().click();
  await page.locator(".records").getByText("The sale has no price").waitFor();
  await expectSound(opened);
  await invoicing.resume();
  await waiting;
  await expect.poll(badges).toEqual([...ended, "call returned"]);

  await page.goto(`${cluster.url}/#/logs/invoices`);
  await expect.poll(badges).toEqual(Array(3).fill("emitted by invoicing"));
  await page.close();
});

test("each call says who made it, whatever that name is", async () => {
  const client = new Timberline({ url: cluster.url });
  const plain = [
    "anna",
    "W".repeat(200),
    "<img src=x onerror=alert(1)>",
    "דנה 12",
    `Z${"\u0489".repeat(30)}`,
  ];
  // The other handler of this log makes a dead letter of each.
  for (const caller of [undefined, ...plain, "\u202eanna\n"])
    await client.handler("audit").call("sales/2", { json: 0 }, { caller });
  const opened = await openView(browser, cluster.url, "logs/sales/2");
  const { page } = opened;
  const badges = page.getByText("call returned");
  await expect.poll(() => badges.count()).toBe(7);
  const shown = [...plain, "\\u202eanna^J"];
  expect(await page.locator("summary .caller bdi").allTextContents()).toEqual(shown);

  await badges.nth(2).click();
  await expect.poll(() => page.locator(".whole .call").textContent()).toBe(`A call to audit by ${plain[1]}`);
  await expectSound(opened);
  await expectInSight(page);

  await page.goto(`${cluster.url}/#/handlers/invoicing`);
  await expect.poll(() => page.locator(".reader .caller bdi").allTextContents()).toEqual(shown);
  await expectInSight(page);
  await page.close();
});
