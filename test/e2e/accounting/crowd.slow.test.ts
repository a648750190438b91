/**
 * Measures a real isolate of the Worker through workerd's inspector. The nodes and the cache have another
 * isolate, as on Cloudflare. The readers are a third Worker: over TCP, the kernel would take the pages that
 * they leave unread.
 */
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { Miniflare } from "miniflare";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { connectInspector, type Inspector } from "../../../scripts/bench/inspector.ts";
import { COMPATIBILITY_DATE } from "../../../src/tools/local/manifest.ts";
import { miniflareModules, workerScript } from "../../../src/tools/local/worker-script.ts";
import { makeFullLog, type Send, tenant, vars } from "../../support/accounting/walk.ts";
import { waitUntil } from "../../support/wait.ts";

const measured = `import worker from "./worker.js";
export default { fetch(request, env, ctx) {
  if (request.url.endsWith("/gc")) { gc(); debugger; return new Response(); }
  const exports = request.headers.has("No-Cache") ? {} : { TimberlineCache: env.CACHE };
  return worker.fetch(request, env, { exports, waitUntil: (work) => ctx.waitUntil(work) });
} };`;

/**
 * `/crowd` sends all its requests at once and tells their statuses. It reads the answers only after `/read`,
 * and tells their lengths.
 */
const readers = `let mayRead;
async function* crowd(requests, env) {
  mayRead = false;
  const answers = await Promise.all(requests.map(([url, headers]) => env.MEASURED.fetch(url, { headers })));
  yield JSON.stringify(answers.map(({ status }) => status)) + "\\n";
  while (!mayRead) await scheduler.wait(20);
  const lengths = [];
  for (const answer of answers) lengths.push((await answer.bytes().catch(() => [])).length);
  yield JSON.stringify(lengths) + "\\n";
}
export default { async fetch(request, env) {
  if (request.url.endsWith("/read")) return Response.json(mayRead = true);
  if (!request.url.endsWith("/crowd")) return env.MEASURED.fetch(request);
  return new Response(ReadableStream.from(crowd(await request.json(), env)).pipeThrough(new TextEncoderStream()));
} };`;

let miniflare: Miniflare;
let inspector: Inspector;
let url: string;
const send: Send = ({ path, ...init }) => fetch(url + path, init);
const pageBytes = 1_000_000;
const pages = 40;

beforeAll(async () => {
  const script = await workerScript();
  const esm = (contents: string) => ({ type: "esm", contents }) as const;
  const manifestOf = (main: string) => ({
    mainModule: "main.js",
    modules: { "main.js": esm(main), "worker.js": esm(script) },
  });
  const runtime = { compatibilityDate: COMPATIBILITY_DATE, compatibilityFlags: ["enable_request_signal"] };
  const env = {
    ...Object.fromEntries(
      Object.entries({ ...vars, TIMBERLINE_REGIONS: "weur" }).map(([name, value]) => [
        name,
        { type: "text", value } as const,
      ]),
    ),
    TIMBERLINE_NODES: { type: "durable-object", worker: "nodes", exportName: "TimberlineNode" },
  } as const;
  const CACHE = { type: "worker", worker: "nodes", exportName: "TimberlineCache" } as const;
  vi.stubEnv("MINIFLARE_WORKERD_V8_FLAGS", "--expose-gc --no-concurrent-array-buffer-sweeping");
  miniflare = new Miniflare({
    host: "127.0.0.1",
    port: 0,
    inspectorHost: "127.0.0.1",
    inspectorPort: 0,
    cf: false,
    enableDevRegistry: false,
    telemetry: { enabled: false },
    workers: [
      {
        config: {
          ...runtime,
          name: "readers",
          manifest: manifestOf(readers),
          env: { MEASURED: { type: "worker", worker: "measured" } },
        },
        dev: { unsafeDirectSockets: [{ host: "127.0.0.1", port: 0 }] },
      },
      { config: { ...runtime, name: "measured", manifest: manifestOf(measured), env: { ...env, CACHE } } },
      {
        config: {
          ...runtime,
          name: "nodes",
          manifest: await miniflareModules(script, ["TimberlineNode"], false),
          env,
          exports: { TimberlineNode: { type: "durable-object", storage: "sqlite" } },
        },
      },
    ],
  });
  url = (await miniflare.unsafeGetDirectURL("readers")).origin;
  inspector = await connectInspector(new URL("/core:user:measured", await miniflare.getInspectorURL()));
  await inspector.call("Debugger.enable");
  await makeFullLog(send, "acme", pages, "x".repeat(pageBytes));
});

afterAll(() => {
  inspector.close();
  return miniflare.dispose();
});

/** The heap and the buffers of the isolate after a garbage collection, MB. */
async function isolateMb(): Promise<number> {
  // The isolate stands still between the collection and the measurement, so it makes no new garbage.
  const [paused, resumed] = [inspector.next("Debugger.paused"), fetch(`${url}/gc`)];
  await paused;
  const usage =
    await inspector.call<Record<"usedSize" | "embedderHeapUsedSize" | "backingStorageSize", number>>(
      "Runtime.getHeapUsage",
    );
  await inspector.call("Debugger.resume");
  await resumed;
  return (usage.usedSize + usage.embedderHeapUsedSize + usage.backingStorageSize) / 1e6;
}

const from = (host: number) => ({ "CF-Connecting-IP": `192.0.2.${host}` });
const page = (seq: number) => `/v1/logs/acme/records?from=${seq}&max_bytes=4194304&timeout_ms=60000`;
const owner = await tenant("acme");

test.for([
  { name: "one page", reader: (at: number) => [page(0), from(at)], served: 200, others: [owner, from(255)] },
  { name: "many pages", reader: (at: number) => [page(at % pages), from(at)], served: 20, others: [owner] },
  {
    name: "many pages without the cache, at one address,",
    reader: (at: number) => [page(at % pages), { ...from(254), "No-Cache": "true" }],
    served: 10,
    others: [owner, from(255)],
  },
])(
  "200 anonymous readers of $name keep the isolate below 64 MB, and others are served",
  async ({ reader, served, others }, { annotate }) => {
    const requests = Array.from({ length: 200 }, (_, at) => reader(at)).map(([path, headers]) => [
      url + path,
      headers,
    ]);
    const sizes = [await isolateMb()];
    const lines: number[][] = [];
    const ended = fetch(`${url}/crowd`, { method: "POST", body: JSON.stringify(requests) }).then(
      async ({ body }) => {
        for await (const line of createInterface(Readable.from(body ?? []))) lines.push(JSON.parse(line));
      },
    );
    await waitUntil(async () => sizes.push(await isolateMb()) && lines.length > 0, {
      interval: 300,
      timeout: 100_000,
    });
    sizes.push(await isolateMb());
    for (const headers of others) {
      const answer = await fetch(url + page(pages - 1), { headers });
      expect.soft((await answer.text()).length).toBeGreaterThan(pageBytes);
    }
    await fetch(`${url}/read`);
    await ended;
    const [statuses = [], lengths = []] = lines;
    const whole = lengths.filter((length) => length > pageBytes).length;
    await annotate(
      `${Math.round(Math.max(...sizes))} MB at most in ${sizes.length} samples; ${whole} readers were served`,
    );
    expect(Math.max(...sizes)).toBeLessThan(64);
    expect(whole).toBeGreaterThanOrEqual(served);
    expect(statuses.filter((status) => status !== 200 && status !== 429)).toEqual([]);
  },
);
