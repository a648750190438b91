/** New hashes would hide the change of a frozen file from `unit/releases`, but not from Git. */

import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { FROZEN } from "../../support/releases/frozen.ts";

const root = join(import.meta.dirname, "../../..");

function git(cwd: string, ...args: readonly string[]): string {
  // In a hook of Git, these variables would point each command at our own repository.
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("GIT_")));
  return execFileSync("git", args, { cwd, env, encoding: "utf8" });
}

/** The frozen files that are not as the commit has them that first added them. */
function alteredIn(repository: string): string[] {
  const log = ["log", "--reverse", "--no-renames", "--diff-filter=A", "--format=", "--raw", "--no-abbrev"];
  const first = new Map<string, string>();
  for (const [, hash = "", file = ""] of git(repository, ...log, "--", FROZEN).matchAll(/ (\w+) A\t(.+)/g))
    if (!first.has(file)) first.set(file, hash);
  const kept = [...first.keys()].filter((file) => existsSync(join(repository, file)));
  const now = git(repository, "hash-object", "--", ...kept).split("\n");
  return [...first].filter(([file, hash]) => now[kept.indexOf(file)] !== hash).map(([file]) => file);
}

// A downloaded archive has no history. A shallow clone has a part of it, which is checked.
test.runIf(existsSync(join(root, ".git")))("each frozen file is still as it was first committed", () => {
  expect(alteredIn(root)).toEqual([]);
});

test("that check notices a file that is changed, deleted, or deleted and made again", () => {
  const repository = mkdtempSync(join(tmpdir(), "timberline-history-"));
  onTestFinished(() => rmSync(repository, { recursive: true }));
  const pathOf = (name: string) => join(repository, FROZEN, name);
  const commit = () => {
    git(repository, "add", "--all");
    const settings = ["user.name=test", "user.email=test@example.com", "commit.gpgSign=false"];
    git(repository, ...settings.flatMap((setting) => ["-c", setting]), "commit", "--message", "a step");
  };
  git(repository, "init", "--quiet");
  mkdirSync(pathOf(""), { recursive: true });
  for (const name of ["again", "changed", "deleted", "kept", "uncommitted"])
    writeFileSync(pathOf(name), name);
  commit();
  expect(alteredIn(repository)).toEqual([]);

  for (const name of ["again", "deleted"]) rmSync(pathOf(name));
  commit();
  for (const name of ["again", "changed", "new"]) writeFileSync(pathOf(name), "other");
  commit();
  writeFileSync(pathOf("uncommitted"), "other");
  const altered = ["again", "changed", "deleted", "uncommitted"];
  expect(alteredIn(repository)).toEqual(altered.map((name) => `${FROZEN}/${name}`));
});
