import { mkdirSync, readdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";

const root = join(import.meta.dirname, "../..");

/** What the commands of the pages run instead of programs that would reach the network. */
export const standIns = join(import.meta.dirname, "stand-ins");

/** Makes `node_modules` with the package `timberline`, as it was built last, and all that this repository has installed. */
export function linkPackages(directory: string): void {
  const installed = join(root, "node_modules");
  const modules = join(directory, "node_modules");
  const binaries = join(modules, ".bin");
  mkdirSync(binaries, { recursive: true });
  const link = (from: string, to: string, names: readonly string[]) => {
    for (const name of names) symlinkSync(join(from, name), join(to, name));
  };
  link(
    installed,
    modules,
    readdirSync(installed).filter((name) => !name.startsWith(".")),
  );
  link(
    join(installed, ".bin"),
    binaries,
    readdirSync(join(installed, ".bin")).filter((name) => name !== "wrangler"),
  );
  symlinkSync(join(standIns, "wrangler"), join(binaries, "wrangler"));
  symlinkSync(root, join(modules, "timberline"));
  symlinkSync(join(root, "dist/tools/cli/cli.js"), join(binaries, "timberline"));
}
