import { join } from "node:path";
import { expect, test } from "vitest";
import { Timberline } from "../../../src/client/timberline.ts";
import { healthOf } from "../../../src/wording/health.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";
import { waitFor } from "../../support/wait.ts";

const cluster = useCluster({ entryPoint: join(import.meta.dirname, "worker/planted.ts") });

test("nodes that crash in each checkpoint are named, with their error", async () => {
  const client = new Timberline({ url: cluster.url, retryForMs: 0 });
  const isNamed = async (): Promise<void> => {
    const path = "/v1/logs/large/records?timeout_ms=500";
    await fetch(cluster.url + path, { method: "POST", body: new Uint8Array(1_000_000) }).then((it) =>
      it.text(),
    );
    const status = await client.cluster().status();
    expect(status.verdicts[0]).toMatchObject({ kind: "node-crashing", level: "down", mustAct: true });
    expect(healthOf(status).text).toMatch(/^Nodes \d .* keep crashing.*a planted bug/);
    expect(healthOf(status).text).not.toContain("an election is in progress");
  };
  await client.log("large").create();
  await waitFor(isNamed);
  for (const probe of ["readyz", "alertz"])
    await expect.poll(async () => (await fetch(`${cluster.url}/${probe}`)).status).toBe(503);
});
