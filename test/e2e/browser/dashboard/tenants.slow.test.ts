import { expect, test } from "vitest";
import { Timberline } from "../../../../src/client/index.ts";
import { useCluster } from "../../../support/cluster/local-cluster.ts";
import { useChromium } from "../chromium.ts";
import { expectInSight, expectSound, openView } from "./seen-page.ts";

const cluster = useCluster();
const browser = useChromium();

test("an administrator looks up a tenant, sees what it holds, and limits it", async () => {
  const client = new Timberline({ url: cluster.url });
  await client.log("acme/orders").append({ data: "x" });
  const { page } = await openView(browser, cluster.url, "tenants");
  await page.getByLabel("Prefix").fill("acme/");
  await page.getByRole("button", { name: "Look up" }).click();
  await page.getByRole("button", { name: "Set limits" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Logs").fill("10");
  await dialog.getByLabel("Stored (MiB)").fill("1.5");
  await dialog.getByRole("button", { name: "Set limits" }).click();
  await page.getByText("1 of 10").waitFor();
  const { limits } = await client.cluster().tenant("acme/");
  expect(limits).toEqual({ logs: 10, bytes: 1_572_864, appendsPerSecond: null });
  await page.close();
});

test("refused users are listed, however long their names are", async () => {
  const opened = await openView(browser, cluster.url, "tenants");
  const { page } = opened;
  const refused = ["mallory", "long-".repeat(51)].map((subject) => ({
    subject,
    refusals: 7_310,
    last_refused_at: Date.now(),
  }));
  const tenant = (await (await fetch(`${cluster.url}/v1/cluster/tenants/lots%2F`)).json()) as object;
  await page.route(/tenants\/lots/, (route) =>
    route.fulfill({ json: { ...tenant, refused_subjects: refused } }),
  );
  await page.getByLabel("Prefix").fill("lots/");
  await page.getByRole("button", { name: "Look up" }).click();
  expect(await page.getByRole("row", { name: "mallory" }).innerText()).toMatch(/lots\/\s+7,310/);
  await expectSound(opened);
  await expectInSight(page);
  await page.close();
});
