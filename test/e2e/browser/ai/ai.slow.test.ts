import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import getPort from "get-port";
import type { Page } from "playwright-core";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { Run } from "../../../support/cli/program.ts";
import { useCluster } from "../../../support/cluster/local-cluster.ts";
import { useChromium } from "../chromium.ts";
import { buildGuides } from "./guides.ts";

const cluster = useCluster({ nodes: 1 });
const browser = useChromium();
const libraries = ["useChat", "assistant-ui"];

/** The calls of the fake model. The test writes each answer to its call. */
const calls: ServerResponse[] = [];
const model = createServer((_, response) => {
  response.flushHeaders();
  calls.push(response);
});

let port: number;
let app: Run;

async function startApp(): Promise<void> {
  const env = { PORT: String(port), MODEL_URL: `http://127.0.0.1:${(model.address() as AddressInfo).port}` };
  app = new Run(spawn(process.execPath, ["server.mjs"], { cwd: cluster.directory, env }));
  await app.until("stdout", /Ready/);
}

async function killApp(): Promise<void> {
  app.child.kill("SIGKILL");
  await app.ended;
}

beforeAll(async () => {
  await once(model.listen(0, "127.0.0.1"), "listening");
  await buildGuides(cluster.directory, cluster.url);
  port = await getPort({ host: "127.0.0.1" });
  await startApp();
});

afterAll(async () => {
  await killApp();
  model.close();
});

async function open(library: string, chat: string): Promise<Page> {
  const { page } = await browser.open(`http://127.0.0.1:${port}/${library}?id=${library}-${chat}`);
  onTestFinished(() => page.close());
  return page;
}

async function send(page: Page, question: string): Promise<void> {
  await page.fill("input", question);
  await page.press("input", "Enter");
}

/** Sends a question, and returns the model's call for it. */
async function ask(page: Page, question: string): Promise<ServerResponse> {
  const called = once(model, "request");
  await send(page, question);
  return (await called)[1];
}

/** How often a page has been told whether an answer runs. In `StrictMode` it asks twice when it loads. */
async function looksOf(page: Page): Promise<number> {
  const looks = (await page.requests()).filter((request) => request.url().includes("/api/chat"));
  return (await Promise.all(looks.map((look) => look.response()))).length;
}

const textsOf = (page: Page) => page.locator("p").allTextContents();

async function shows(pages: readonly Page[], answer: string): Promise<void> {
  for (const page of pages) await expect.poll(async () => (await textsOf(page)).at(-1)).toBe(answer);
}

async function areIdle(pages: readonly Page[]): Promise<void> {
  for (const page of pages) {
    await page.getByText("Stop").waitFor({ state: "hidden" });
    expect(await page.getByRole("alert").allTextContents()).toEqual([]);
  }
}

test.for(libraries)(
  "%s: an answer goes on through a reload, and a second viewer can stop the next one",
  async (library) => {
    const callsBefore = calls.length;
    const first = await open(library, "1");
    const call = await ask(first, "Why?");
    call.write("One ");
    await shows([first], "One ");
    await first.reload();
    const viewers = [first, await open(library, "1")];
    call.write("two ");
    await shows(viewers, "One two ");
    await fetch(`http://127.0.0.1:${port}/cut`).catch(() => {});
    call.end("three.");
    await shows(viewers, "One two three.");
    await areIdle(viewers);
    for (const page of viewers) expect(await textsOf(page)).toEqual(["Why?", "One two three."]);

    const next = await ask(first, "And then?");
    const aborted = once(next, "close");
    next.write("Four ");
    await shows([first], "Four ");
    const [, second = first] = viewers;
    await second.goto(first.url());
    await shows([second], "Four ");
    await second.getByText("Stop").click();
    await aborted;
    await areIdle(viewers);
    await shows(viewers, "Four ");
    expect(calls).toHaveLength(callsBefore + 2);
    await first.reload();
    await expect.poll(() => textsOf(first)).toEqual(["Why?", "One two three.", "And then?", "Four "]);
  },
);

test("of two tabs that send at once, one gets the answer and the other one an error", async () => {
  const tabs = [await open("useChat", "2"), await open("useChat", "2")];
  // A tab that finds the other tab's answer while it loads would replace that answer.
  for (const tab of tabs) await expect.poll(() => looksOf(tab)).toBe(2);
  const callsBefore = calls.length;
  const called = once(model, "request");
  await Promise.all(tabs.map((tab) => send(tab, "Who?")));
  const [, call] = await called;
  const alerts = async () =>
    (await Promise.all(tabs.map((tab) => tab.getByRole("alert").allTextContents()))).flat();
  await expect.poll(alerts).toEqual(["Another answer in this chat is still running."]);
  call.end("Me.");
  await expect.poll(async () => (await Promise.all(tabs.map(textsOf))).flat()).toContain("Me.");
  expect(calls).toHaveLength(callsBefore + 1);
});

test("when the writer dies, the viewers keep the text and get an error, and the chat takes a new question", async () => {
  const pages: Page[] = [];
  for (const library of libraries) {
    const page = await open(library, "3");
    pages.push(page);
    (await ask(page, "Why?")).write("Half ");
    await shows([page], "Half ");
  }
  await killApp();
  await startApp();
  for (const page of pages) {
    await page.getByRole("alert").getByText("The answer was interrupted.").waitFor();
    await shows([page], "Half ");
  }
  const [page] = pages;
  if (page === undefined) throw new Error("There is no page.");
  (await ask(page, "Again?")).end("Whole.");
  await shows([page], "Whole.");
});
