import { setTimeout } from "node:timers/promises";
import type { Cluster } from "../../../client/cluster.ts";
import type { ShardSummary } from "../../../client/cluster-status.ts";
import { firstSlotOf, SLOTS } from "../../../log/slot.ts";
import { healthOf } from "../../../wording/health.ts";
import { reportedShards } from "../../../wording/members.ts";
import { SPLIT_EXPLANATION, splitProgressLines } from "../../../wording/splits.ts";
import { argument, command, commandSet, parseShardId } from "../command.ts";
import { connect } from "../connect.ts";
import { CliError, usageError } from "../failure.ts";
import { printOutput, say } from "../output.ts";
import { fetchClusterStatus, STATUS_POLL_MS } from "./members.ts";
import { shardsText, withSplitProgress } from "./status.ts";

const ls = command({
  about: "List the shards (the default command).",
  async run() {
    const status = await connect().timberline.cluster().status();
    await printOutput(reportedShards(status), (shards) => withSplitProgress(shardsText(status), shards));
  },
});

const split = command({
  about: "Split a shard in two, and wait until that is done.",
  notes: SPLIT_EXPLANATION,
  example: "8",
  takes: {
    id: argument(
      "[shard]",
      "the ID of the shard (default: the one with the largest share of the log names)",
      parseShardId,
    ),
  },
  async run({ id }) {
    const cluster = connect().timberline.cluster();
    const shard = id ?? widest(reportedShards(await fetchClusterStatus(cluster)));
    const { into } = await cluster.split({ shard });
    say(`The split of shard ${shard} has begun, and continues even if you interrupt this command.`);
    const shards = await untilOver(cluster, shard, into);
    if (!shards.some((one) => one.id === into))
      throw new CliError(
        `The split was cancelled, and shard ${shard} keeps all its logs. Either somebody cancelled it, ` +
          "or a node made no progress. If `timberline status` says that all is well, try again.",
      );
    const text =
      `Shard ${shard} has split, and the new shard ${into} has about half of its logs. ` +
      `There are ${shards.length} shards now.`;
    await printOutput({ shard, into, shards: shards.length }, () => text);
  },
});

const cancel = command({
  about: "Cancel a split that is still copying. The shard keeps all its logs.",
  takes: {
    id: argument("[shard]", "the ID of the shard; only needed if several are splitting", parseShardId),
  },
  async run({ id }) {
    const cluster = connect().timberline.cluster();
    const status = await fetchClusterStatus(cluster, id);
    const open = reportedShards(status).flatMap(({ id: shard, split }) =>
      split?.step === "copying" ? { shard, ...split } : [],
    );
    const [first] = open;
    if (first === undefined)
      throw new CliError("No split can be cancelled now. Once the logs have moved, a split has to finish.");
    if (open.length > 1)
      throw usageError(`Several shards are splitting. Name one: ${open.map((one) => one.shard).join(", ")}.`);
    const { shard, into } = first;
    await cluster.cancelSplit(into, { shard });
    const text = `The split is cancelled, and shard ${shard} keeps all its logs.`;
    await printOutput({ shard, into }, () => text);
  },
});

export const shards = commandSet(
  "List and split the shards of a cluster. Each has its own leader and nodes, and a share of the logs.",
  { ls, split, cancel },
  "ls",
);

/** The id of the first shard among those with the most slots. The shards come in the order of their slots. */
function widest(shards: readonly ShardSummary[]): string {
  const starts = shards.map(({ id }) => firstSlotOf(`~${id}`));
  const widths = starts.map((start, at) => (starts[at + 1] ?? SLOTS) - start);
  return shards[widths.indexOf(Math.max(...widths))]?.id ?? "0";
}

/** Prints the progress of a split until it completes or is cancelled, and returns the resulting shards. */
async function untilOver(cluster: Cluster, shard: string, into: string): Promise<readonly ShardSummary[]> {
  for (let lastReport = ""; ; await setTimeout(STATUS_POLL_MS)) {
    const status = await fetchClusterStatus(cluster);
    const both = reportedShards(status).filter(({ id }) => id === shard || id === into);
    // Only a leader is certain to know the last step.
    const isOver = both.every(({ leader, split }) => leader !== null && split?.into !== into);
    if (isOver && both[0]?.id === shard) return reportedShards(status);
    const { level, text } = healthOf(status);
    const report = [...splitProgressLines(both), ...(level === "well" ? [] : [text])].join("\n");
    if (report !== lastReport) say(report);
    lastReport = report;
  }
}
