/** `timberline doctor --compare`: asks each shard for a whole pass of the comparison, and waits for it. */
import { setTimeout } from "node:timers/promises";
import type { Cluster } from "../../../client/cluster.ts";
import type { ClusterStatus } from "../../../client/cluster-status.ts";
import { downHealth, type Health, warningHealth, wellHealth } from "../../../wording/health.ts";
import { nodeList, reportedShards } from "../../../wording/members.ts";
import { formatBytes } from "../../../wording/text.ts";

const POLL_MS = 1_000;

type ComparedCluster = Pick<Cluster, "status" | "compare">;

/** Yields one result for each shard. `show` gets a line of progress about once a second. */
export async function* comparisonChecks(
  cluster: ComparedCluster,
  show: (progress: string) => void,
  pause = (): Promise<void> => setTimeout(POLL_MS),
): AsyncGenerator<Health> {
  const shards = reportedShards(await cluster.status());
  for (const { id } of shards) {
    const where = shards.length > 1 ? `Shard ${id}: ` : "";
    const { level, text } = await compareShard(cluster, id, (progress) => show(where + progress), pause);
    yield { level, text: where + text };
  }
}

async function compareShard(
  cluster: ComparedCluster,
  shard: string,
  show: (progress: string) => void,
  pause: () => Promise<void>,
): Promise<Health> {
  let { pass } = await cluster.compare({ shard });
  while (pass !== null) {
    await pause();
    const status = await cluster.status({ shard });
    const { comparison, members, leader } = status;
    if (comparison?.last && comparison.last.pass >= pass) return resultOf(status, comparison.last.missed);
    const allBytes = members.find(({ id }) => id === leader)?.storageBytes;
    const all = allBytes === undefined ? "" : ` of at most ${formatBytes(allBytes)}`;
    if (comparison?.fast) show(`Compared ${formatBytes(comparison.doneBytes)}${all}.`);
    // The leader is gone, and its successor may never have heard of our pass.
    else ({ pass } = await cluster.compare({ shard }));
  }
  return wellHealth("There is only one node, so there is nothing to compare.");
}

function resultOf({ verdicts, members }: ClusterStatus, missed: readonly number[]): Health {
  const found = verdicts.filter(({ kind }) => kind === "replicas-differ");
  if (found.length > 0) return downHealth(found.map(({ text, advice }) => `${text} ${advice}`).join("\n"));
  const absent = members.filter(({ id }) => missed.includes(id));
  if (absent.length === 0) return wellHealth("All nodes have the same data.");
  return warningHealth(`No difference was found, but ${nodeList(absent)} missed a part of the comparison.`);
}
