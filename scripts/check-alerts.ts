/**
 * Checks the Grafana dashboard and the alerts while Prometheus scrapes a real cluster. Every panel must show
 * data under load, and every alert must fire when its fault is injected.
 *
 * Run it with `npx node scripts/check-alerts.ts`. It takes a few minutes and needs Debian's `prometheus`
 * package.
 */

import { readFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { startCluster } from "../src/tools/local/cluster.ts";
import { currentLeader, moveLeadership } from "../src/tools/local/requests.ts";
import { dashboardPanels } from "./monitoring/dashboard.ts";
import { startPrometheus } from "./monitoring/prometheus.ts";
import { Victim } from "./monitoring/victim.ts";

/** How long anything may take. */
const timeoutMs = 180_000;

/** The alert rules in a world where a minute lasts two seconds. */
function hastyRules(): string {
  const rules = readFileSync("monitoring/alerts.yml", "utf8");
  const inMinutes = rules.replaceAll(/\b1h\b/g, "60m");
  return inMinutes
    .replaceAll(/\b([0-9]+)m\b/g, (_, minutes) => `${Number(minutes) * 2}s`)
    .replaceAll("> 600", "> 20");
}

async function until(what: string, isThere: () => Promise<boolean>): Promise<void> {
  const deadline = Date.now() + timeoutMs;
  while (!(await isThere())) {
    if (Date.now() > deadline) throw new Error(`${what} did not come`);
    await setTimeout(250);
  }
  console.log(what);
}

const nodes = [1, 2, 3];
const data = await mkdtemp(join(tmpdir(), "timberline-alerts-"));
const vars = {
  TIMBERLINE_FOLLOW_WRITERS: "off",
  TIMBERLINE_ELECTION_TIMEOUT_MS: "3000",
  TIMBERLINE_HEARTBEAT_MS: "200",
};
const entryPoint = "test/support/workers/monitoring/worker.ts";
const cluster = await startCluster({
  data,
  nodes: nodes.length,
  port: 0,
  vars,
  entryPoint,
  onLog: () => undefined,
});
const victim = new Victim(cluster.url);
const metrics = new URL("/metrics?consumers=orders&timeout_ms=500", cluster.url);
await using prometheus = await startPrometheus(metrics, hastyRules());

/** Works, or tries to, until an alert fires that has this name, or this kind of verdict. */
const fires = (name: string, meanwhile: () => Promise<unknown> = () => victim.append(1)): Promise<void> =>
  until(name, async () => {
    await meanwhile();
    const alerts = await prometheus.alerts();
    return alerts.some(
      ({ state, labels }) => state === "firing" && [labels.alertname, labels.kind].includes(name),
    );
  });

try {
  await victim.neglect();
  for (const { title, queries } of dashboardPanels("10s"))
    for (const query of queries)
      await until(`${title}: ${query}`, async () => {
        await victim.append(5);
        return (await prometheus.count(query)) > 0;
      });
  await fires("handler-failing");
  await fires("handler-stopped");
  await fires("dead-letters");
  await fires("TimberlineCallsFail");
  await fires("TimberlineConsumerStandsStill");
  await fires("TimberlineUnsteadyLeadership", async () => {
    const { leader } = await currentLeader(cluster.url);
    await moveLeadership(cluster.url, (leader % nodes.length) + 1);
  });

  for (const node of nodes) await victim.fault(node, "slow");
  await fires("TimberlineSlowAppends", () => victim.append(5));
  await fires("TimberlineOverloaded", async () => {
    // The appends that the node has taken last too long to wait for them.
    void victim.flood().catch(() => undefined);
    await setTimeout(1_000);
  });
  for (const node of nodes) await victim.fault(node, "none");
  // A leader needs to hear nothing but answers.
  const { leader } = await currentLeader(cluster.url);
  const follower = (leader % nodes.length) + 1;
  await victim.fault(follower, "deaf");
  await fires("TimberlineBrokenLink");
  await fires("node-cut-off");
  await victim.fault(follower, "down");
  await fires("node-down");
  for (const node of nodes) await victim.fault(node, "down");
  await fires("TimberlineDown", async () => undefined);
} finally {
  await cluster.stop();
  await rm(data, { recursive: true, force: true });
}
await fires("TimberlineNoMetrics", async () => undefined);
