import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";

const tests = join(import.meta.dirname, "..");
const usesTable = /\b(?:FROM|INTO|JOIN|TABLE|UPDATE)\s+entries\b|\bentries\s+SET\b|name = '(?:entries)'/;

it("only the storage's own tests use the SQL of its entries", () => {
  const files = globSync("**/*.{ts,tsx}", { cwd: tests, exclude: ["**/node_modules"] });
  const users = files.filter((file) => usesTable.test(readFileSync(join(tests, file), "utf8")));
  const outside = users.filter((file) => !file.startsWith(join("node", "storage")));
  expect(outside).toEqual([join("workerd", "storage.test.ts")]);
});
