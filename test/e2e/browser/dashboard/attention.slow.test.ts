import { expect, test } from "vitest";
import { IDLE_AFTER_MS, IDLE_POLL_MS } from "../../../../src/dashboard/intervals.ts";
import { useCluster } from "../../../support/cluster/local-cluster.ts";
import { useChromium } from "../chromium.ts";

const cluster = useCluster();
const browser = useChromium();

test("a page that nobody uses asks once a minute, and says so until somebody comes back", async () => {
  const { page } = await browser.open("about:blank");
  await page.clock.install();
  await page.goto(`${cluster.url}/#/cluster`);
  await page.waitForSelector("h1:text('Cluster main')");
  await page.clock.fastForward(IDLE_AFTER_MS);
  const notice = page.getByText("once a minute");
  await notice.waitFor();

  const now = () => page.evaluate(() => Date.now());
  const beganAt = await now();
  let asked = 0;
  page.on("request", (request) => {
    if (new URL(request.url()).pathname === "/v1/cluster") asked += 1;
  });
  // The first two questions may be those of the change.
  while (asked < 4) {
    await page.clock.runFor(2_000);
    await (await fetch(`${cluster.url}/v1/cluster`)).text();
  }
  expect((await now()) - beganAt).toBeGreaterThan(IDLE_POLL_MS);

  await page.mouse.move(10, 10);
  await notice.waitFor({ state: "detached" });
});
