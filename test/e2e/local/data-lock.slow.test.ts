import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { lockDataDirectory } from "../../../src/tools/local/data-lock.ts";

test("a data directory keeps the number of shards with which it first served", () => {
  const directory = mkdtempSync(join(tmpdir(), "timberline-shards-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const start = (shards: number | undefined, serves: boolean): number => {
    const data = lockDataDirectory(directory, null, shards);
    if (serves) data.markServing("http://127.0.0.1:8787");
    data.unlock();
    return data.shards;
  };
  expect([start(8, false), start(4, true), start(undefined, true), start(2, true)]).toEqual([8, 4, 4, 4]);
});

test("git ignores a data directory of any name, but not the files of a folder that was in use", () => {
  const cwd = mkdtempSync(join(tmpdir(), "timberline-ignored-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const git = (...args: string[]) => execFileSync("git", args, { cwd, encoding: "utf8", stdio: "pipe" });
  git("init");
  lockDataDirectory(join(cwd, "data"), null).unlock();
  for (const file of ["data/admin-token", "own.ts"]) writeFileSync(join(cwd, file), "text");
  expect(git("status", "--porcelain")).toBe("?? own.ts\n");
  lockDataDirectory(cwd, null).unlock();
  expect(git("status", "--porcelain")).toContain("own.ts");
});
