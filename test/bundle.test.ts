import { build } from "esbuild";
import { expect, test } from "vitest";
import { bundleWorker } from "../src/tools/local/bundle.ts";

/** The modules that run when an isolate starts, each with those that it imports at its top. */
async function runAtStart(entryPoint: string): Promise<ReadonlyMap<string, readonly string[]>> {
  const { metafile } = await build({
    entryPoints: [entryPoint],
    external: ["cloudflare:*"],
    bundle: true,
    write: false,
    format: "esm",
    metafile: true,
  });
  const modules = new Map<string, readonly string[]>();
  const visit = (module: string): void => {
    if (modules.has(module)) return;
    const imports = metafile.inputs[module]?.imports ?? [];
    const atTop = imports.flatMap(({ kind, path }) => (kind === "import-statement" ? path : []));
    modules.set(module, atTop);
    for (const path of atTop) visit(path);
  };
  visit(entryPoint);
  return modules;
}

test("the strict runtime is not a part of the Worker that is deployed", async () => {
  const script = await bundleWorker("src/index.ts");
  expect(script).toContain("// src/raft/");
  expect(script).not.toContain("// src/tools/strict/");
});

test("a new isolate loads a node and the three common routes, and makes no schema for others", async () => {
  const modules = await runAtStart("src/worker.ts");
  const importersOf = (file: string): readonly string[] =>
    [...modules].flatMap(([module, imports]) => (imports.includes(file) ? module : [])).sort();
  expect(modules.has("src/raft/raft.ts")).toBe(true);
  expect(modules.has("src/entry/warm-up.ts")).toBe(true);
  expect(modules.has("src/node/sessions/sockets.ts")).toBe(false);
  expect(importersOf("src/worker/http/api-route.ts")).toEqual([
    "src/handlers/api/calls.ts",
    "src/worker/api/logs/append.ts",
    "src/worker/api/logs/read.ts",
  ]);
  // Each evicted node waits for these. Before you add one, run `npm run bench -- --cold`.
  expect(importersOf("src/protocol/http/zod.ts")).toEqual([
    "src/handlers/api/calls.ts",
    "src/handlers/api/operations.ts",
    "src/protocol/http/parameters.ts",
    "src/protocol/records/append-body.ts",
    "src/protocol/records/record-input.ts",
    "src/worker/api/logs/append.ts",
    "src/worker/http/api-route.ts",
    "src/worker/http/query-and-headers.ts",
    "src/worker/reading/read-parameters.ts",
  ]);
});

test.each(["zod", "zod/v4"])("a Worker starts if another library makes a schema with %s", async (zod) => {
  const contents = `import * as z from "${zod}";
    export const parsed = z.string().parse("text");
    export { default } from "./src/index.ts";`;
  const { outputFiles } = await build({
    stdin: { contents, resolveDir: "." },
    external: ["cloudflare:*"],
    bundle: true,
    write: false,
    format: "cjs",
  });
  const module = { exports: {} };
  const platform = { DurableObject: Object, WorkerEntrypoint: Object };
  new Function("module", "require", outputFiles[0]?.text ?? "")(module, () => platform);
  expect(module.exports).toHaveProperty("parsed", "text");
});
