/**
 * Judges a cluster's status (decision 55). The Worker does this once for each status. The command line, the
 * dashboard, the metrics and the probes only show the result, so they never disagree.
 *
 * Every check runs. If only the worst verdict were reported, a node that is down for hours would hide a
 * backup that fails meanwhile.
 */
import type { BackupStatus } from "../../client/cluster-status.ts";
import type { ClusterVerdict } from "../../client/verdict.ts";
import { type ClusterFacts, hasOneNode, reportedShards, shardWordingOf } from "../members.ts";
import { formatDuration, sanitizeText } from "../text.ts";
import { handlerVerdicts } from "./handlers.ts";
import { outageFields, runbooks, SEE_LOG, type VerdictDraft, verdictKinds } from "./kinds.ts";
import { nodeVerdicts } from "./nodes.ts";
import { shardVerdicts } from "./shard.ts";
import { writeVerdicts } from "./writes.ts";

/** All that is wrong with a cluster: first outages, then what needs an operator, and then the rest. */
export function verdictsOf(status: ClusterFacts): readonly ClusterVerdict[] {
  return Array.from(draftsIn(status), toVerdict).sort(worstFirst);
}

function* draftsIn(status: ClusterFacts): Generator<VerdictDraft> {
  const { accountLimit, handlers = [], backup } = status;
  // Every node looks down then, and the advice to replace it would be wrong.
  if (accountLimit !== undefined) {
    const advice = "No node is lost, and the cluster will then recover automatically.";
    yield { kind: "account-limit", ...outageFields, text: accountLimit.detail, advice };
    return;
  }
  for (const shard of reportedShards(status))
    for (const check of [shardVerdicts, nodeVerdicts, writeVerdicts])
      for (const verdict of check(shard, shardWordingOf(status, shard.id)))
        yield { ...verdict, shard: shard.id };
  yield* partlyGrown(status);
  for (const handler of handlers) yield* handlerVerdicts(handler);
  if (backup !== undefined) yield* backupVerdicts(backup);
}

/** The names of logs and the messages of errors come from outside, so they are made safe to display. */
function toVerdict({
  kind,
  level = "warning",
  mustAct = false,
  nodes = [],
  ...rest
}: VerdictDraft): ClusterVerdict {
  const text = sanitizeText(rest.text.charAt(0).toUpperCase() + rest.text.slice(1));
  return {
    kind,
    level,
    mustAct,
    nodes,
    ...rest,
    text,
    advice: sanitizeText(rest.advice),
    runbook: runbooks[kind],
  };
}

const worstFirst = (a: ClusterVerdict, b: ClusterVerdict): number =>
  Number(b.level === "down") - Number(a.level === "down") ||
  Number(b.mustAct) - Number(a.mustAct) ||
  verdictKinds.indexOf(a.kind) - verdictKinds.indexOf(b.kind);

/** A single node is a valid setup. But if other shards have more, growing the cluster stopped halfway. */
function* partlyGrown(status: ClusterFacts): Generator<VerdictDraft> {
  const grown = reportedShards(status).find((shard) => shard.configuration !== null && !hasOneNode(shard));
  if (grown === undefined) return;
  for (const { id } of reportedShards(status).filter(hasOneNode))
    yield {
      kind: "too-few-nodes",
      shard: id,
      text: "This shard has only one node, while other shards have more.",
      advice: `Run \`timberline members set ${grown.members.map(({ region }) => region).join(",")}\`.`,
    };
}

function* backupVerdicts({ state, ageMs, error }: BackupStatus): Generator<VerdictDraft> {
  const last =
    ageMs === null ? "None has succeeded yet." : `The last good one is ${formatDuration(ageMs)} old.`;
  if (state === "failed")
    yield {
      kind: "backup-failed",
      mustAct: true,
      text: `The scheduled backup has failed (${error}). ${last}`,
      advice: `${SEE_LOG} Until it works again, run \`timberline backup FILE\`.`,
    };
  if (state === "overdue")
    yield {
      kind: "backup-overdue",
      mustAct: true,
      text: `The scheduled backup is overdue. ${last}`,
      advice: "Check that the Worker has a cron trigger, and exports `scheduled`.",
    };
  if (state === "unknown")
    yield {
      kind: "backup-unknown",
      text: `The bucket of the backups can't be read (${error}).`,
      advice: "Check Cloudflare's status page, and the binding `TIMBERLINE_BACKUPS`.",
    };
}
