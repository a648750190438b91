import { expect, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { useCluster } from "../../cluster/local-cluster.ts";
import { useChromium } from "../chromium.ts";
import { expectInSight, expectSound, openView } from "./seen-page.ts";

const cluster = useCluster();
const browser = useChromium();

test("a webhook that fails is in the verdict, and in the view of the subscriptions", async () => {
  const client = new Timberline({ url: cluster.url });
  await client.subscription("mailer").create({ pattern: "mail/*", webhook: `${cluster.url}/no-webhook` });
  await client.subscription("billing").create({ logs: ["orders"], wakeLog: "wake/pool" });
  await client.log("mail/1").append({ json: 1 });
  const opened = await openView(browser, cluster.url, "cluster");
  const { page } = opened;
  await page.getByText("The subscription mailer has been failing for").waitFor();
  await page.getByRole("link", { name: "Subscriptions" }).click();
  await page.getByRole("row", { name: /mailer.*no-webhook failing for/ }).waitFor();
  expect(await page.getByRole("row", { name: "billing" }).textContent()).toContain("active");
  await expectSound(opened);
  await expectInSight(page);
  await page.close();
});
