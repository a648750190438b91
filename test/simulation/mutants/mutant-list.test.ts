import { readFileSync } from "node:fs";
import { URL } from "node:url";
import { expect, test } from "vitest";
import { allMutants } from "./all-mutants.ts";

const edits = allMutants.flatMap((mutant) =>
  [mutant, ...(mutant.also ?? [])].map((edit) => ({ ...mutant, ...edit })),
);

test.each(edits)("the fault still applies: $name", ({ file, original, fault }) => {
  const source = readFileSync(new URL(`../../../${file}`, import.meta.url), "utf8");
  expect(source.split(original)).toHaveLength(2);
  expect(fault).not.toBe(original);
});
