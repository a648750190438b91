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
    // esbuild leaves a process running for later builds. Only stop it after the last one, because stopping it
    // would leave any other build in flight hanging forever.
    buildsInFlight -= 1;
    if (buildsInFlight === 0) await stop();
  });
  const [output] = result.outputFiles;
  if (output === undefined) throw new Error(`Bundling ${entryPoint} produced no output`);
  return output.text;
}
