import { expect, test } from "vitest";
import { Timberline } from "../../../../src/client/index.ts";
import { startTimberline } from "../../../../src/tools/testing.ts";
import { Program } from "../../../support/cli/program.ts";
import { useCluster } from "../../../support/cluster/local-cluster.ts";
import { useChromium } from "../chromium.ts";
import { expectSound, openView } from "./seen-page.ts";

const cluster = useCluster();
const browser = useChromium();

test("the dashboard opens on folders and totals, and finds logs by name, size and last write", async () => {
  const client = new Timberline({ url: cluster.url });
  const names = Array.from({ length: 120 }, (_, i) => `many/${String(i).padStart(3, "0")}`);
  await Promise.all(["orders", ...names].map((name) => client.log(name).create()));
  const log = client.log("orders");
  await log.append([{ data: "a" }, { data: "b" }]);
  await log.create({ retention: { records: 1_000 }, public: true });
  await log.close();

  const opened = await openView(browser, cluster.url, "");
  const { page } = opened;
  const asked: string[] = [];
  page.on("request", (request) => asked.push(request.url()));
  const turn = (to: string) => page.getByRole("button", { name: to }).click();
  const row = (name: string) => page.getByRole("row").filter({ hasText: name });
  const rows = (count: number) =>
    page.waitForFunction((wanted) => document.querySelectorAll("tbody tr").length === wanted, count);

  await row("many/").getByText("120 logs").waitFor();
  expect((await page.getByRole("definition").allTextContents()).slice(0, 2)).toEqual(["121", "2"]);
  await page.getByRole("banner").getByText("Healthy").waitFor();
  await page.getByRole("link", { name: "many/" }).click();
  await rows(50);
  await turn("Next");
  await row("050").waitFor();
  await turn("Next");
  await rows(20);
  expect(await page.getByRole("button", { name: "Next" }).isDisabled()).toBe(true);
  await turn("Previous");
  await row("050").waitFor();
  await page.getByRole("link", { name: "050" }).click();
  await page.getByText("The log has no records now.").waitFor();
  expect(asked.filter((url) => /\/logs\/many/.test(url) && !url.includes("050"))).toEqual([]);
  await page.goBack();
  await row("050").waitFor();

  await client.log("many/077").append({ data: "x".repeat(1_000) });
  // A list this long is loaded only on demand.
  await turn("Refresh");
  const first = page.locator("tbody tr").first();
  await page.getByLabel("Order").selectOption("Largest first");
  await first.getByText("077").waitFor();
  await turn("Next");
  await turn("Next");
  await rows(20);
  await client.log("many/005").append({ data: "new" });
  await turn("Refresh");
  await page.getByLabel("Order").selectOption("Newest first");
  await first.getByText("005").waitFor();
  await page.getByRole("heading").getByRole("link", { name: "Logs" }).click();
  await rows(2);

  const search = page.getByLabel("Search names");
  await search.fill("ORD");
  await rows(1);
  expect(await row("orders").getByRole("cell").allTextContents()).toMatchObject({
    0: "ordersclosedpublic",
    1: "1,000 records",
    2: "2",
  });
  await expectSound(opened);
  await search.fill("many/11*");
  await rows(10);
  await search.fill("nothing");
  await page.getByText("No logs match your search.").waitFor();
  await expectSound(opened);
  await page.close();
});

test("an empty list shows a command that makes the first log", async () => {
  await using empty = await startTimberline({ nodes: 1 });
  const { page } = await openView(browser, empty.url, "logs");
  const command = await page.locator(".empty pre").innerText();
  const [, input = "", words = ""] = /^echo '(.+)' \| npx timberline (.+)$/.exec(command) ?? [];
  const unquoted = words.replaceAll("'", "").split(" ");
  expect(await new Program(cluster.directory).pipe(`${input}\n`, ...unquoted)).toMatchObject({
    code: 0,
  });
  await page.reload();
  await page.getByRole("link", { name: "hello" }).click();
  await page.getByText(input, { exact: true }).waitFor();
  await page.close();
});
