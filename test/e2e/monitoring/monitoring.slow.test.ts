import { readFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { fetchUntilOk } from "../../../src/tools/local/requests.ts";
import { runbooks } from "../../../src/wording/verdicts/kinds.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";
import { appendText, createLog, readFrom } from "../../support/cluster/requests.ts";
import { waitFor } from "../../support/wait.ts";

const cluster = useCluster({
  entryPoint: join(import.meta.dirname, "../../support/workers/browser/handlers.ts"),
});
/** By name, as the cluster gives them. */
const types = new Map<string, string>();
let text = "";

beforeAll(async () => {
  await createLog(cluster.url, "watched");
  await appendText(cluster.url, "watched", "a record", { id: "p", seq: 0 });
  await readFrom(cluster.url, "watched", "from=0");
  await fetch(new URL("/v1/logs/watched/consumers/c", cluster.url), {
    method: "PUT",
    headers: { "Content-Type": "application/json" },
    body: '{"position":0}',
  });
  text = await (await fetch(new URL("/metrics?consumers=watched&tenants=w", cluster.url))).text();
  // The metrics of shards appear with the first split.
  await fetchUntilOk(new URL("/v1/cluster/shards/0/splits", cluster.url), { method: "POST" });
  const all = await waitFor(
    async () => {
      const later = await (await fetch(new URL("/metrics", cluster.url))).text();
      expect(later).toContain("timberline_shards");
      return text + later;
    },
    { interval: 200 },
  );
  for (const [, name = "", type = ""] of all.matchAll(/^# TYPE (\w+) (\w+)$/gm)) types.set(name, type);
});

const contentOf = (path: string): string => readFileSync(path, "utf8");
const namesIn = (content: string): Set<string> => new Set(content.match(/timberline_\w+/g));

/** The names of a metric's samples. */
const samplesOf = (name: string): readonly string[] =>
  types.get(name) === "histogram" ? ["_bucket", "_sum", "_count"].map((suffix) => name + suffix) : [name];

const valuesOf = (name: string): readonly number[] => {
  const samples = text.matchAll(new RegExp(`^${name}\\{.*\\} (\\S+)$`, "gm"));
  return Array.from(samples, ([, value]) => Number(value));
};

const sumOf = (name: string): number => valuesOf(name).reduce((sum, value) => sum + value, 0);

test("a real cluster counts its work, and says how far its nodes are, how large, and since when it counts", () => {
  expect(valuesOf("timberline_node_round_trip_seconds")).toHaveLength(2);
  expect(sumOf("timberline_node_appended_records_total")).toBe(1);
  expect(sumOf("timberline_node_append_duration_seconds_count")).toBe(1);
  expect(sumOf("timberline_node_read_duration_seconds_count")).toBeGreaterThan(0);
  expect(sumOf("timberline_node_elections_total")).toBeGreaterThan(0);
  expect(sumOf("timberline_node_received_requests_total")).toBeGreaterThan(3);
  expect(sumOf("timberline_node_storage_bytes")).toBeGreaterThan(3 * 4_096);
  expect(sumOf("timberline_node_start_time_seconds") / 3).toBeLessThanOrEqual(Date.now() / 1_000);
});

describe("the names in", () => {
  test.each(["alerts.yml", "alerts.test.yml", "dashboard.json"])(
    "monitoring/%s are those of a real cluster",
    (file) => {
      const real = new Set([...types.keys()].flatMap(samplesOf));
      const used = namesIn(contentOf(`monitoring/${file}`));
      expect(used.size).toBeGreaterThan(5);
      expect([...used].filter((name) => !real.has(name))).toEqual([]);
    },
  );

  test("docs/reference/metrics.md are all that there are", () => {
    const rows = contentOf("docs/reference/metrics.md").match(/^\| `[a-z_`, ]+` \|/gm) ?? [];
    const documented = rows.flatMap((row) => row.match(/[a-z]+(?:_[a-z]+)*/g) ?? []);
    const real = Array.from(types.keys(), (name) => name.replace("timberline_node_", ""));
    expect(documented.toSorted()).toEqual(real.toSorted());
  });
});

test("each alert and each verdict leads to a section that exists", () => {
  const alerts = contentOf("monitoring/alerts.yml");
  const headings = contentOf("docs/guides/incidents.md").matchAll(/^#+ (.+)$/gm);
  const anchors = Array.from(headings, ([, heading = ""]) => heading.toLowerCase().replaceAll(" ", "-"));
  const linked = Array.from(
    alerts.matchAll(/runbook: docs\/guides\/incidents\.md#(.+)/g),
    ([, anchor]) => anchor,
  );
  expect(linked).toHaveLength(alerts.match(/- alert: /g)?.length ?? 0);
  const sections = linked.flatMap((one) => (one === "{{ $labels.runbook }}" ? Object.values(runbooks) : one));
  expect(anchors).toEqual(expect.arrayContaining(sections));
  for (const [kind, runbook] of Object.entries(runbooks))
    expect(contentOf("docs/guides/incidents.md")).toContain(`[\`${kind}\`](#${runbook})`);
});
