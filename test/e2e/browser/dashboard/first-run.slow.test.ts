import { sign } from "hono/jwt";
import type { Page } from "playwright-core";
import { describe, expect, onTestFinished, test } from "vitest";
import { Timberline } from "../../../../src/client/index.ts";
import { TIMBERLINE_JWT_SECRET } from "../../../support/cluster/admin.ts";
import { useCluster } from "../../../support/cluster/local-cluster.ts";
import { type OpenPage, useChromium } from "../chromium.ts";
import { expectInSight, expectSound } from "./seen-page.ts";

const browser = useChromium();
const token = "an-administrator";

async function open(url: string, signInWith?: string): Promise<OpenPage> {
  const opened = await browser.open(url);
  onTestFinished(() => opened.page.close());
  if (signInWith === undefined) return opened;
  await opened.page.getByLabel("Token", { exact: true }).fill(signInWith);
  await opened.page.getByRole("button", { name: "Continue" }).click();
  return opened;
}

const mapOf = (page: Page) => page.getByRole("img", { name: "Map of the nodes" });
const demoOf = (page: Page) => page.getByRole("region", { name: "Try a failover" });
const press = (page: Page, name: string) => demoOf(page).getByRole("button", { name }).click();

// The tests of each cluster begin with those that need it empty.
describe("a local cluster", () => {
  const cluster = useCluster();

  test("shows its logs at #/logs, even if it has none", async () => {
    const { page } = await open(`${cluster.url}/#/logs`);
    await page.getByText("There are no logs yet.").waitFor();
    expect(page.url()).toBe(`${cluster.url}/#/logs`);
  });

  test("opens on its map while it is empty, where a record survives the crash of the leader", async () => {
    const opened = await open(cluster.url);
    const { page } = opened;
    const client = new Timberline({ url: cluster.url });
    await mapOf(page).waitFor();
    await press(page, "Append a sample record");
    await demoOf(page).getByText("Appended record 0").waitFor();
    const [record] = (await client.log("sample").page()).records;
    expect(record?.data).toMatch(/^first light at /);
    const before = await client.cluster().status();

    await press(page, "Crash the leader");
    const outcome = demoOf(page).getByText(`Record 0 survived: “${record?.data}”.`);
    const [, crashed, leader, term] =
      /^Node (\d) crashed, and node (\d) took over in term (\d+)\./.exec(await outcome.innerText()) ?? [];
    expect(Number(term)).toBeGreaterThan(before.term);
    expect(leader).not.toBe(crashed);
    await page
      .getByRole("listitem")
      .getByText(/Node \d leads now/)
      .first()
      .waitFor();
    await page.getByText("All is well").waitFor();
    await expectSound(opened);
    await expectInSight(page);

    await page.reload();
    await mapOf(page).waitFor();
  });
});

describe("a local cluster of one node, with tokens", () => {
  const cluster = useCluster({ nodes: 1, vars: { TIMBERLINE_ADMIN_TOKEN: token, TIMBERLINE_JWT_SECRET } });
  const signed = (actions: readonly string[], prefix: string) =>
    sign({ actions, prefix }, TIMBERLINE_JWT_SECRET, "HS256");

  test.each([
    { actions: ["read", "append"], prefix: "" },
    { actions: ["read", "append", "admin"], prefix: "shop/" },
  ])("opens on its logs for a token that can't crash it: %j", async ({ actions, prefix }) => {
    const { page } = await open(cluster.url, await signed(actions, prefix));
    await page.getByText("There are no logs yet.").waitFor();
  });

  test("offers no crash to a token without admin", async () => {
    const { page } = await open(`${cluster.url}/#/cluster`, await signed(["read", "append"], ""));
    await mapOf(page).waitFor();
    expect(await demoOf(page).count()).toBe(0);
  });

  test("opens on its logs once it has one, and still offers the crash, after which its node restarts", async () => {
    await new Timberline({ url: cluster.url, token }).log("orders").create();
    const { page } = await open(cluster.url, token);
    await page.getByRole("link", { name: "orders" }).waitFor();
    await page.goto(`${cluster.url}/#/cluster`);
    await demoOf(page).getByText("no spare node").waitFor();
    await press(page, "Append a sample record");
    await demoOf(page).getByText("Appended record 0").waitFor();
    await press(page, "Crash the leader");
    await demoOf(page)
      .getByText(/^Node 1 crashed, restarted and leads again, in term \d+\. Record 0 survived/)
      .waitFor();
  });
});

describe("a deployed cluster", () => {
  const cluster = useCluster({ nodes: 1, vars: { TIMBERLINE_ADMIN_TOKEN: token, TIMBERLINE_LOCAL: "off" } });

  test("opens on its logs though it is empty, and has no crash button", async () => {
    const { page } = await open(cluster.url, token);
    await page.getByText("There are no logs yet.").waitFor();
    await page.getByRole("link", { name: "Cluster", exact: true }).click();
    await mapOf(page).waitFor();
    expect(await page.getByRole("button", { name: /crash|sample/i }).count()).toBe(0);
  });
});
