import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { Timberline } from "../../../../src/client/index.ts";
import { startTimberline } from "../../../../src/tools/testing.ts";
import { useChromium } from "../chromium.ts";
import type { Locator } from "../playwright.ts";
import { expectInSight, expectSound, openView } from "./seen-page.ts";

const data = mkdtempSync(join(tmpdir(), "timberline-states-"));
const worker = join(import.meta.dirname, "../../../support/workers/library/worker-migrating.ts");
const browser = useChromium();
let cluster = await startTimberline({ worker, data });
afterAll(async () => {
  await cluster.stop();
  rmSync(data, { recursive: true });
});

async function deploy(vars: Record<string, string>): Promise<void> {
  await cluster.stop();
  cluster = await startTimberline({ worker, data, vars });
}

const client = () => new Timberline({ url: cluster.url });
const anna = () => client().log("accounts/anna");
const button = (within: Pick<Locator, "getByRole">, name: string) => within.getByRole("button", { name });

test("a handler with state offers to skip its failing record, and no replay", async () => {
  await anna().append([{ json: 1 }, { json: 0 }, { json: 2 }]);
  const opened = await openView(browser, cluster.url, "handlers/ledger");
  const { page } = opened;
  const actions = () => page.getByRole("article").getByRole("button").allTextContents();
  await expect.poll(actions).toEqual(["Pause", "Try now", "Skip"]);
  await expectInSight(page);
  await button(page.getByRole("row"), "Skip").click();
  await page.getByRole("dialog").getByText("skips record 1 of accounts/anna").waitFor();
  await button(page.getByRole("dialog"), "Skip").click();
  await expect.poll(actions).toEqual(["Pause"]);
  await client().handlersIdle();
  expect(await client().handler("ledger").state("accounts/anna")).toEqual({
    state: { balance: 3 },
    position: 3,
  });
  await page.close();
});

test("states are listed on request and by pages, with those that can't be migrated", async () => {
  const logs = Array.from({ length: 26 }, (_, at) => client().log(`accounts/${100 + at}`));
  await Promise.all(logs.map((log) => log.append({ json: 5 })));
  await client().log("accounts/ben").append({ json: -5 });
  await client().handlersIdle();
  await deploy({ VERSION: "3" });
  const opened = await openView(browser, cluster.url, "handlers/ledger");
  const { page } = opened;
  const names = () => page.locator("tbody a").allTextContents();
  await button(page, "Show states").click();
  await expect.poll(names).toEqual(logs.slice(0, 25).map(({ name }) => name));
  await button(page, "Next").click();
  await expect.poll(names).toEqual(["accounts/125", "accounts/anna", "accounts/ben"]);
  expect(await button(page, "Next").isDisabled()).toBe(true);
  expect(await page.getByRole("row", { name: "ben" }).innerText()).toMatch(/-5.+not migrated.+overdrawn/s);
  await client().handler("ledger").call("accounts/anna", { json: 4 });
  await button(page, "Refresh").click();
  await page.getByText('{"balance":7}').click();
  await page.getByText('"balance": 7').waitFor();
  await expectSound(opened);
  await expectInSight(page);
  await button(page, "Previous").click();
  await expect.poll(names).toHaveLength(25);
  await page.close();
});

test("a trim past a handler with state is refused until it is forced", async () => {
  await client().handler("ledger").pause();
  await anna().append([{ json: 1 }, { json: 2 }, { json: 3 }, { json: 4 }]);
  const { page } = await openView(browser, cluster.url, "logs/accounts/anna");
  const dialog = page.getByRole("dialog");
  await button(page, "Change").click();
  await button(page, "Trim").click();
  await dialog.getByLabel("Drop all records before").fill("5");
  await button(dialog, "Trim").click();
  await dialog.getByText("ledger has not handled the records").waitFor();
  expect((await anna().describe()).earliest).toBe(0);
  await dialog.getByLabel("Force the trim").check();
  await button(dialog, "Trim").click();
  await dialog.waitFor({ state: "detached" });
  expect((await anna().describe()).earliest).toBe(5);
  await page.close();
});

test("after a rename, the new handler says why it is blocked, and the old one what it holds back", async () => {
  await deploy({ VERSION: "3", NAME: "balances" });
  await anna().create({ retention: { records: 1 } });
  const opened = await openView(browser, cluster.url, "handlers");
  const { page } = opened;
  await page.locator(".banner").filter({ hasText: "balances is blocked" }).waitFor();
  await page.getByRole("article", { name: "balances" }).getByText("timberline handlers rm ledger").waitFor();
  await page.getByRole("article", { name: "ledger" }).getByText("keeps 2 records of accounts/anna").waitFor();
  await expectSound(opened);
  await expectInSight(page);
  await page.close();
});
