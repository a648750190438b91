import { readFileSync } from "node:fs";
import { URL } from "node:url";
import { expect, test } from "vitest";
import { mutants as chaosMutants, processMutants } from "../../chaos/mutants/mutant-list.ts";
import { bankMutants } from "./bank-mutants.ts";
import { clusterMutants } from "./cluster-mutants.ts";
import { handlerMutants } from "./handler-mutants.ts";
import { loadMutants } from "./load-mutants.ts";
import { mutants } from "./mutant-list.ts";
import { snapshotMutants } from "./snapshot-mutants.ts";
import { splitMutants } from "./split-mutants.ts";
import { testedMutants } from "./tested-mutants.ts";
import { verdictMutants } from "./verdict-mutants.ts";

const lists = [
  verdictMutants,
  mutants,
  splitMutants,
  clusterMutants,
  handlerMutants,
  bankMutants,
  loadMutants,
  snapshotMutants,
  testedMutants,
];
const edits = lists
  .flat()
  .flatMap((mutant) => [mutant, ...(mutant.also ?? [])].map((edit) => ({ ...mutant, ...edit })));

test.each([...edits, ...chaosMutants, ...processMutants])(
  "the fault still applies: $name",
  ({ file, original, fault }) => {
    const source = readFileSync(new URL(`../../../${file}`, import.meta.url), "utf8");
    expect(source.split(original)).toHaveLength(2);
    expect(fault).not.toBe(original);
  },
);
