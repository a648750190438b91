import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { useCluster } from "../../../support/cluster/local-cluster.ts";
import { useChromium } from "../chromium.ts";
import { expectSound } from "./seen-page.ts";

const entryPoint = fileURLToPath(new URL("../../../support/workers/library/worker.ts", import.meta.url));
const cluster = useCluster({ entryPoint });
const browser = useChromium();

test("within a Worker of one's own the dashboard works below its path, for the users of that site", async () => {
  const opened = await browser.open(cluster.url);
  const { page } = opened;
  await page.context().addCookies([{ name: "user", value: "ada", url: cluster.url }]);
  await page.goto(`${cluster.url}/log`);
  await page.getByText("There are no logs yet.").waitFor();
  await page.getByText("-- 'ada/hello'").waitFor();
  await page.getByRole("button", { name: "New log" }).click();
  const name = page.getByLabel("Name", { exact: true });
  expect(await name.inputValue()).toBe("ada/");
  await name.fill("ada/notes");
  await page.getByRole("dialog").getByRole("button", { name: "New log" }).click();
  await page.getByText("The log has no records now.").waitFor();
  await page.getByLabel("Value").fill('"mine"');
  await page.getByRole("button", { name: "Append" }).click();
  await page.locator(".records").getByText('"mine"').first().waitFor();
  await expectSound(opened);
  await page.close();
});

test("a user who may only read is not offered a new log", async () => {
  const { page } = await browser.open(cluster.url);
  await page.context().addCookies([{ name: "user", value: "guest", url: cluster.url }]);
  await page.goto(`${cluster.url}/log`);
  await page.getByText("There are no logs yet.").waitFor();
  await expect.poll(() => page.getByRole("button", { name: "New log" }).count()).toBe(0);
  expect(await page.getByText("timberline append").count()).toBe(0);
  await page.close();
});
