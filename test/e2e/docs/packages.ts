import { existsSync, globSync, mkdirSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";

const root = join(import.meta.dirname, "../../..");

/** What the commands of the pages run instead of programs that would reach the network. */
export const standIns = join(import.meta.dirname, "stand-ins");

/**
 * Makes `node_modules` with the package `timberline`, as it was built last, and all that this repository has
 * installed.
 */
export function linkPackages(directory: string): void {
  const modules = join(directory, "node_modules");
  const binaries = join(modules, ".bin");
  mkdirSync(binaries, { recursive: true });
  symlinkSync(join(standIns, "wrangler"), join(binaries, "wrangler"));
  symlinkSync(root, join(modules, "timberline"));
  symlinkSync(join(root, "dist/tools/cli/cli.js"), join(binaries, "timberline"));
  for (const cwd of [join(root, "node_modules"), join(root, "test/node_modules")])
    for (const name of globSync(["[a-z0-9]*", "@*/*", ".bin/*"], { cwd })) {
      const link = join(modules, name);
      mkdirSync(dirname(link), { recursive: true });
      if (!existsSync(link)) symlinkSync(join(cwd, name), link);
    }
}
