import { gzipSync } from "node:zlib";
import { sign } from "hono/jwt";
import { expect, test } from "vitest";
import { files, script } from "../../../../dist/dashboard/files.js";
import { Timberline } from "../../../../src/client/index.ts";
import { TIMBERLINE_JWT_SECRET } from "../../../support/cluster/admin.ts";
import { useCluster } from "../../../support/cluster/local-cluster.ts";
import { useChromium } from "../chromium.ts";
import { expectInSight, expectSound, openView } from "./seen-page.ts";

const token = "an-administrator";
const cluster = useCluster({ vars: { TIMBERLINE_ADMIN_TOKEN: token, TIMBERLINE_JWT_SECRET } });
const browser = useChromium();

test("the dashboard asks for a token, says why it is refused, and keeps it only if it is told to", async () => {
  const opened = await browser.open(cluster.url);
  const { page } = opened;
  const tokenField = page.getByLabel("Token", { exact: true });
  const map = page.getByRole("img", { name: "Map of the nodes" });
  await tokenField.fill("another");
  await page.getByRole("button", { name: "Continue" }).click();
  await page.waitForSelector("h1:text('This token does not work')");
  await expectInSight(page);
  await expectSound(opened);

  await tokenField.fill(token);
  await page.getByRole("button", { name: "Continue" }).click();
  await map.waitFor();
  await page.reload();
  await tokenField.fill(token);
  await page.getByLabel("Keep it until this tab is closed").check();
  await page.getByRole("button", { name: "Continue" }).click();
  await map.waitFor();
  await page.reload();
  await map.waitFor();

  await new Timberline({ url: cluster.url, token }).log("a").create();
  await page.goto(`${cluster.url}/#/logs/a`);
  await page.getByText("The log has no records now.").waitFor();
  await page.getByRole("button", { name: "Forget token" }).click();
  await tokenField.waitFor();
  await page.reload();
  await tokenField.waitFor();
  await page.close();
});

test("the dashboard offers only what the token allows", async () => {
  const orders = new Timberline({ url: cluster.url, token }).log("shop/orders");
  await orders.create();
  await orders.consumer("billing").write({ position: 0 });
  const changesOf = async (actions: readonly string[]): Promise<readonly string[]> => {
    const { page } = await browser.open(`${cluster.url}/#/logs/shop%2Forders`);
    await page
      .getByLabel("Token", { exact: true })
      .fill(await sign({ actions, prefix: "shop/" }, TIMBERLINE_JWT_SECRET, "HS256"));
    await page.getByRole("button", { name: "Continue" }).click();
    await page.getByText("The log has no records now.").waitFor();
    await page.getByText("billing").first().waitFor();
    await page.getByRole("banner").getByText("Serving").waitFor();
    expect(await page.getByRole("link", { name: "Cluster" }).count()).toBe(0);
    expect(await page.getByRole("alert").count()).toBe(0);
    const changes = await page.locator("[aria-haspopup=dialog], form.append h2").allTextContents();
    await page.close();
    return changes;
  };
  expect(await changesOf(["read"])).toEqual([]);
  expect(await changesOf(["read", "append"])).toEqual(["Fence …", "Append a record"]);
  expect(await changesOf(["read", "close"])).toEqual(["Close the log …"]);
  expect(await changesOf(["read", "consume"])).toEqual([expect.stringContaining("Move")]);
});

test("a token with `create` makes a log in the dashboard", async () => {
  const { page } = await browser.open(`${cluster.url}/#/logs`);
  const creator = await sign({ actions: ["read", "create"], prefix: "new/" }, TIMBERLINE_JWT_SECRET, "HS256");
  await page.getByLabel("Token", { exact: true }).fill(creator);
  await page.getByRole("button", { name: "Continue" }).click();
  await page.getByRole("button", { name: "New log" }).click();
  const name = page.getByRole("dialog").getByLabel("Name");
  await name.fill("new/a");
  await name.press("Enter");
  await page.getByText("The log has no records now.").waitFor();
  await page.close();
});

test("the guide for incidents is shown without a token", async () => {
  const { page } = await browser.open(cluster.url);
  await page.getByLabel("Token", { exact: true }).waitFor();
  await page.goto(`${cluster.url}/#/incidents`);
  await page.locator(".guide h2").first().waitFor();
  await page.close();
});

test("the policy of the dashboard runs no script but its own", async () => {
  const { page } = await browser.open(cluster.url);
  const violated = await page.evaluate(
    () =>
      new Promise((resolve) => {
        document.addEventListener("securitypolicyviolation", ({ violatedDirective }) =>
          resolve(violatedDirective),
        );
        const inline = document.createElement("script");
        inline.textContent = "document.title = 'changed'";
        document.head.append(inline);
      }),
  );
  expect(violated).toBe("script-src-elem");
  expect(await page.title()).not.toBe("changed");
  await page.close();
});

test("a file of the dashboard may be kept for ever", async () => {
  const { headers } = await fetch(`${cluster.url}/dashboard/${script}`);
  expect(headers.get("Content-Type")).toBe("text/javascript; charset=utf-8");
  expect(headers.get("Cache-Control")).toContain("immutable");
  expect((await fetch(`${cluster.url}/dashboard/toString`)).status).toBe(404);
});

// An operator may open it on a phone during an outage. At 1.6 Mbit/s, this much loads within a second.
test("the dashboard is small: all its files have less than 150 KB, compressed", () => {
  const bytes = Object.values(files).reduce((sum, text) => sum + gzipSync(text).length, 0);
  expect(bytes).toBeLessThan(150_000);
});

test("an unknown place shows the first view", async () => {
  const { page } = await openView(browser, cluster.url, "nowhere/%");
  await page.close();
});
