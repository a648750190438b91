import { execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { preview } from "vite";

/** The site of the docs, served on this machine. */
export interface DocsSite {
  readonly url: string;
  /** Where its files are. */
  readonly directory: string;
  readonly stop: () => Promise<void>;
}

/** Builds the site of the docs into a directory of its own, and serves it on a free port. */
export async function startDocsSite(): Promise<DocsSite> {
  const outDir = await mkdtemp(join(tmpdir(), "timberline-site-"));
  const cwd = join(import.meta.dirname, "../../..");
  const vitepress = createRequire(join(cwd, "site/")).resolve("vitepress/package.json");
  await promisify(execFile)(join(vitepress, "../../.bin/vitepress"), ["build", "site", "--outDir", outDir], {
    cwd,
    // Vitest sets it to "test", and Vite would then build for development.
    env: { ...process.env, NODE_ENV: "production" },
  });
  const server = await preview({
    configFile: false,
    appType: "mpa",
    build: { outDir },
    preview: { host: "127.0.0.1", port: 0 },
  });
  const { port } = server.httpServer.address() as AddressInfo;
  const stop = async (): Promise<void> => {
    await server.close();
    await rm(outDir, { recursive: true });
  };
  return { url: `http://127.0.0.1:${port}`, directory: outDir, stop };
}
