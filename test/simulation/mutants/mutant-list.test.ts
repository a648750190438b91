import { existsSync, readFileSync } from "node:fs";
import { URL } from "node:url";
import { expect, test } from "vitest";
import { allMutants } from "./all-mutants.ts";
import { testedMutants } from "./tested-mutants.ts";

const edits = allMutants.flatMap((mutant) =>
  [mutant, ...(mutant.also ?? [])].map((edit) => ({ ...mutant, ...edit })),
);

test.each(edits)("the fault still applies: $name", ({ file, original, fault }) => {
  const source = readFileSync(new URL(`../../../${file}`, import.meta.url), "utf8");
  expect(source.split(original)).toHaveLength(2);
  expect(fault).not.toBe(original);
});

test("the tests that must find a fault exist, even after a file has got another tag", () => {
  const files = new Set(testedMutants.map(({ tests }) => tests));
  expect([...files].filter((file) => !existsSync(new URL(`../../../${file}`, import.meta.url)))).toEqual([]);
});
