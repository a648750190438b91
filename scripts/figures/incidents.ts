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

export function incidentDetails(runs: readonly IncidentRun[]): string {
  const rows = runs.map((run) => [`\`${run.home}\` ${titles[run.incident]}`, ...cellsOf([run])]);
  return table(["median append (99th percentile)", ...systems], rows);
}

const cellsOf = (runs: readonly IncidentRun[]): readonly string[] => [
  appendsText(runs.map(({ plain }) => plain)),
  appendsText(runs.map(({ cluster }) => cluster)),
];

/** The range of the medians, the worst 99th percentile, and any failures. */
export const appendsText = (runs: readonly Appends[]): string =>
  mediansText(runs, ` (${Math.max(...runs.map(({ times }) => times?.p99Ms ?? 0)).toFixed(0)})`);

/** The range of the medians, and any failures. */
export function mediansText(runs: readonly Appends[], remark = ""): string {
  const total = (key: "sent" | "failed"): number => runs.reduce((sum, run) => sum + run[key], 0);
  const failures = `**${total("failed") === total("sent") ? "all" : `${total("failed")} of ${total("sent")}`} fail**`;
  const medians = runs.flatMap(({ times }) => (times === null ? [] : Math.round(times.medianMs)));
  if (medians.length === 0) return failures;
  const range = [...new Set([Math.min(...medians), Math.max(...medians)])].join(" to ");
  return total("failed") === 0 ? `${range} ms${remark}` : `${range} ms${remark}, ${failures}`;
}
