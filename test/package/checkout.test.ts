import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { manifest } from "../../src/tools/local/manifest.ts";

const root = join(import.meta.dirname, "../..");

test("the first npx timberline in a checkout does not build it again", async () => {
  const cache = mkdtempSync(join(tmpdir(), "timberline-npx-"));
  onTestFinished(() => rmSync(cache, { recursive: true }));
  const builtAt = () => statSync(join(root, "dist/tools/cli/cli.js")).mtimeMs;
  const before = builtAt();
  const { stdout } = await promisify(execFile)("npx", ["--cache", cache, "timberline", "--version"], {
    cwd: root,
  });
  expect(stdout).toBe(`${manifest().version}\n`);
  expect(builtAt()).toBe(before);
});
