import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { useCluster } from "../../../support/cluster/local-cluster.ts";
import { useChromium } from "../chromium.ts";
import { expectInSight, expectSound, openView, sizes } from "./seen-page.ts";

const local = useCluster({
  entryPoint: fileURLToPath(new URL("../../../support/workers/monitoring/worker.ts", import.meta.url)),
  vars: { TIMBERLINE_ELECTION_TIMEOUT_MS: "4000", TIMBERLINE_HEARTBEAT_MS: "200" },
});
const browser = useChromium();

const setNewNode = (fault: string) => fetch(`${local.url}/faults/3/${fault}?shard=8`, { method: "POST" });

test("a shard is split after a warning, and the dashboard shows how far that is", async () => {
  const opened = await openView(browser, local.url, "cluster");
  const { page } = opened;
  await setNewNode("down");
  const button = page.getByRole("button", { name: "Split" });
  await button.click();
  const dialog = page.getByRole("dialog");
  await dialog.getByText("Shards can't be merged again").waitFor();
  await dialog.getByRole("button", { name: "Split" }).click();
  await dialog.waitFor({ state: "detached" });
  await page.getByText(/step 1 of 3: .* It is waiting for node 3 \(\w+\) of shard 8\./).waitFor();
  expect(await button.isDisabled()).toBe(true);
  await setNewNode("none");
  await page.getByRole("heading", { name: "2 shards" }).waitFor();
  await page.getByText(/step \d of 3/).waitFor({ state: "detached" });
  await expectInSight(page);
  await expectSound(opened);
  // A phone has no room for the head of a table.
  await page.setViewportSize(sizes[1]);
  const labels = await page
    .locator("tbody tr")
    .first()
    .evaluate(({ children }) => Array.from(children, (cell) => getComputedStyle(cell, "::before").content));
  expect(labels.join()).toMatch(/Shard.*Leader.*State.*Nodes down.*Storage/);
});
