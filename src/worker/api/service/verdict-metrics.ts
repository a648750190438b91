import type { ClusterStatus } from "../../../client/cluster-status.ts";
import type { ClusterVerdict } from "../../../client/verdict.ts";
import { reportedShards, spareNodes } from "../../../wording/members.ts";
import { gauge, type Metric } from "./member-metrics.ts";

/** The metrics on which the alert rules rest. */
export const verdictMetrics: readonly Metric<ClusterStatus>[] = [
  gauge("verdict", "1 for each verdict of the status, and each node that it names.", (status) =>
    status.verdicts.flatMap((verdict) => labelsOf(verdict, status)).map((labels) => ({ labels, value: 1 })),
  ),
  gauge("must_act", "1 if a verdict needs an operator.", ({ verdicts }) =>
    verdicts.some(({ mustAct }) => mustAct),
  ),
  gauge("spare_nodes", "How many nodes can safely fail now, whichever they are.", (status) =>
    Math.min(...reportedShards(status).map(spareNodes)),
  ),
];

/** The log and the texts are left out. They can change with each scrape, so no alert would ever fire. */
function labelsOf(verdict: ClusterVerdict, { shards }: ClusterStatus) {
  const { kind, level, mustAct, shard, nodes, handler, reason, runbook } = verdict;
  const labels = {
    ...(shards && shard && { shard }),
    kind,
    level,
    must_act: String(mustAct),
    ...(handler && { handler }),
    ...(reason && { reason }),
    runbook,
  };
  return nodes.length === 0 ? [labels] : nodes.map((node) => ({ ...labels, node }));
}
