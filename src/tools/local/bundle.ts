import { build, stop } from "esbuild";

let buildsInFlight = 0;

/** Bundles a Worker's entry point into one module, as for deployment, but with readable names and lines. */
export async function bundleWorker(entryPoint: string): Promise<string> {
  buildsInFlight += 1;
  const result = await build({
    entryPoints: [entryPoint],
    bundle: true,
    write: false,
    format: "esm",
    target: "es2024",
    conditions: ["workerd", "worker", "browser"],
    mainFields: ["browser", "module", "main"],
    external: ["cloudflare:*", "node:*"],
    logLevel: "silent",
  }).finally(async () => {
    // esbuild keeps a process running for the next build. A build that is in flight when it stops never ends.
    buildsInFlight -= 1;
    if (buildsInFlight === 0) await stop();
  });
  const [output] = result.outputFiles;
  if (output === undefined) throw new Error(`Nothing came out of bundling ${entryPoint}`);
  return output.text;
}
