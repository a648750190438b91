import { dirname } from "node:path";
import { describe, expect, test } from "vitest";
import { clusterWith, nameIn, restore } from "../../support/backup/files.ts";
import { fileWithHiddenLog, fillsOf } from "../../support/backup/shard-files.ts";
import { Program } from "../../support/cli/program.ts";

describe("a log that another log of its name hides", () => {
  test("is named by `restore --verify`, so that an operator can restore it alone", async () => {
    const file = await fileWithHiddenLog(nameIn(0, "a"));
    const { stdout } = await new Program(dirname(file)).run("restore", file, "--verify");
    const [, second = ""] = /are renamed.*: (.*)\./.exec(stdout) ?? [];
    expect(await fillsOf(await restore(clusterWith(1), file, second), "copy")).toEqual([1, 2]);
  });
});
