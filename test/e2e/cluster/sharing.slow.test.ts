/** A request's timers and sockets end with it, so only a Durable Object can keep a producer or a reader. */
import { convertV4MiniflareOptions, Miniflare } from "miniflare";
import { afterAll, expect, test } from "vitest";
import { COMPATIBILITY_DATE } from "../../../src/tools/local/manifest.ts";
import { workerScript } from "../../../src/tools/local/worker-script.ts";

const miniflare = new Miniflare(
  convertV4MiniflareOptions({
    host: "127.0.0.1",
    cf: false,
    script: await workerScript(`${import.meta.dirname}/worker/worker-sharing.ts`),
    modules: true,
    compatibilityDate: COMPATIBILITY_DATE,
    durableObjects: { TIMBERLINE_NODES: { className: "TimberlineNode", useSQLite: true }, KEEPERS: "Keeper" },
    bindings: { TIMBERLINE_REGIONS: "wnam" },
  }),
);
afterAll(() => miniflare.dispose());

const get = async (path: string) => (await miniflare.dispatchFetch(`http://worker${path}`)).json();
const all = (outcome: unknown) => ({ append: outcome, ready: outcome, end: outcome, next: outcome });
const refused = expect.stringMatching(/^TypeError: In a Worker, .* belongs to one request/);

test("a producer at the top level of a Worker is refused", async () => {
  expect(await get("/top")).toEqual(refused);
});

test("a producer and a reader refuse every request but their own, even while they are idle", async () => {
  expect(await get("/")).toEqual(all("ok"));
  expect(await get("/")).toEqual(all(refused));
  expect(await get("/?last")).toEqual(all(refused));
});

test("the requests of a Durable Object may share them", async () => {
  expect(await Promise.all([get("/object"), get("/object")])).toEqual([all("ok"), all("ok")]);
  expect(await get("/object?last")).toEqual(all("ok"));
});
