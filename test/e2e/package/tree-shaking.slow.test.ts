import { globSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { cloudflare } from "@cloudflare/vite-plugin";
import { createBuilder, type InlineConfig, preview } from "vite";
import { afterAll, beforeAll, expect, inject, onTestFinished, test } from "vitest";
import { COMPATIBILITY_DATE } from "../../../src/tools/local/manifest.ts";
import { startRuntime } from "../../../src/tools/local/runtime.ts";
import { Project } from "../../support/package/project.ts";

const project = new Project();
beforeAll(() => project.install(inject("archive")));
afterAll(() => project.remove());

const objects = { TIMBERLINE_NODES: "TimberlineNode", TIMBERLINE_RUNNERS: "TimberlineRunner" };

/** A text that only this part has. */
const markers = {
  dashboard: "This cluster requires a token",
  openApi: "zodToOpenAPIRegistry",
  durableStreams: "Stream-Fork-Sub-Offset",
};

/** What `consumers/client-only.js` answers. */
const results = {
  copied: [1, 2],
  snapshot: "state",
  handler: "paused",
  letters: [],
  nodes: 3,
  limit: 5,
  metrics: expect.stringContaining("timberline_"),
};

function configure(main: string): void {
  const bindings = Object.entries(objects).map(([name, class_name]) => ({ name, class_name }));
  const config = {
    name: "shop",
    main,
    send_metrics: false,
    compatibility_date: COMPATIBILITY_DATE,
    compatibility_flags: ["enable_request_signal"],
    durable_objects: { bindings },
    migrations: [{ tag: "v1", new_sqlite_classes: Object.values(objects) }],
  };
  project.write("wrangler.json", JSON.stringify(config));
}

function scriptsIn(folder: string): string {
  const files = globSync(join(project.directory, folder, "**/*.js"));
  return files.map((file) => readFileSync(file, "utf8")).join("\n");
}

const partsIn = (script: string): readonly string[] =>
  Object.entries(markers).flatMap(([part, text]) => (script.includes(text) ? part : []));

async function bundleWithWrangler(name: string): Promise<string> {
  configure(`${name}.js`);
  const options = ["--dry-run", "--config", "wrangler.json", "--outdir", name];
  await project.run(resolve("node_modules/.bin/wrangler"), "deploy", ...options);
  return scriptsIn(name);
}

test("a Worker with the whole API has each part", async () => {
  project.write("whole.js", 'export { default, TimberlineNode, TimberlineRunner } from "timberline";');
  expect(partsIn(await bundleWithWrangler("whole"))).toEqual(Object.keys(markers));
});

test("with wrangler, a Worker that imports only `client` and `handle` has none, and works", async () => {
  const script = await bundleWithWrangler("client-only");
  expect(partsIn(script)).toEqual([]);
  const data = join(project.directory, "data");
  const worker = await startRuntime({
    name: "shop",
    script,
    objects,
    vars: {},
    data,
    port: 0,
    strict: false,
  });
  onTestFinished(() => worker.stop());
  expect(await (await fetch(worker.url)).json()).toEqual(results);
});

test("with Vite, it has none in any chunk, and works", async () => {
  configure("client-only.js");
  const config = (): InlineConfig => ({
    root: project.directory,
    logLevel: "warn",
    plugins: [cloudflare({ inspectorPort: false, persistState: false })],
    preview: { host: "127.0.0.1", port: 0 },
  });
  await (await createBuilder(config())).buildApp();
  expect(partsIn(scriptsIn("dist"))).toEqual([]);
  const server = await preview(config());
  onTestFinished(() => server.close());
  expect(await (await fetch(String(server.resolvedUrls?.local[0]))).json()).toEqual(results);
});
