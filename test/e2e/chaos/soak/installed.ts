/** Installs a tarball as a user would, and takes the Worker, the client and the command line from there. */
import { execFile } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { build, type Plugin } from "esbuild";
import type { Timberline } from "../../../../src/client/timberline.ts";

const ROOT = resolve(import.meta.dirname, "../../../..");
const execute = promisify(execFile);

export interface Installed {
  /** The shop's Worker, bundled with the package. */
  readonly entryPoint: string;
  clientOf(url: string): Timberline;
  /** Runs a command against a cluster, and returns what it prints. Throws if it fails. */
  command(url: string, ...args: readonly string[]): Promise<string>;
}

export async function install(tarball: string, project: string): Promise<Installed> {
  const manifest = join(project, "package.json");
  await writeFile(manifest, JSON.stringify({ name: "shop", private: true }));
  const options = ["--prefer-offline", "--no-audit", "--no-fund"];
  await execute("npm", ["install", ...options, resolve(tarball)], { cwd: project });

  const client = await import(pathToFileURL(createRequire(manifest).resolve("timberline/client")).href);
  const program = join(project, "node_modules/.bin/timberline");
  return {
    entryPoint: await bundleShop(project),
    clientOf: (url) => new client.Timberline({ url }),
    async command(url, ...args) {
      const env = { TIMBERLINE_URL: url, XDG_CONFIG_HOME: project };
      const { stdout } = await execute(process.execPath, [program, ...args], { cwd: project, env });
      return stdout.trim();
    },
  };
}

/** Throws if anything but the shop's own code comes from this checkout. */
async function bundleShop(project: string): Promise<string> {
  const outfile = join(project, "worker.js");
  const { metafile } = await build({
    absWorkingDir: ROOT,
    entryPoints: ["test/e2e/chaos/worker/soak.ts"],
    outfile,
    bundle: true,
    metafile: true,
    format: "esm",
    conditions: ["workerd", "worker", "browser"],
    external: ["cloudflare:*", "node:*"],
    plugins: [importsFrom(project)],
  });
  const strays = Object.keys(metafile.inputs).filter((path) => /^(src|dist|node_modules)\//.test(path));
  if (strays.length > 0) throw new Error(`These modules are not from the tarball: ${strays.join(", ")}`);
  return outfile;
}

/** Resolves the shop's imports in the project. `src/client/index.ts` becomes `timberline/client`. */
const importsFrom = (project: string): Plugin => ({
  name: "installed",
  setup(bundler) {
    bundler.onResolve({ filter: /^(hono|zod)$|\/src(\/client)?\/index\.ts$/ }, ({ path, kind, importer }) => {
      if (!importer.endsWith(".ts")) return undefined;
      const name = path.replace(/.*\/src(.*)\/index\.ts$/, "timberline$1");
      return bundler.resolve(name, { kind, resolveDir: project });
    });
  },
});
