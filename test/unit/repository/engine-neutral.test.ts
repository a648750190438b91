import { globSync, readFileSync } from "node:fs";
import { dirname, join, normalize } from "node:path";
import { expect, it } from "vitest";

const tests = join(import.meta.dirname, "../..");
const usesTable = /\b(?:FROM|INTO|JOIN|TABLE|UPDATE)\s+(?:blobs|pages|wal)\b/;

it("only the storage's own tests use the SQL of its pages and its log", () => {
  const files = globSync("**/*.{ts,tsx}", { cwd: tests, exclude: ["**/node_modules"] });
  const users = files.filter((file) => usesTable.test(readFileSync(join(tests, file), "utf8")));
  const folders = new Set(users.map((file) => dirname(file)));
  expect(folders).toEqual(
    new Set(["support/node/database", "unit/node/database", "unit/store"].map(normalize)),
  );
});
