import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, inject, onTestFinished, test } from "vitest";
import { manifest } from "../../../src/tools/local/manifest.ts";

const root = join(import.meta.dirname, "../../..");
const run = promisify(execFile);

function scratch(): string {
  const directory = mkdtempSync(join(tmpdir(), "timberline-checkout-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

/** Returns the folder of the package in a tarball. */
async function unpack(tarball: string): Promise<string> {
  const directory = scratch();
  await run("tar", ["-xzf", tarball, "-C", directory]);
  return join(directory, "package");
}

test("the first npx timberline in a checkout does not build it again", async () => {
  const cache = scratch();
  const builtAt = () => statSync(join(root, "dist/tools/cli/cli.js")).mtimeMs;
  const before = builtAt();
  const { stdout } = await run("npx", ["--cache", cache, "timberline", "--version"], {
    cwd: root,
  });
  expect(stdout).toBe(`${manifest().version}\n`);
  expect(builtAt()).toBe(before);
});

test.each(["ci", "pack"])("npm %s builds a checkout", async (command) => {
  const cwd = scratch();
  const { scripts } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  writeFileSync(join(cwd, "package.json"), JSON.stringify({ name: "checkout", version: "1.0.0", scripts }));
  writeFileSync(join(cwd, "package-lock.json"), JSON.stringify({ lockfileVersion: 3, packages: {} }));
  mkdirSync(join(cwd, "scripts"));
  writeFileSync(join(cwd, "scripts/build.ts"), 'require("node:fs").appendFileSync("builds", "built\\n");');
  await run("npm", [command, "--no-audit"], { cwd });
  expect(readFileSync(join(cwd, "builds"), "utf8")).toBe("built\n");
});

test("the package has no script that npm would run, or warn about, when a project installs it", async () => {
  const { scripts } = JSON.parse(readFileSync(join(await unpack(inject("archive")), "package.json"), "utf8"));
  expect(
    Object.keys(scripts).filter((name) => /^(preinstall|install|postinstall|prepare)$/.test(name)),
  ).toEqual([]);
});
