import { createRequire } from "node:module";
import { dirname, join } from "node:path";

const require = createRequire(import.meta.url);

/**
 * The script behind a package's command, to run with `process.execPath`. The command itself is a .cmd file on
 * Windows, which only a shell can start.
 */
export function packageBin(name: string, command = name): string {
  const manifest = require.resolve(`${name}/package.json`);
  return join(dirname(manifest), require(manifest).bin[command]);
}
