import { join } from "node:path";
import { build } from "esbuild";
import { sign } from "hono/jwt";
import { expect, it, onTestFinished } from "vitest";
import { Timberline } from "../../../../src/client/index.ts";
import { Admin, securedFor, TIMBERLINE_JWT_SECRET } from "../../../support/cluster/admin.ts";
import { useCluster } from "../../../support/cluster/local-cluster.ts";
import { useChromium } from "../chromium.ts";
import { useSite } from "../site.ts";

const site = await useSite();
const entryPoint = join(import.meta.dirname, "../../../support/workers/browser/auction.ts");
const cluster = useCluster({ ...securedFor(site), entryPoint });
const browser = useChromium();
// React's development build, in which StrictMode runs each render and each effect twice.
const { outputFiles } = await build({
  entryPoints: [join(import.meta.dirname, "handler-page.ts")],
  nodePaths: [join(import.meta.dirname, "../../../node_modules")],
  bundle: true,
  write: false,
});

const admin = () => new Timberline(new Admin(() => cluster.url).setting);
const bid = (log: string, json: number) => admin().handler("auction").call(log, { json });

async function open(log: string, options: object = {}) {
  const { page, errors } = await browser.open(site);
  onTestFinished(() => page.close());
  const frames: string[] = [];
  page.on("websocket", (socket) => socket.on("framesent", ({ payload }) => frames.push(String(payload))));
  const exp = Math.floor(Date.now() / 1_000) + 600;
  const claims = { sub: "ada", actions: ["call", "state"], prefix: "lots/", exp };
  await page.exposeFunction("token", () => sign(claims, TIMBERLINE_JWT_SECRET, "HS256"));
  await page.addScriptTag({ content: outputFiles[0]?.text ?? "" });
  await page.evaluate(`app.start({ ...${JSON.stringify(options)}, url: "${cluster.url}", token }, "${log}")`);
  return {
    errors,
    claims,
    run: (code: string) => page.evaluate(code),
    loseNextCall: () => page.route(/\/calls/, (route) => route.abort(), { times: 1 }),
    subscriptions: () => frames.filter((frame) => frame.includes("follow-state")).length,
    shows: (text: string) => expect.poll(() => page.locator("main").textContent()).toContain(text),
  };
}

it.each([
  ["socket", {}, 1],
  ["events", { WebSocket: null }, 0],
])("%s: it hydrates, and shows calls, a repair and the end of the log", async (via, options, count) => {
  const log = `lots/${via}`;
  // A reader subscribes again if its log is created during a read, and we count subscriptions.
  await admin().log(log).create();
  const page = await open(log, options);
  await page.shows('live {"high":0}');
  await expect.poll(page.subscriptions).toBe(count);
  await bid(log, 5);
  await page.shows('live {"high":5}');
  expect(await page.run("app.calls.at(-1)({ json: 7 })")).toBe(true);
  await page.shows('live {"high":7}');
  const auction = admin().handler("auction");
  for await (const { revision } of auction.states({ log }))
    await auction.setState(log, { high: 6, reserve: 50 }, { revision });
  await page.shows(`${log} live {"high":6};`.repeat(2));
  expect(await page.run(`app.serverHtml("${log}")`)).toContain("connecting -");
  expect([page.subscriptions(), page.errors]).toEqual([count, []]);
  expect(await page.run("new Set(app.calls).size")).toBe(2);
  await admin().log(log).delete();
  await page.shows("failed log-not-found");
});

it("never shows the state of the previous log or user", async () => {
  await Promise.all([bid("lots/a", 1), bid("lots/b", 2)]);
  const page = await open("lots/a");
  await page.shows('live {"high":1}');
  await page.run("app.commits.clear(), app.render(null)");
  await expect(page.run("app.calls.at(-1)({ json: 7 })")).rejects.toThrow("its log is null");
  await page.run('app.render("lots/b")');
  await page.shows('live {"high":2}');
  Object.assign(page.claims, { sub: "bob", prefix: "other/" });
  await page.run("app.reset()");
  await expect
    .poll(() => page.run("[...app.commits]"))
    .toEqual([
      "null connecting -",
      "lots/b connecting -",
      'lots/b live {"high":2}',
      expect.stringContaining("lots/b failed forbidden"),
    ]);
});

it("applies calls in their order, although the first request is lost", async () => {
  await bid("lots/c", 0);
  const page = await open("lots/c");
  await page.shows('live {"high":0}');
  await page.loseNextCall();
  const results = await page.run("Promise.all([1, 2, 3].map((json) => app.calls.at(-1)({ json })))");
  expect(results).toEqual([true, true, true]);
});
