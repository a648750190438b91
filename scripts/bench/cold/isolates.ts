/** Runs one script in several real isolates of one workerd process. They share no compiled code. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import { Miniflare } from "miniflare";
import { roundTripMs } from "../../../src/protocol/platform/round-trips.ts";
import { bundleWorker } from "../../../src/tools/local/bundle.ts";
import { COMPATIBILITY_DATE } from "../../../src/tools/local/manifest.ts";
import { guardRuntime } from "../../../src/tools/local/runtime.ts";

export const SECRET = "a-secret-that-only-this-benchmark-uses";

const workers = join(import.meta.dirname, "../worker");

/** Bundles `worker/cold.ts` with the sources of a checkout, as `wrangler deploy --minify` would. */
export async function bundleApplication(checkout: string): Promise<string> {
  const contents = readFileSync(join(workers, "cold.ts"), "utf8");
  const { outputFiles } = await build({
    stdin: { contents, loader: "ts", resolveDir: join(checkout, "scripts/bench/worker") },
    bundle: true,
    write: false,
    format: "esm",
    target: "es2024",
    conditions: ["workerd", "worker", "browser"],
    external: ["cloudflare:*"],
    minify: true,
    keepNames: true,
  });
  return outputFiles.map(({ text }) => text).join("");
}

const MAIN = `import { joined } from "./apart.js";
import * as program from "./program.js";
const apart = (Base) => class extends Base { constructor(ctx, env) { super(ctx, joined(env, ctx)); } };
export const TimberlineNode = apart(program.TimberlineNode);
export const TimberlineRunner = apart(program.TimberlineRunner);
export default {
  fetch: (request, env, ctx) =>
    request.url.endsWith("/connect") ? new Response() : program.default.fetch(request, joined(env, ctx), ctx),
};`;

export interface Layout {
  readonly script: string;
  /** The directory of the nodes' storage. */
  readonly data: string;
  /** Each region has a node. Their isolates are called `node-1`, `node-2` and so on. */
  readonly regions: readonly string[];
  /** The names of further isolates, which are in the first region. */
  readonly callers: readonly string[];
}

export interface Isolates {
  /** Opens a connection to an isolate without running the script, and returns the isolate's origin. */
  connect(name: string): Promise<string>;
  /** How long workerd's thread has run, and how long it has waited for a free processor. It needs Linux. */
  times(): { readonly ranMs: number; readonly queuedMs: number };
}

let apart: string | undefined;

/** Starts all isolates, and stops them when `use` ends. */
export async function withIsolates<T>(layout: Layout, use: (isolates: Isolates) => Promise<T>): Promise<T> {
  apart ??= await bundleWorker(join(workers, "apart.ts"));
  const modules = { "main.js": esm(MAIN), "apart.js": esm(apart), "program.js": esm(layout.script) };
  const names = [...layout.regions.map((_, at) => `node-${at + 1}`), ...layout.callers];
  const object = { type: "durable-object", storage: "sqlite" } as const;
  const workerd = guardRuntime();
  const miniflare = workerd.within(
    () =>
      new Miniflare({
        host: "127.0.0.1",
        resourcePersistencePath: layout.data,
        cf: false,
        enableDevRegistry: false,
        telemetry: { enabled: false },
        workers: names.map((name, at) => ({
          config: {
            name,
            compatibilityDate: COMPATIBILITY_DATE,
            compatibilityFlags: ["enable_request_signal"],
            manifest: { mainModule: "main.js", modules },
            env: bindingsOf(layout.regions, layout.regions[at]),
            exports: { TimberlineNode: object, TimberlineRunner: object },
          },
          dev: { cacheAPI: false, unsafeDirectSockets: [{ host: "127.0.0.1", port: 0 }] },
        })),
      }),
  );
  try {
    await miniflare.ready;
    return await use({
      async connect(name) {
        const { origin } = await miniflare.unsafeGetDirectURL(name);
        await (await fetch(`${origin}/connect`)).text();
        return origin;
      },
      times() {
        const [ranNs, queuedNs] = readFileSync(`/proc/${workerd.pid()}/schedstat`, "utf8").split(" ");
        return { ranMs: Number(ranNs) / 1e6, queuedMs: Number(queuedNs) / 1e6 };
      },
    });
  } finally {
    await miniflare.dispose().finally(() => workerd.release());
  }
}

const esm = (contents: string) => ({ type: "esm", contents }) as const;
const text = (value: string) => ({ type: "text", value }) as const;
const objectsIn = (worker: string, exportName: string) =>
  ({ type: "durable-object", worker, exportName }) as const;

function bindingsOf(regions: readonly string[], here = regions[0] ?? "") {
  const nodes = regions.flatMap((region, at) => [
    [`NODES_${at + 1}`, objectsIn(`node-${at + 1}`, "TimberlineNode")],
    [`ROUND_TRIP_MS_${at + 1}`, text(String(roundTripMs(here, region)))],
  ]);
  return {
    ...Object.fromEntries(nodes),
    TIMBERLINE_RUNNERS: objectsIn("node-1", "TimberlineRunner"),
    TIMBERLINE_REGIONS: text(regions.join()),
    TIMBERLINE_ADMIN_TOKEN: text(SECRET),
    TIMBERLINE_JWT_SECRET: text(`${SECRET} to sign`),
  };
}
