import { build } from "esbuild";
import { expect, test } from "vitest";
import { bundleWorker } from "../../../src/tools/local/bundle.ts";

test("the strict runtime is not a part of the Worker that is deployed", async () => {
  const script = await bundleWorker("src/index.ts");
  expect(script).toContain("// src/raft/");
  expect(script).not.toContain("// src/tools/strict/");
});

// A request that is stopped while it loads a module leaves that module half loaded for good (decision 71).
test.each(["src/index.ts", "src/client/index.ts", "src/client/ai/index.ts"])(
  "%s and its libraries load nothing after the start",
  async (entryPoint) => {
    expect((await bundleWorker(entryPoint)).match(/\b(import|__esm)\(.*/g)).toBeNull();
  },
);

test.each(["zod", "zod/v4"])("a Worker starts if another library makes a schema with %s", async (zod) => {
  const contents = `import * as z from "${zod}";
    export const parsed = z.string().parse("text");
    export const load = () => import("./src/index.ts");`;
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
