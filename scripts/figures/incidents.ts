/** The tables that compare a cluster with one plain Durable Object during an incident. */

import type { Appends, Incident, IncidentRun } from "../bench/regions/incidents.ts";
import { table } from "../reference/table.ts";

const titles: Readonly<Record<Incident, string>> = {
  none: "is healthy",
  slow: "is 150 ms slower",
  flaky: "fails 30 % of its RPCs",
  fail: "is down",
  "all slow": "is 2 s slower, and so are all regions",
};

const systems = ["one Durable Object", "Timberline"];

/** One row for each incident, whichever region it hits. */
export function incidentSummary(runs: readonly IncidentRun[]): string {
  const groups = Map.groupBy(runs, ({ incident }) => incident);
  const rows = Array.from(groups, ([incident, group]) => [titles[incident], ...cellsOf(group)]);
  return table(["the object's or leader's region", ...systems], rows);
}

export function incidentDetails(runs: readonly IncidentRun[]): string {
  const rows = runs.map((run) => [`\`${run.home}\` ${titles[run.incident]}`, ...cellsOf([run])]);
  return table(["median append (99th percentile)", ...systems], rows);
}

const cellsOf = (runs: readonly IncidentRun[]): readonly string[] => [
  appendsText(runs.map(({ plain }) => plain)),
  appendsText(runs.map(({ cluster }) => cluster)),
];

/** The range of the medians, the worst 99th percentile, and any failures. */
export function appendsText(runs: readonly Appends[]): string {
  const total = (key: "sent" | "failed"): number => runs.reduce((sum, run) => sum + run[key], 0);
  const failures = `**${total("failed") === total("sent") ? "all" : `${total("failed")} of ${total("sent")}`} fail**`;
  const times = runs.flatMap((run) => run.times ?? []);
  if (times.length === 0) return failures;
  const medians = times.map(({ medianMs }) => Math.round(medianMs));
  const range = [...new Set([Math.min(...medians), Math.max(...medians)])].join(" to ");
  const text = `${range} ms (${Math.max(...times.map(({ p99Ms }) => p99Ms)).toFixed(0)})`;
  return total("failed") === 0 ? text : `${text}, ${failures}`;
}
