import { execFile } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { honoRanges } from "../../../src/tools/local/manifest.ts";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
const run = promisify(execFile);
const require = createRequire(import.meta.url);

/** TypeScript 7, and the last line of versions that knows the resolution `node10`. */
export const compilers = {
  present: require.resolve("typescript/package.json"),
  old: createRequire(require.resolve("@arethetypeswrong/core")).resolve("typescript/package.json"),
};

/** A new project that uses the package. */
export class Project {
  readonly directory = mkdtempSync(join(tmpdir(), "timberline-consumer-"));

  async install(archive: string, hono: string = honoRanges().newest): Promise<void> {
    const { devDependencies } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
    const types = ["@cloudflare/workers-types", "@types/node"].map(
      (name) => `${name}@${devDependencies[name]}`,
    );
    this.write("package.json", JSON.stringify({ name: "consumer", private: true, type: "module" }));
    const options = ["--prefer-offline", "--no-audit", "--no-fund"];
    await this.run("npm", "install", ...options, archive, `hono@${hono}`, ...types);
    cpSync(join(ROOT, "test/e2e/package/consumers"), this.directory, { recursive: true });
  }

  /** What a program prints. Throws, with that, if it fails. */
  async run(program: string, ...args: readonly string[]): Promise<string> {
    try {
      return (await run(program, args, { cwd: this.directory })).stdout;
    } catch (error) {
      const { stdout = "", stderr = "" } = error as { readonly stdout?: string; readonly stderr?: string };
      throw new Error(`${program} ${args.join(" ")}\n${stdout}${stderr}`, { cause: error });
    }
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.directory, name), text);
  }

  /** The path of a file in the installed package. */
  installed(name: string): string {
    return join(this.directory, "node_modules/timberline", name);
  }

  remove(): void {
    rmSync(this.directory, { recursive: true });
  }
}
