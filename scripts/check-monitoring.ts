/**
 * Uses `promtool` to check a real cluster's metrics, the alert rules and their tests, and the queries of the
 * Grafana dashboard.
 *
 * Run it with `npx node scripts/check-monitoring.ts`. It needs Debian's `prometheus` package.
 */

import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startTimberline } from "../src/tools/testing.ts";
import { dashboardPanels } from "./monitoring/dashboard.ts";
import { Victim } from "./monitoring/victim.ts";

const promtool = (args: readonly string[], input = ""): void => {
  execFileSync("promtool", args, { input, stdio: ["pipe", "inherit", "inherit"] });
};

{
  await using cluster = await startTimberline({ worker: "test/support/workers/monitoring/worker.ts" });
  await new Victim(cluster.url).neglect();
  const metrics = new URL("/metrics?consumers=orders", cluster.url);
  for (let text = ""; !text.includes("timberline_consumer_"); ) {
    text = await (await fetch(metrics)).text();
    promtool(["check", "metrics"], text);
  }
}

promtool(["check", "rules", "monitoring/alerts.yml"]);
promtool(["test", "rules", "monitoring/alerts.test.yml"]);

const directory = mkdtempSync(join(tmpdir(), "timberline-monitoring-"));
try {
  const queries = dashboardPanels("5m").flatMap(({ queries }) => queries);
  const rules = queries.map((expr, at) => ({ record: `panel:query:${at}`, expr }));
  const file = join(directory, "dashboard.json");
  // Each JSON document is also YAML.
  writeFileSync(file, JSON.stringify({ groups: [{ name: "dashboard", rules }] }));
  promtool(["check", "rules", file]);
} finally {
  rmSync(directory, { recursive: true });
}
