import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type BuildOptions, build } from "esbuild";
import { filesOf } from "../../../support/docs/page.ts";

const here = import.meta.dirname;
const root = join(here, "../../../..");

/**
 * Makes `server.mjs` and `page.js` in `directory` from the files of the guide. Only its model is replaced.
 */
export async function buildGuides(directory: string, clusterUrl: string): Promise<void> {
  for (const [file, text] of filesOf("ai.md"))
    writeFileSync(join(directory, file), text.replace("http://127.0.0.1:8787", clusterUrl));
  writeFileSync(join(directory, "model.ts"), `export * from "${here}/model.ts";`);
  const bundle = (name: string, contents: string, options: BuildOptions) =>
    build({
      stdin: { contents, resolveDir: directory },
      outfile: join(directory, name),
      bundle: true,
      format: "esm",
      jsx: "automatic",
      logLevel: "error",
      ...options,
      alias: {
        "timberline/ai": `${root}/src/client/ai/index.ts`,
        "timberline/client": `${root}/src/client/index.ts`,
      },
      nodePaths: [join(root, "node_modules"), join(root, "test/node_modules")],
    });
  const server = `
    import { chats } from "./chats.ts";
    import * as chat from "./route.ts";
    import { serve } from "${here}/server.ts";
    serve(chat, (id) => chats.messages("guest", id));`;
  const page = `
    import { Chat } from "./chat.tsx";
    import { useResumableRuntime } from "./runtime.ts";
    import { mount } from "${here}/page.ts";
    mount(Chat, useResumableRuntime);`;
  // Some of the packages call `require`.
  const js =
    'import { createRequire as requireAt } from "node:module"; const require = requireAt(import.meta.url);';
  await Promise.all([
    bundle("server.mjs", server, { platform: "node", banner: { js } }),
    // Only the development build of React mounts each component twice in `StrictMode`.
    bundle("page.js", page, { minify: true, define: { "process.env.NODE_ENV": '"development"' } }),
  ]);
}
