import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Timberline } from "../../../../src/client/timberline.ts";
import { comparisonChecks } from "../../../../src/tools/cli/commands/compare.ts";
import { fetchUntilOk, moveLeadership } from "../../../../src/tools/local/requests.ts";
import { Program } from "../../../support/cli/program.ts";
import { isNightly } from "../../../support/suite/nightly.ts";
import { ChaosCluster } from "../world/chaos-cluster.ts";
import { currentBuild } from "./builds.ts";
import { nextVersion } from "./next-version.ts";
import { runUpgrade } from "./run-upgrade.ts";

function newBuild() {
  const build = currentBuild();
  onTestFinished(() => build.remove());
  return build;
}

test("the next version's patch still applies", () => {
  const build = newBuild();
  expect([nextVersion, ...nextVersion.also].filter((edit) => !build.applies(edit))).toEqual([]);
});

const formatOf = async (url: string) =>
  (await new Timberline({ url }).cluster().status()).configuration?.format;

async function expectEqualReplicas(url: string): Promise<void> {
  const checks = comparisonChecks(new Timberline({ url }).cluster(), () => {});
  expect(await Array.fromAsync(checks)).toMatchObject([{ text: "All nodes have the same data." }]);
}

/** Each node leads in turn and creates a log. While a node is old, the new request changes nothing. */
async function useMixedBuilds(url: string, step: number, upgraded: ReadonlySet<string>): Promise<void> {
  const body = JSON.stringify(upgraded.has("worker") ? { priority: 7 } : {});
  for (const node of [1, 2, 3]) {
    await moveLeadership(url, node);
    const log = new URL(`/v1/logs/made-${step}-${node}`, url);
    await fetchUntilOk(log, { method: "PUT", body, headers: { "Content-Type": "application/json" } });
    if (!upgraded.has("worker") || upgraded.size === 4) continue;
    const refused = await fetch(`${log}/stamp`, { method: "POST" });
    expect(await refused.json()).toMatchObject({ type: "/problems/unavailable" });
  }
  expect(await formatOf(url)).toBe(1);
}

/** The logs of step 4 were made with `priority`, before the rollback. */
async function useFormatTwo(url: string, priority: number | null): Promise<void> {
  const log = new URL("/v1/logs/made-4-1", url);
  await fetchUntilOk(new URL(`${log}/stamp`), { method: "POST" });
  expect(await fetchUntilOk(log)).toMatchObject({ fencing_token: "stamped", priority });
  expect(await formatOf(url)).toBe(2);
}

test.runIf(isNightly)(
  "the next version rolls out, back and out again, and restores an old backup",
  async () => {
    const [old, next] = [newBuild(), newBuild()];
    next.put(nextVersion);
    const backup = join(old.directory, "old.backup");
    const run = async (url: string, ...args: readonly string[]) =>
      expect(await new Program(old.directory, { TIMBERLINE_URL: url }).run(...args)).toMatchObject({
        code: 0,
      });

    let step = 0;
    const { findings } = await runUpgrade(old, next, 1, 150, {
      passes: ["out", "back", "out"],
      atEnd: (url) => useFormatTwo(url, 7).then(() => expectEqualReplicas(url)),
      async afterStep(url, upgraded) {
        await useMixedBuilds(url, ++step, upgraded);
        if (upgraded.size === 2) await expectEqualReplicas(url);
        if (upgraded.size > 0) return;
        // The old build rewrites this log's state, and can restore its own backup.
        const log = new Timberline({ url }).log("made-4-1");
        await log.append({ data: "kept" });
        await log.fence("old");
        await run(url, "backup", backup);
        await run(url, "restore", backup, "--log", "made-4-1", "--as", "made-again");
      },
    });
    expect([findings, step]).toEqual([[], 12]);

    const copy = new ChaosCluster({ entryPoint: join(next.directory, "test/e2e/chaos/worker/worker.ts") });
    await copy.start();
    onTestFinished(() => copy.stop().then(() => copy.remove()));
    await run(copy.url, "restore", backup);
    expect((await new Timberline({ url: copy.url }).log("made-4-1").page()).records).toMatchObject([
      { data: "kept" },
    ]);
    // Today's command line leaves out the setting that it does not know.
    await useFormatTwo(copy.url, null);
  },
);
