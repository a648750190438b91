import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { LocalCluster } from "../../support/cluster/local-cluster.ts";

test("a build that fails on its golden rows is misconfigured, and says on which", async () => {
  const cluster = new LocalCluster({ entryPoint: join(import.meta.dirname, "worker/worker-misreading.ts") });
  onTestFinished(() => cluster.stop().then(() => cluster.remove()));
  await expect(cluster.start()).rejects.toThrow(/misconfigured.*Roll the deployment back.*rows: logHeader\./);
});
