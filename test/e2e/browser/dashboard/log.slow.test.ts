import { readFile } from "node:fs/promises";
import type { Locator, Page } from "playwright-core";
import { beforeEach, describe, expect, test } from "vitest";
import { pack } from "../../../../src/base/packed.ts";
import { type Log, Timberline } from "../../../../src/client/index.ts";
import { useCluster } from "../../../support/cluster/local-cluster.ts";
import type { OpenPage } from "../chromium.ts";
import { useChromium } from "../chromium.ts";
import { expectSound, openView, sizes } from "./seen-page.ts";

const cluster = useCluster({ vars: { TIMBERLINE_ARCHIVE_SEGMENT_BYTES: "1000" } });
const browser = useChromium();
let name = "";
let log: Log;
let opened: OpenPage;
let page: Page;

beforeEach(async ({ task }) => {
  // A log that is made anew does not begin at 0 again.
  name = `a/log${task.id}`;
  log = new Timberline({ url: cluster.url }).log(name);
  await log.create();
  await log.append(Array.from({ length: 250 }, (_, n) => ({ json: { n }, headers: { trace: `t${n}` } })));
  opened = await openView(browser, cluster.url, `logs/${encodeURIComponent(name)}`);
  page = opened.page;
  await record(249).waitFor();
  return () => page.close();
});

const record = (seq: number) =>
  page.locator(".records li").filter({ has: page.getByText(seq.toLocaleString("en"), { exact: true }) });
const press = (button: string) => page.getByRole("button", { name: button, exact: true }).click();
/** Opens the dialog of a change of the whole log. */
const choose = async (change: string) => {
  await page.getByRole("button", { name: "Change: " }).click();
  await page.getByRole("button", { name: change }).click();
};
const shown = () => page.locator(".records li").count();

test("the facts of a log say which records are archived, and those are shown as all others", async () => {
  const old = new Timberline({ url: cluster.url }).log("old");
  await old.create({ archive: { afterBytes: 1_000 } });
  await old.append(Array.from({ length: 200 }, (_, n) => ({ data: `record ${n}` })));
  for (let i = 0; i < 20; i += 1) await old.append({ data: "x".repeat(100) });
  await page.goto(`${cluster.url}/#/logs/old`);
  await page.getByText("Archived before").waitFor();
  await page.getByLabel("Go to a record number, or a time").fill("0");
  await press("Go to");
  await page.getByText("record 0", { exact: true }).waitFor();
});

describe("the records of a log", () => {
  test("are not said to be live while none of them comes", async () => {
    await page.route(/\/records/, () => undefined);
    await page.routeWebSocket(/./, () => undefined);
    await page.reload();
    await page.getByText("waiting for records").waitFor();
    expect(await page.getByText("live", { exact: true }).count()).toBe(0);
  });

  test("appear as they come; a pause holds them", async () => {
    expect(await shown()).toBe(100);
    await log.append({ data: "while live" });
    await page.getByText("while live").first().waitFor();

    await press("Pause");
    await log.append({ data: "while paused" });
    await page.getByRole("definition").getByText("252").first().waitFor();
    expect(await page.getByText("while paused").count()).toBe(0);

    await press("Follow");
    await page.getByText("while paused").first().waitFor();
    await expectSound(opened);
  });

  test("are counted in the head as they come, without a new description", async () => {
    await page.route(
      ({ pathname }) => pathname.endsWith(encodeURIComponent(name)),
      () => undefined,
    );
    await log.append({ data: "one more" });
    await record(250).waitFor();
    const facts = await page.locator(".facts").getByRole("definition").allTextContents();
    expect(facts.slice(0, 2)).toEqual(["251", "251"]);
  });

  test("are found by number, by time, and from page to page", async () => {
    const place = page.getByLabel("Go to a record number, or a time");
    await place.fill("120");
    await press("Go to");
    await record(120).waitFor();
    await record(249).waitFor({ state: "detached" });
    expect(await record(219).count()).toBe(1);
    await press("Earlier");
    await record(20).waitFor();
    expect(await record(120).count()).toBe(0);
    await press("Later");
    await record(120).waitFor();

    await place.fill("2000-01-01");
    await press("Go to");
    await record(0).waitFor();
    for (const wrong of ["the beginning", "place 5", "2026-02-31"]) {
      await place.fill(wrong);
      await press("Go to");
      expect(await place.evaluate((input: HTMLInputElement) => input.validationMessage)).toContain(
        "2026-01-31",
      );
    }
    await log.trim(30);
    await place.fill("1");
    await press("Go to");
    await record(30).waitFor();
    await press("Follow");
    await record(249).waitFor();
    const belowPx = (list: Element) => list.scrollHeight - list.scrollTop - list.clientHeight;
    expect(await page.locator(".records").evaluate(belowPx)).toBeLessThan(10);
    await expectSound(opened);
    await page.setViewportSize(sizes[1]);
    await page.reload();
    await record(249).waitFor();
    await page.getByText("Handlers and consumers of this log").waitFor();
    expect(await page.locator(".records").evaluate(belowPx)).toBeLessThan(10);
  });

  test("open, with their headers and their JSON in lines, and are saved byte for byte", async () => {
    await record(249).locator("summary").click();
    const whole = record(249).locator(".whole");
    expect(await whole.locator("pre").textContent()).toBe('{\n  "n": 249\n}');
    expect(await whole.locator("dl").textContent()).toBe("tracet249");
    await page.getByLabel("Open all").check();
    await record(200).locator("pre").waitFor();
    const bytes = new Uint8Array(9_000).map((_, n) => n);
    await log.append([{ bytes }, { data: "to \u202eevlam" }]);
    const [file] = await Promise.all([
      page.waitForEvent("download"),
      record(250).getByRole("button", { name: "Save" }).click(),
    ]);
    expect(file.suggestedFilename()).toBe("record-250.bin");
    expect(await readFile(await file.path())).toEqual(Buffer.from(bytes));
    // It would turn the rest of its line round.
    await page.getByText("to \\u202eevlam").first().waitFor();
    await expectSound(opened);
  });

  test("may come fast and be large: the dashboard keeps few of them", async () => {
    for (let batch = 0; batch < 5; batch++)
      await log.append(Array.from({ length: 1_000 }, (_, n) => ({ json: { batch, n } })));
    await record(5_249).waitFor();
    expect(await shown()).toBe(250);
    await log.append({ data: "wide ".repeat(20_000) });
    await record(5_250).locator("summary").click();
    const whole = record(5_250).locator("pre");
    // Its beginning, and not its end.
    const topOf = async (place: Locator) => (await place.boundingBox())?.y ?? 0;
    expect(await topOf(record(5_250))).toBeGreaterThanOrEqual(await topOf(page.locator(".records")));
    const length = () => whole.evaluate((pre) => pre.textContent.length);
    expect(await length()).toBe(20_000);
    await press("Show all 100,000 characters");
    await page.getByRole("button", { name: "Show all" }).waitFor({ state: "detached" });
    expect(await length()).toBe(100_000);
  });

  test("are filtered by what they contain", async () => {
    await page.getByLabel("Show only the records that contain").fill("T24");
    await page.getByText("10 of 100 loaded records").waitFor();
    expect(await shown()).toBe(10);
  });
});

describe("a record is appended", () => {
  test("with headers, if the conditions hold", async () => {
    await page.getByLabel("Value").fill('{"by": "hand"}');
    await page.getByText("Headers and conditions").click();
    await page.getByLabel("Headers, one per line").fill("source: a page");
    await page.getByLabel("Only if the next number is").fill("7");
    await press("Append");
    expect(await page.getByRole("alert").textContent()).toContain("250");
    await page.getByLabel("Only if the next number is").fill("250");
    await press("Append");
    await page.getByText("Appended as record 250.").waitFor();
    const { records } = await log.page({ from: 250 });
    expect(records).toMatchObject([{ json: { by: "hand" }, headers: { source: "a page" } }]);
  });

  test("as a text; what is not JSON is said", async () => {
    await page.getByLabel("Value").fill("plain");
    await press("Append");
    expect(await page.getByRole("alert").textContent()).toContain("This is not JSON.");
    await page.getByLabel("Text", { exact: true }).check();
    await press("Append");
    await page.getByText("Appended as record 250.").waitFor();
    expect((await log.page({ from: 250 })).records).toMatchObject([{ data: "plain" }]);
  });
});

describe("a log is changed after its dialog has said how:", () => {
  const dialog = () => page.getByRole("dialog");
  const confirm = (button: string) => dialog().getByRole("button", { name: button }).click();

  test("trim and close", async () => {
    await choose("Trim");
    await expectSound(opened);
    await page.getByLabel("Drop all records before").fill("240");
    await confirm("Trim");
    await page.getByText("Trimmed before").waitFor();
    await choose("Close");
    await dialog().getByText("stops accepting records").waitFor();
    await confirm("Cancel");
    expect(await log.describe()).toMatchObject({ earliest: 240, closed: false });
    await choose("Close");
    await confirm("Close the log");
    await page.getByRole("heading", { name: "Append a record" }).waitFor({ state: "detached" });
    expect(await log.describe()).toMatchObject({ closed: true });
  });

  test("fence and fork", async () => {
    await choose("Fence");
    await page.getByLabel("Fencing token (leave empty to clear it)").fill("writer-2");
    await confirm("Fence");
    await page.getByText("writer-2").waitFor();
    await choose("Fork");
    await page.getByLabel("Name of the new log").fill("b");
    await page.getByLabel("With the records before").fill("10");
    await confirm("Fork");
    await page.waitForSelector("h1:text('b')");
    await page.getByText("forked at record 10").waitFor();
    await expectSound(opened);
    await page.getByRole("link", { name }).click();
    await record(249).waitFor();
    await page.getByRole("link", { name: "b", exact: true }).waitFor();
  });

  test("public, and private again", async () => {
    await choose("Make public");
    await confirm("Make public");
    await page.getByText("everybody can read it").waitFor();
    await choose("Make private");
    await confirm("Make private");
    await page.getByText("everybody can read it").waitFor({ state: "detached" });
    expect(await log.describe()).toMatchObject({ public: false });
  });

  test("retention", async () => {
    await log.create({ retention: { ageMs: 90_000, records: null, bytes: null } });
    await page.getByText("90 seconds").waitFor();
    await choose("Set retention");
    expect(await page.getByLabel("Age").inputValue()).toBe("90");
    await page.getByLabel("Age").fill("36");
    await page.getByLabel("Unit").selectOption("hours");
    await dialog().getByLabel("Records").fill("100");
    await expectSound(opened);
    await confirm("Set retention");
    await page.getByText("36 hours, 100 records").waitFor();
    const retention = { ageMs: 129_600_000, records: 100, bytes: null };
    expect(await log.describe()).toMatchObject({ retention });
    await choose("Set retention");
    expect(await page.getByLabel("Age").inputValue()).toBe("36");
    await page.getByLabel("Age").fill("");
    await confirm("Set retention");
    await page.getByRole("definition").getByText("100 records", { exact: true }).waitFor();
  });

  test("delete; and a new one is made", async () => {
    await choose("Delete");
    await confirm("Delete");
    await page.waitForSelector("h1:text('Logs')");
    await press("New log");
    await page.getByLabel("Name", { exact: true }).fill(name);
    await confirm("New log");
    await page.getByText("The log has no records now.").waitFor();
    expect(await log.describe()).toMatchObject({ contentType: "application/json" });
    await expectSound(opened);
  });
});

test("the consumers of a log show how far they are, and are moved", async () => {
  await log.consumer("mailer").write({ position: 200, lease: { holder: "worker-7", ttl_ms: 60_000 } });
  const row = page.getByRole("article", { name: "mailer" });
  await row.getByText("worker-7").waitFor();
  expect(await row.getByRole("definition").first().textContent()).toBe("50");
  await row.getByRole("button", { name: "Move" }).click();
  await page.getByLabel("Next record").fill("100");
  await page.getByRole("dialog").getByRole("button", { name: "Move" }).click();
  await page.getByRole("alert").getByText("worker-7").waitFor();
  await log.consumer("mailer").write({ lease: { holder: "worker-7", ttl_ms: 0 } });
  await page.getByRole("dialog").getByRole("button", { name: "Move" }).click();
  await row.getByText("100", { exact: true }).waitFor();
  await log.trim(101);
  await page.getByText(/before 101 are trimmed.*: mailer/).waitFor();
  await expectSound(opened);
});

test("a new log does not give its limits to a log that has the same name", async () => {
  await page.goto(`${cluster.url}/#/logs`);
  await press("New log");
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Name").fill(name);
  await dialog.getByLabel("Records").fill("1");
  await dialog.getByRole("button", { name: "New log" }).click();
  await dialog.getByText(`There is a log ${name} already`).waitFor();
  expect(await log.describe()).toMatchObject({ earliest: 0, retention: { records: null } });
});

test("a log whose restore has not ended says so", async () => {
  const step = { kind: "begin", start: 0, beyond: 0, createdAt: 1, contentType: null, fork: null };
  const body = new Uint8Array(pack([{ kind: "restore", name: "begun", from: "file", step }]));
  await fetch(`${cluster.url}/v1/cluster/restore`, { method: "POST", body });
  await page.goto(`${cluster.url}/#/logs/begun`);
  await page.getByText("incomplete").waitFor();
});

test("a log's snapshot is shown below its records, and opens like a record", async () => {
  await log.saveSnapshot(200, { json: { sum: 19_900 } });
  await page.reload();
  // If the records arrived in the middle of the click, they would push the snapshot away.
  await record(249).waitFor();
  const section = page.getByRole("region", { name: "Snapshot" });
  await section.getByText("The state before record 200").waitFor();
  await section.locator("summary").click();
  expect(await section.locator("pre").textContent()).toBe('{\n  "sum": 19900\n}');
});
