import { build } from "esbuild";
import { expect, test } from "vitest";
import { bundleWorker } from "../src/tools/local/bundle.ts";

/** The modules that run when an isolate starts: those that others import at their top. */
async function runAtStart(entryPoint: string): Promise<ReadonlySet<string>> {
  const { metafile } = await build({
    entryPoints: [entryPoint],
    external: ["cloudflare:*"],
    bundle: true,
    write: false,
    format: "esm",
    metafile: true,
  });
  const modules = new Set([entryPoint]);
  // A set may grow while it is visited.
  for (const module of modules)
    for (const { kind, path } of metafile.inputs[module]?.imports ?? [])
      if (kind === "import-statement") modules.add(path);
  return modules;
}

test("the strict runtime is not a part of the Worker that is deployed", async () => {
  const script = await bundleWorker("src/index.ts");
  expect(script).toContain("// src/raft/");
  expect(script).not.toContain("// src/tools/strict/");
});

test("a new isolate runs what a node needs to answer a peer, and makes no schema", async () => {
  const modules = await runAtStart("src/worker.ts");
  expect(modules).toContain("src/raft/raft.ts");
  const late = ["src/protocol/http/zod.ts", "src/node/sessions/sockets.ts"];
  expect(late.filter((module) => modules.has(module))).toEqual([]);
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
