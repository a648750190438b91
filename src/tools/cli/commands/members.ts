import { setTimeout } from "node:timers/promises";
import type { Cluster, MembersChange } from "../../../client/cluster.ts";
import type {
  ClusterConfiguration,
  ClusterStatus,
  GroupSummary,
  Region,
} from "../../../client/cluster-status.ts";
import { groupsIn, healthOf, toleranceText } from "../../../client/wording/health.ts";
import { misplacedText } from "../../../client/wording/settings.ts";
import { argument, command, group, groupOption, region, regionHelp, whole } from "../command.ts";
import { connect } from "../connect.ts";
import { Failure, misuse, sentenceOf } from "../failure.ts";
import { answer, say } from "../output.ts";

/** The pause between two requests for the status while a command waits for a change, ms. */
export const pollMs = 500;

export const members = group("Add, remove and replace nodes while the cluster serves.", {
  add: command({
    about: "Add nodes. They receive the log, and count once they have all of it.",
    notes: regionHelp,
    example: "apac oc",
    takes: { regions: argument("<regions...>", "where they live", region), group: groupOption },
    run: ({ regions, group }) => change(group, () => ({ add: regions.map((region) => ({ region })) })),
  }),

  remove: command({
    about: "Remove nodes, whether they work or are lost.",
    example: "4 5",
    takes: { remove: argument("<nodes...>", "their numbers", whole(1)), group: groupOption },
    run: ({ remove, group }) => change(group, () => ({ remove })),
  }),

  replace: command({
    about: "Replace a node by a new one, whether it works or is lost.",
    notes: regionHelp,
    example: "2 eeur",
    takes: {
      node: argument("<node>", "its number", whole(1)),
      region: argument("[region]", "where the new one lives; without it where the old one did", region),
      group: groupOption,
    },
    run: ({ node, region, group }) =>
      change(group, (status) => ({ add: [{ region: region ?? regionOf(status, node) }], remove: [node] })),
  }),

  move: command({
    about: "Replace all nodes of a region by new ones in another region, whether they work or are lost.",
    notes: `It does that in all groups of the cluster. After a failure, run it again.\n\n${regionHelp}`,
    example: "weur eeur",
    takes: {
      from: argument("<from>", "the region to leave", region),
      to: argument("<to>", "where the new nodes live", region),
    },
    run: ({ from, to }) => moveRegion(from, to),
  }),
});

/** The status of a cluster. Throws `Failure` at a limit of the account: it may last for hours, and each poll uses up more. */
export async function statusOf(cluster: Cluster, group: string | undefined): Promise<ClusterStatus> {
  const status = await cluster.status({ group });
  if (status.accountLimit !== undefined) throw new Failure(healthOf(status).text);
  return status;
}

/** Throws if the status is that of several groups. Each group has its own nodes, so a command must not guess which one is meant. */
function assertOneGroup({ name, groups }: ClusterStatus): void {
  if (groups === undefined) return;
  throw misuse(
    `${name} has ${groups.length} groups, each with its own nodes. Choose one with --group: ${groups.map(({ id }) => id).join(", ")}.`,
  );
}

/** Changes the members of one group, based on its current status. */
async function change(
  group: string | undefined,
  changeOf: (status: ClusterStatus) => MembersChange,
): Promise<void> {
  const cluster = connect().timberline.cluster();
  const status = await statusOf(cluster, group);
  assertOneGroup(status);
  const wanted = changeOf(status);
  say(misplacedText(wanted.add?.map(({ region }) => region) ?? []));
  await carryOut(cluster, status.group, status.configuration, wanted);
}

/** Replaces the nodes of a region in all groups at once. A group that fails does not stop the others. */
async function moveRegion(from: Region, to: Region): Promise<void> {
  if (from === to)
    throw misuse("Name two different regions. `timberline members replace` keeps a node's region.");
  const cluster = connect().timberline.cluster();
  const status = await statusOf(cluster, undefined);
  say(misplacedText([to]));
  const move = async ({ id, configuration, members }: GroupSummary): Promise<void> => {
    const remove = members.filter(({ region }) => region === from).map((member) => member.id);
    // If no node answers, the members are not known.
    if (remove.length === 0 && configuration !== null) return;
    const group = status.groups && id;
    try {
      await carryOut(cluster, group, configuration, { add: remove.map(() => ({ region: to })), remove });
    } catch (error) {
      say(about(group, sentenceOf(error)));
      throw error;
    }
  };
  const results = await Promise.allSettled(groupsIn(status).map(move));
  if (results.some((result) => result.status === "rejected"))
    throw new Failure(
      `Some nodes may still be in ${from}. Run the same command again: it does only what is left.`,
    );
  // A split takes the regions that its group had when it began, and the new group is listed only when it has the logs.
  const missed = groupsIn(await statusOf(cluster, undefined))
    .flatMap(({ id, split }) => [id, split?.into ?? id])
    .find((id) => !groupsIn(status).some((moved) => moved.id === id));
  if (missed !== undefined)
    throw new Failure(
      `Group ${missed} comes from a split, and may have nodes in ${from}. Run the same command again when \`timberline groups\` lists it. If the split can't go on: \`timberline groups cancel\`.`,
    );
  say(`No node is in ${from} now.`);
}

/** A sentence about a group. `group` is undefined if the cluster has only one. */
const about = (group: string | undefined, text: string): string =>
  group === undefined ? text : `Group ${group}: ${text}`;

/** Changes the members of a group if it still has the configuration `seen`, and waits until the change is complete. */
async function carryOut(
  cluster: Cluster,
  group: string | undefined,
  seen: ClusterConfiguration | null,
  wanted: MembersChange,
): Promise<void> {
  if (seen === null) throw new Failure("No node answers. `timberline status` shows more.");
  // With this condition the request can be repeated after a lost answer, and the members change only once.
  const { configuration, added } = await cluster.changeMembers(
    { ...wanted, expectedIndex: seen.index },
    { group },
  );
  const final = configuration.state === "stable" ? configuration : await untilStable(cluster, group, added);
  const voters = (await cluster.status({ group })).members.filter(({ id }) => final.voters.includes(id));
  const text = `The voters are ${final.voters.join(", ")} now; ${toleranceText(voters)}.`;
  await answer({ group, configuration: final, added }, () => about(group, text));
}

/** Waits for the end of a change. The change goes on even if this program ends. */
async function untilStable(
  cluster: Cluster,
  group: string | undefined,
  added: readonly number[],
): Promise<ClusterConfiguration> {
  const verb = added.length === 1 ? "receives" : "receive";
  const news = added.length === 0 ? "" : ` ${added.map((id) => `Node ${id}`).join(" and ")} ${verb} the log.`;
  say(about(group, `The change has begun, and ends by itself: you may interrupt this.${news}`));
  for (;;) {
    const { configuration } = await statusOf(cluster, group);
    if (configuration?.state === "stable") return configuration;
    await setTimeout(pollMs);
  }
}

function regionOf({ members }: ClusterStatus, node: number): Region {
  const member = members.find(({ id }) => id === node);
  if (member !== undefined) return member.region as Region;
  throw new Failure(`There is no node ${node}. The nodes are ${members.map(({ id }) => id).join(", ")}.`);
}

export const transfer = command({
  about: "Make another node the leader. Nothing is lost; appends wait for a moment.",
  example: "2",
  takes: {
    node: argument("<node>", "its number, as `timberline status` shows it", whole(1)),
    group: groupOption,
  },
  async run({ node, group }) {
    const cluster = connect().timberline.cluster();
    // Appends wait during a transfer, so don't try one that must fail. The token may not be allowed to read the status.
    const status = await cluster.status({ group }).catch(() => null);
    if (status !== null) assertOneGroup(status);
    if (status?.members.some(({ id, state }) => id === node && state !== "started"))
      throw new Failure(`Node ${node} is down, so it can't lead. \`timberline status\` shows more.`);
    const leadership = await cluster.transfer(node, { group });
    await answer(leadership, ({ leader, term }) => `Node ${leader} leads now, in term ${term}.`);
  },
});
