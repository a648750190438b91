import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, resolve } from "node:path";
import { howToInstall } from "./manifest.ts";
import { resolveFrom } from "./miniflare.ts";

/** A Worker that runs with its own Wrangler configuration. */
export interface ProjectWorker {
  readonly url: string;
  bindings(): Promise<unknown>;
  stop(): Promise<void>;
}

/**
 * Starts a Worker with empty storage in the test harness of the project's Wrangler. `vars` override the
 * configuration and `.dev.vars`.
 */
export async function startProjectWorker(
  config: string,
  vars: Readonly<Record<string, string>>,
): Promise<ProjectWorker> {
  if (config.endsWith(".ts"))
    throw new Error(
      "The option config takes a Wrangler configuration. " +
        "For a cloudflare.config.ts, use Cloudflare's Vitest plugin: cloudflareTest({ config: true }).",
    );
  const configPath = resolve(config);
  const root = dirname(configPath);
  const { createTestHarness, experimental_readRawConfig: read } = loadWrangler(configPath);
  const { assets, ...withoutAssets } = read({ config: configPath }).rawConfig;
  // Wrangler refuses `assets` without a directory. In a Vite project, that is only filled in by the build.
  const source = assets && assets.directory === undefined ? { config: withoutAssets } : { configPath };
  const harness = createTestHarness({ root, workers: [{ ...source, vars, secrets: vars }] });
  try {
    const { url } = await harness.listen();
    const worker = harness.getWorker();
    for (const { binding, migrations_dir = "migrations" } of withoutAssets.d1_databases ?? [])
      if (existsSync(resolve(root, migrations_dir))) await worker.applyD1Migrations(binding);
    return { url: url.origin, bindings: () => worker.getEnv(), stop: () => harness.close() };
  } catch (error) {
    await harness.close();
    throw error;
  }
}

function loadWrangler(configPath: string): typeof import("wrangler") {
  const file = resolveFrom(configPath, "wrangler") ?? resolveFrom(import.meta.url, "wrangler");
  const wrangler = file === null ? null : createRequire(file)(file);
  if (wrangler?.createTestHarness) return wrangler;
  throw new Error(`The option config needs a recent wrangler: ${howToInstall("wrangler")}`);
}
