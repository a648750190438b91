/** Deploys today's build gradually over each release whose data opens in place, under the load of chaos. */

import { describe, expect, onTestFinished, test } from "vitest";
import { refusalMessages } from "../../../../src/tools/strict/rules.ts";
import { releasesWith } from "../../../support/releases/releases.ts";
import { buildAt, currentBuild, formatsOf } from "./builds.ts";
import { oneWay, outAndBack, runUpgrade } from "./run-upgrade.ts";

/** The ends of findings that a release's own code causes now and then. */
const ownFaults: Readonly<Record<string, readonly string[]>> = {
  // A busy node can lose its alarm. A busy Worker can date an append before the creation of its log.
  ea7afac2: [refusalMessages.runningAlarm, "was answered: overtaken"],
};

for (const { name, commit, schema, wire, duties } of releasesWith("open"))
  describe(`${name} in a gradual deployment`, () => {
    const rollsBack = duties.includes("roll back");
    const title = rollsBack ? "each step serves, and so does each step back" : "nothing acknowledged is lost";

    test(title, async () => {
      const [old, next] = [buildAt(commit), currentBuild()];
      for (const build of [old, next]) onTestFinished(() => build.remove());
      expect(formatsOf(old)).toEqual({ storage: schema, wire });
      const seed = Number(process.env.PROPERTY_SEED ?? 1);
      const { findings, coverage } = await runUpgrade(old, next, seed, 60, rollsBack ? outAndBack : oneWay);
      const ours = findings.filter((finding) => !ownFaults[name]?.some((fault) => finding.endsWith(fault)));
      expect([ours, coverage.get("a node was upgraded")], `seed ${seed}`).toEqual([[], 3]);
    });
  });
