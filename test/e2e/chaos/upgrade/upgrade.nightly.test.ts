import { expect, onTestFinished, test } from "vitest";
import { swappedFields } from "../../../simulation/mutants/deployment-mutants.ts";
import { currentBuild } from "./builds.ts";
import { runUpgrade } from "./run-upgrade.ts";

test("a build with two swapped fields fails, and the rollback serves every record", async () => {
  const [old, next] = [currentBuild(), currentBuild()];
  for (const build of [old, next]) onTestFinished(() => build.remove());
  next.put(swappedFields);
  const { findings } = await runUpgrade(old, next, 1, 30);
  expect(findings).toEqual(Array(3).fill(expect.stringMatching(/refuses its storage.*would misread/)));
});
