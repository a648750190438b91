import { join } from "node:path";
import { build } from "esbuild";
import type { WebSocket } from "playwright-core";
import { expect, it, onTestFinished } from "vitest";
import { Timberline } from "../../../../src/client/index.ts";
import { CuttingProxy } from "../../../support/client/cutting-proxy.ts";
import { useScene } from "../scene.ts";
import type { Props } from "./page.ts";

// A tenant gets the quota that it has in production. A local cluster's default is a fifth of that.
const scene = await useScene("react", { TIMBERLINE_TENANT_QUOTA: "0.25" });
// React's development build, in which StrictMode runs each render and each effect twice.
const { outputFiles } = await build({
  entryPoints: [join(import.meta.dirname, "page.ts")],
  nodePaths: [join(import.meta.dirname, "../../../node_modules")],
  bundle: true,
  write: false,
});

const feedOf = (id: string) => new Timberline(scene.admin.setting).log(`users/${id}/feed`);
const append = (id: string, ...values: number[]) => feedOf(id).append(values.map((json) => ({ json })));

async function open(props: Props) {
  const { page, errors } = await scene.browser.open(scene.allowed);
  onTestFinished(() => page.close());
  const sockets: WebSocket[] = [];
  page.on("websocket", (socket) => sockets.push(socket));
  await page.addScriptTag({ content: outputFiles[0]?.text ?? "" });
  const options = { url: scene.admin.setting.url, token: await scene.token("users/") };
  return {
    errors,
    sockets,
    html: await page.evaluate(`app.start(${JSON.stringify(options)}, ${JSON.stringify(props)})`),
    render: (next: Props) => page.evaluate(`app.render(${JSON.stringify(next)})`),
    takeCommits: () => page.evaluate("app.commits.splice(0)"),
    shows: (text: string | RegExp) => expect.poll(() => page.evaluate("app.commits.at(-1)")).toMatch(text),
  };
}

it("hydrates, waits for its log on one socket, and renders the end of a burst once", async () => {
  const page = await open({ id: "new" });
  expect(page.html).toBe("new connecting []");
  await page.shows("new live []");
  await page.takeCommits();
  await append("new", ...Array(500).keys());
  await page.shows("499");
  expect(await page.takeCommits()).toEqual(["new live [497,498,499]"]);
  expect([page.sockets.length, page.errors]).toEqual([1, []]);
});

it("never shows the records of the previous log, and reads nothing without a log", async () => {
  await append("ada", 1);
  await append("bob", 2);
  const page = await open({ id: "ada" });
  await page.shows("ada live [1]");
  await page.takeCommits();
  await page.render({ id: "bob" });
  await page.shows("bob live");
  await expect.poll(() => page.sockets.length).toBe(2);
  await page.render({ id: null });
  await expect.poll(() => page.sockets.map((socket) => socket.isClosed())).toEqual([true, true]);
  expect(await page.takeCommits()).toEqual(["bob connecting []", "bob live [2]", "null connecting []"]);
});

it("folds each record once, with the newest inline function", async () => {
  await append("sum", 1, 2);
  const page = await open({ id: null });
  await page.shows("null");
  await page.render({ id: "sum", factor: 1 });
  await page.shows(/live 3$/);
  await page.render({ id: "sum", factor: 100 });
  await append("sum", 4);
  await page.shows(/live 403$/);
  expect([page.sockets.length, page.errors]).toEqual([1, []]);
});

it("folds all records or a snapshot that it was told to use, and fails otherwise", async () => {
  for (const id of ["whole", "trimmed", "saved"]) await append(id, 1, 2, 4);
  await feedOf("whole").saveSnapshot(2, { json: 30 });
  await feedOf("trimmed").trim(2);
  await feedOf("saved").saveSnapshot(2, { json: 30 }, { trim: true });
  const page = await open({ id: "whole", factor: 1 });
  await page.shows(/whole live 7$/);
  for (const id of ["saved", "trimmed"]) {
    await page.render({ id, factor: 1 });
    await page.shows(new RegExp(`${id} failed .*Records before 2 are trimmed`));
  }
  await page.render({ id: "saved", factor: 1, usesSnapshot: true });
  await page.shows(/saved live 34$/);
});

it("200 hooks share one socket, and get each record once through a new token, a cut and a split", async () => {
  const { url, token } = scene.admin.setting;
  const admin = new Timberline({ url, token });
  const ids = Array.from({ length: 200 }, (_, at) => `row-${at}`);
  const producers = ids.map((id) => admin.log(`users/${id}/feed`).producer());
  const appendToAll = (json: number) => Promise.all(producers.map((one) => one.append({ json })));
  const proxy = new CuttingProxy(url, Infinity);
  const { page } = await scene.browser.open(scene.allowed);
  onTestFinished(() => page.close().then(() => proxy.stop()));
  const sockets: WebSocket[] = [];
  page.on("websocket", (socket) => sockets.push(socket));
  const allShow = async (text: string, socketCount: number): Promise<void> => {
    await expect.poll(() => page.locator("li").allTextContents()).toEqual(ids.map(() => text));
    await expect.poll(() => sockets.filter((socket) => !socket.isClosed())).toHaveLength(socketCount);
  };
  // Only the first socket's token expires. A reader gives up if a new token is refused too.
  await page.exposeFunction("token", () => scene.token("users/", sockets.length === 0 ? 6 : 600));
  await page.addScriptTag({ content: outputFiles[0]?.text ?? "" });
  await appendToAll(1);
  await page.evaluate(`app.startRows({ url: "${await proxy.start()}", token }, ${JSON.stringify(ids)})`);
  await allShow("live 1", 1);

  const [expiring] = sockets;
  // A node notices an expired token at its next event.
  await expect.poll(() => append("other", 0).then(() => expiring?.isClosed())).toBe(true);
  await appendToAll(2);
  await allShow("live 12", 1);

  proxy.isDown = true;
  proxy.cutAll();
  await appendToAll(3);
  await allShow("connecting 12", 0);
  proxy.isDown = false;
  await allShow("live 123", 1);

  const headers = { Authorization: `Bearer ${token}` };
  const split = () => fetch(`${url}/v1/cluster/shards/0/splits`, { method: "POST", headers });
  await expect.poll(split).toHaveProperty("status", 202);
  await appendToAll(4);
  await allShow("live 1234", 2);
  await appendToAll(5);
  await allShow("live 12345", 2);
  await Promise.all(producers.map((one) => one.close()));
});
