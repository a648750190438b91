import { expect, onTestFinished, test } from "vitest";
import { swappedFields } from "../../../simulation/mutants/deployment-mutants.ts";
import type { Mutant } from "../../../simulation/mutants/mutant.ts";
import { currentBuild } from "./builds.ts";
import { runUpgrade } from "./run-upgrade.ts";

function upgradeTo(change: Mutant | null) {
  const [old, next] = [currentBuild(), currentBuild()];
  for (const build of [old, next]) onTestFinished(() => build.remove());
  if (change !== null) next.put(change);
  return runUpgrade(old, next, 1, 30);
}

test("a build with two swapped fields fails, and the rollback serves every record", async () => {
  const { findings } = await upgradeTo(swappedFields);
  expect(findings).toEqual(Array(3).fill(expect.stringMatching(/refuses its own format.*would misread/)));
});

test("a build with the same formats serves at each step", async () => {
  const { findings, coverage } = await upgradeTo(null);
  expect([findings, coverage.get("a node was upgraded")]).toEqual([[], 3]);
});
