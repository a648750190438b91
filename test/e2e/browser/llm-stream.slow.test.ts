import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { crashLeader } from "../../../src/tools/local/requests.ts";
import { useSite } from "../../support/examples/site.ts";
import { useChromium } from "./chromium.ts";

const site = useSite("llm-stream", { PASSWORD: "secret" });
const browser = useChromium({ username: "ann", password: "secret" });

async function ask(page: Page, question: string): Promise<void> {
  await page.fill("input", question);
  await page.click("text=Ask");
}

const seen = (page: Page, text: RegExp) => page.locator("output", { hasText: text }).waitFor();
const textOf = (page: Page) => page.locator("output").textContent();

test("an answer goes on through a reload, a lost connection and a crashed leader, and each page has all of it", async () => {
  const { page } = await browser.open(site.url);
  await ask(page, "why?");
  await seen(page, / 5 /);
  await page.reload();
  await page.context().setOffline(true);
  await crashLeader(site.url);
  await page.context().setOffline(false);
  const other = await browser.open(page.url());
  const numbers = Array.from({ length: 100 }, (_, i) => `${i + 1} `).join("");
  for (const reader of [page, other.page]) {
    await seen(reader, / 100 /);
    expect((await textOf(reader))?.split("\n")[1]).toBe(numbers);
  }
});

test("an answer that is stopped ends for each page", async () => {
  const { page } = await browser.open(site.url);
  await ask(page, "why not?");
  await seen(page, / 3 /);
  const other = await browser.open(page.url());
  await page.click("text=Stop");
  for (const reader of [page, other.page]) await reader.locator("text=Stop").waitFor({ state: "hidden" });
  expect(await textOf(page)).toBe(await textOf(other.page));
  expect(await textOf(page)).not.toContain(" 100 ");
  // No answer is running.
  const id = new URL(page.url()).searchParams.get("chat");
  expect(await page.evaluate(async (url) => (await fetch(url)).status, `chats/${id}`)).toBe(204);
  // Only its owner finds it.
  for (const [user, status] of Object.entries({ ann: 200, bob: 204 })) {
    const headers = { Authorization: `Basic ${btoa(`${user}:secret`)}` };
    expect((await fetch(`${site.url}/chats/${id}?answer=newest`, { headers })).status).toBe(status);
  }
});

test("a question is refused if it comes from another site, or is too large", async () => {
  const post = (Origin: string, body: string | null) => {
    const headers = { Origin, Authorization: `Basic ${btoa("ann:secret")}` };
    return fetch(`${site.url}/chats/1`, { method: "POST", headers, body });
  };
  expect((await post("https://other.example", null)).status).toBe(403);
  expect((await post(site.url, "x".repeat(20_000))).status).toBe(413);
});
