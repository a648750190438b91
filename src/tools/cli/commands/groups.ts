import { setTimeout } from "node:timers/promises";
import type { Cluster } from "../../../client/cluster.ts";
import type { GroupSummary } from "../../../client/cluster-status.ts";
import { groupsIn, healthOf } from "../../../client/wording/health.ts";
import { progressIn, splitExplanation } from "../../../client/wording/splits.ts";
import { firstSlotOf, SLOTS } from "../../../core/log/slot.ts";
import { argument, command, group, groupId } from "../command.ts";
import { connect } from "../connect.ts";
import { Failure, misuse } from "../failure.ts";
import { answer, say } from "../output.ts";
import { pollMs, statusOf } from "./members.ts";
import { groupsText, withSplits } from "./status.ts";

const ls = command({
  about: "List the groups. `timberline groups` alone does the same.",
  async run() {
    const status = await connect().timberline.cluster().status();
    await answer(groupsIn(status), (groups) => withSplits(groupsText(groups), groups));
  },
});

const split = command({
  about: "Split a group in two, and wait until that is done.",
  notes: splitExplanation,
  example: "8",
  takes: {
    id: argument("[group]", "its id; without it the group with the largest share of the names", groupId),
  },
  async run({ id }) {
    const cluster = connect().timberline.cluster();
    const group = id ?? widest(groupsIn(await statusOf(cluster, undefined)));
    const { into } = await cluster.split({ group });
    say(`The split of group ${group} has begun, and ends by itself: you may interrupt this.`);
    const groups = await untilOver(cluster, group, into);
    if (!groups.some((one) => one.id === into))
      throw new Failure(
        `The split was cancelled, and group ${group} keeps all its logs. Somebody asked for that, or a node made no progress. If \`timberline status\` says that all is well, try again.`,
      );
    const text = `Group ${group} has split, and the new group ${into} has about half of its logs. There are ${groups.length} groups now.`;
    await answer({ group, into, groups: groups.length }, () => text);
  },
});

const cancel = command({
  about: "Cancel a split that still copies. The group keeps all its logs.",
  takes: {
    id: argument("[group]", "the id of the group that splits; needed only if several do", groupId),
  },
  async run({ id }) {
    const cluster = connect().timberline.cluster();
    const status = await statusOf(cluster, id);
    const open = groupsIn(status).flatMap(({ id: group, split }) =>
      split?.step === "copying" ? { group, ...split } : [],
    );
    const [first] = open;
    if (first === undefined)
      throw new Failure(
        "No split can be cancelled now. Once the logs have moved, a split only goes forward.",
      );
    if (open.length > 1)
      throw misuse(`Several groups split. Name one: ${open.map((one) => one.group).join(", ")}.`);
    const { group, into } = first;
    await cluster.cancelSplit(into, { group });
    const text = `The split is cancelled, and group ${group} keeps all its logs.`;
    await answer({ group, into }, () => text);
  },
});

export const groups = group(
  "List and split the Raft groups of a cluster. Each has its own leader and nodes, and a share of the logs.",
  { ls, split, cancel },
  "ls",
);

/** The id of the first group among those with the most slots. The groups come in the order of their slots. */
function widest(groups: readonly GroupSummary[]): string {
  const starts = groups.map(({ id }) => firstSlotOf(`~${id}`));
  const widths = starts.map((start, at) => (starts[at + 1] ?? SLOTS) - start);
  return groups[widths.indexOf(Math.max(...widths))]?.id ?? "0";
}

/** Tells how a split goes on, until it is complete or cancelled. Returns the groups that the cluster has then. */
async function untilOver(cluster: Cluster, group: string, into: string): Promise<readonly GroupSummary[]> {
  for (let told = ""; ; await setTimeout(pollMs)) {
    const status = await statusOf(cluster, undefined);
    const both = groupsIn(status).filter(({ id }) => id === group || id === into);
    // Only a leader is certain to know the last step.
    const isOver = both.every(({ leader, split }) => leader !== null && split?.into !== into);
    if (isOver && both[0]?.id === group) return groupsIn(status);
    const { level, text } = healthOf(status);
    const news = [...progressIn(both), ...(level === "well" ? [] : [text])].join("\n");
    if (news !== told) say(news);
    told = news;
  }
}
