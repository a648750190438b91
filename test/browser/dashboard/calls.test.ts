import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { useCluster } from "../../cluster/local-cluster.ts";
import { useChromium } from "../chromium.ts";
import { expectSound, openView } from "./seen-page.ts";

const cluster = useCluster({ entryPoint: fileURLToPath(new URL("../worker/handlers.ts", import.meta.url)) });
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
