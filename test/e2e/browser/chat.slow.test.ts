import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { crashLeaderOf } from "../../support/examples/crash.ts";
import { startExample } from "../../support/examples/example.ts";
import { useSite } from "../../support/examples/site.ts";
import { useChromium } from "./chromium.ts";

/** Only with this many shards is the room outside of the first one. */
const shards = 16;
const site = useSite("chat", {
  TIMBERLINE_SHARDS: String(shards),
  PASSWORD: "people",
  AGENT_PASSWORD: "robots",
});
const browser = useChromium({ username: "ann", password: "people" });

async function say(page: Page, text: string): Promise<void> {
  await page.fill("input", text);
  await page.press("input", "Enter");
}

const seen = (page: Page, text: string) => page.waitForSelector(`li:text-is("${text}")`);

test("the chat of examples/: people and an agent read the same, each message once, whatever crashes meanwhile", async () => {
  startExample({ ROOM_URL: site.url, AGENT_PASSWORD: "robots" }, "projects/chat/agent.js");
  const { page, errors } = await browser.open(site.url);
  await say(page, "@agent hello");
  await seen(page, "agent: ann, your message has 12 characters.");

  await Promise.all([crashLeaderOf(site.url, "room", shards), say(page, "is anybody there?")]);
  await seen(page, "ann: is anybody there?");

  // The message is stored, but the page is loaded again before it knows that.
  await page.route("**/messages/*", async (route) => {
    await route.fetch();
    await page.unroute("**/messages/*");
    await page.reload();
  });
  await say(page, "once");
  await seen(page, "ann: once");
  await page.waitForSelector("input:not([readonly])");
  await say(page, "the end");

  const expected = [
    "ann: @agent hello",
    "agent: ann, your message has 12 characters.",
    "ann: is anybody there?",
    "ann: once",
    "ann: the end",
  ];
  const other = await browser.open(site.url);
  for (const reader of [page, other.page]) {
    await seen(reader, "ann: the end");
    expect(await reader.locator("li").allTextContents()).toEqual(expected);
  }
  expect(errors).toEqual([]);
});

test("the chat of examples/ lets nobody in without the password, and people can't write another one's name", async () => {
  const as = (login: string, method: string, path: string) =>
    fetch(site.url + path, { method, headers: { Authorization: `Basic ${btoa(login)}` } });
  expect((await as("ann:wrong", "GET", "/")).status).toBe(401);
  expect((await as("agent:people", "GET", "/")).status).toBe(401);
  expect((await as("ann:people", "POST", "/log/v1/logs/room/records")).status).toBe(403);
});

test("the chat of examples/ refuses a large message and a bad id", async () => {
  const init = { method: "PUT", headers: { Authorization: `Basic ${btoa("ann:people")}` } };
  expect((await fetch(`${site.url}/messages/a,b`, init)).status).toBe(404);
  expect((await fetch(`${site.url}/messages/a`, { ...init, body: "x".repeat(5_000) })).status).toBe(413);
});

test("the chat of examples/ saves a snapshot, from which a page knows who wrote long ago", async () => {
  const log = new Timberline({ url: site.url }).log("room");
  await log.create();
  await log.append(
    Array.from({ length: 120 }, (_, i) => ({ json: { name: i === 0 ? "bob" : "eve", text: `${i}` } })),
  );
  const headers = { Authorization: `Basic ${btoa("ann:people")}` };
  await fetch(`${site.url}/messages/last`, { method: "PUT", body: "the last", headers });
  await expect.poll(() => log.snapshot()).not.toBeNull();
  await log.trim(120);
  const { page } = await browser.open(site.url);
  await seen(page, "ann: the last");
  expect([await page.locator("li").count(), await page.textContent("p")]).toEqual([
    100,
    expect.stringContaining("bob, eve"),
  ]);
});
