/** Descriptions of shard splits, shared by the CLI and the dashboard. */
import type { ShardOverload, ShardSplit, ShardSummary } from "../client/cluster-status.ts";
import type { ClusterVerdict } from "../client/verdict.ts";
import { formatDuration, formatList, nodeName } from "./text.ts";

/** How long each step may take before the split counts as stuck. */
const stepMsMax = { copying: 3_600_000, bootstrapping: 60_000, clearing: 3_600_000 } as const;

/** What a split does, for somebody who is about to ask for one. */
export const SPLIT_EXPLANATION =
  "About half of its logs move to a new shard with its own leader and nodes. " +
  "The cluster keeps serving requests during the split. Shards can't be merged again.";

/** One sentence of progress for each shard that is involved in a split. */
export function splitProgressLines(shards: readonly ShardSummary[]): readonly string[] {
  return shards.flatMap(({ id, split }) => (split === undefined ? [] : progressText(id, split)));
}

function progressText(id: string, split: ShardSplit): string {
  const { into, step } = split;
  const doing = {
    copying: `step 1 of 3: the nodes of the new shard ${into} are copying its logs`,
    bootstrapping: `step 2 of 3: the logs have moved, and the nodes of shard ${into} are starting`,
    clearing: "step 3 of 3: it is deleting its copies of the other shard's logs",
  }[step];
  return `Shard ${id} ${id === into ? "has split off" : "is splitting"}, ${doing}.${waitsText(split)}`;
}

function waitsText({ into, waitsFor }: ShardSplit): string {
  if (waitsFor.length === 0) return "";
  return ` It is waiting for ${formatList("node", waitsFor.map(nodeName))} of shard ${into}.`;
}

type Explanation = Pick<ClusterVerdict, "text" | "advice">;

/** Returns advice if the current step of a split is taking too long, and null otherwise. */
export function explainStuckSplit(split: ShardSplit): Explanation | null {
  const { into, step, stepMs, waitsFor } = split;
  if (stepMs <= stepMsMax[step]) return null;
  const advice = {
    copying: "If it does not finish, cancel it: `timberline shards cancel`.",
    bootstrapping:
      "Until it ends, the old shard frees no storage. If a node does not come back: " +
      `\`timberline members replace ${waitsFor[0]?.id ?? "NODE"} --shard ${into}\`.`,
    clearing: "Check the Worker's log in the Cloudflare dashboard.",
  }[step];
  const duration = formatDuration(stepMs);
  const text = `The split into shard ${into} has been ${step} for ${duration}.${waitsText(split)}`;
  return { text, advice };
}

/** Why a shard over a threshold does not split, and what to do. */
export function explainNoSplit({ threshold, reason }: ShardOverload, shard: string): Explanation {
  const over =
    threshold === "load" ? "the shard receives too many writes" : "the shard's storage is half full";
  if (reason === "manual")
    return {
      text: `${over}, and a split would help.`,
      advice: `Run \`timberline shards split ${shard}\`. That can't be undone.`,
    };
  if (reason === "shards-max")
    return {
      text: `${over}, and it is too small to split again.`,
      advice: "Put new logs into the cluster of another Worker.",
    };
  const [most, advice] =
    threshold === "load"
      ? ["writes go to", "Send larger batches, or spread the records over more logs."]
      : ["records are in", "Trim them, or archive their old records."];
  return { text: `${over}, and a split would not help: most ${most} one or a few logs.`, advice };
}
