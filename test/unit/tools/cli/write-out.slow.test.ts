import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { writeOut } from "../../../../src/tools/cli/files/write-out.ts";

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "timberline-write-out-"));
});
afterEach(() => rmSync(directory, { recursive: true }));

async function* chunks(...texts: readonly string[]): AsyncGenerator<string> {
  for (const text of texts) {
    if (text === "fails") throw new Error("the connection was lost");
    yield text;
  }
}

test("a file changes only once all is there, also behind a link", async () => {
  const [file, link] = [join(directory, "file"), join(directory, "link")];
  writeFileSync(file, "as it was");
  symlinkSync(file, link);
  for (const path of [file, link, join(directory, "new")])
    await expect(writeOut(chunks("a", "fails"), path)).rejects.toThrow("lost");
  expect(readdirSync(directory)).toEqual(["file", "link"]);
  expect(readFileSync(file, "utf8")).toBe("as it was");
  await writeOut(chunks("a", "b"), link);
  expect(readFileSync(file, "utf8")).toBe("ab");
});

test("what is no file is written to directly", async () => {
  await writeOut(chunks("a"), "/dev/null");
  expect(readdirSync("/dev")).not.toContain("null.partial");
});

test("a private file stays private", async () => {
  const file = join(directory, "file");
  writeFileSync(file, "", { mode: 0o600 });
  writeFileSync(`${file}.partial`, "of an interrupted run");
  await writeOut(chunks("a"), file);
  expect(statSync(file).mode & 0o777).toBe(0o600);
});
