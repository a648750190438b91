import type { ShardOverload, ShardSplit, ShardSummary } from "../cluster-status.ts";
import { formatList, nodeName, span } from "./text.ts";

/** How long each step may take before the split counts as stuck, ms. */
const stepMsMax = { copying: 3_600_000, bootstrapping: 60_000, clearing: 3_600_000 } as const;

/** What a split does, for somebody who is about to ask for one. */
export const SPLIT_EXPLANATION =
  "About half of its logs move to a new shard, with a leader and nodes of its own. Requests go on meanwhile. Shards never join again.";

/** How far the splits of these shards are, in one sentence for each shard that takes part in one. */
export function progressIn(shards: readonly ShardSummary[]): readonly string[] {
  return shards.flatMap(({ id, split }) => (split === undefined ? [] : progressText(id, split)));
}

function progressText(id: string, split: ShardSplit): string {
  const { into, step } = split;
  const doing = {
    copying: `step 1 of 3: the nodes of the new shard ${into} copy its logs`,
    bootstrapping: `step 2 of 3: the logs have moved, and the nodes of shard ${into} start`,
    clearing: "step 3 of 3: it deletes its copies of the other shard's logs",
  }[step];
  return `Shard ${id} ${id === into ? "has split off" : "splits"}, ${doing}.${waitsText(split)}`;
}

function waitsText({ into, waitsFor }: ShardSplit): string {
  if (waitsFor.length === 0) return "";
  return ` It waits for ${formatList("node", waitsFor.map(nodeName))} of shard ${into}.`;
}

/** What to do about a split whose step takes too long; null: it does not. */
export function stuckText(split: ShardSplit): string | null {
  const { into, step, stepMs, waitsFor } = split;
  if (stepMs <= stepMsMax[step]) return null;
  const todo = {
    copying: "If it does not end, cancel it: `timberline shards cancel`.",
    bootstrapping: `Until it ends, the old shard frees no storage. If a node does not come back: \`timberline members replace ${waitsFor[0]?.id ?? "NODE"} --shard ${into}\`.`,
    clearing: "Look for errors in the Worker's log, in Cloudflare's dashboard.",
  }[step];
  return `It serves, but the split into shard ${into} has been ${step} for ${span(stepMs)}.${waitsText(split)} ${todo}`;
}

/** Why a shard over a threshold does not split, and what to do. */
export function overloadText({ threshold, reason }: ShardOverload): string {
  const over = threshold === "load" ? "it takes too many writes" : "half of its storage is used";
  if (reason === "shards-max")
    return `It serves, but ${over}, and it is too small to split again. Put new logs into the cluster of another Worker.`;
  const todo =
    threshold === "load"
      ? "one busy log, or a few, take most of the writes. Send larger batches, or spread the records over more logs."
      : "one large log, or a few, have most of the records. Trim them, or archive their old records.";
  return `It serves, but ${over}, and a split would not help: ${todo}`;
}
