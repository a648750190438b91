/**
 * `timberline members` and `timberline transfer`. The CLI only starts a membership change and watches it. The
 * leader carries it out, so interrupting a command is safe.
 */
import { setTimeout } from "node:timers/promises";
import type { Cluster, MembersChange } from "../../../client/cluster.ts";
import type {
  ClusterConfiguration,
  ClusterMember,
  ClusterStatus,
  Region,
  ShardSummary,
} from "../../../client/cluster-status.ts";
import { assertInJurisdiction } from "../../../protocol/platform/placement.ts";
import { healthOf } from "../../../wording/health.ts";
import { reportedShards, toleranceText } from "../../../wording/members.ts";
import { placementWarning } from "../../../wording/settings.ts";
import { formatList } from "../../../wording/text.ts";
import {
  argument,
  command,
  commandSet,
  parseRegion,
  parseRegionList,
  REGION_HELP,
  shardOption,
  wholeNumberParser,
  yesOption,
} from "../command.ts";
import { connect } from "../connect.ts";
import { CliError, explainError, usageError } from "../failure.ts";
import { askToConfirm, printOutput, say } from "../output.ts";

/** How often a command polls the status while it waits for a change. */
export const STATUS_POLL_MS = 500;

export const members = commandSet("Add, remove and replace nodes without downtime.", {
  add: command({
    about: "Add nodes. They start voting once they have caught up.",
    notes: REGION_HELP,
    example: "apac oc",
    takes: {
      regions: argument("<regions...>", "the regions of the new nodes", parseRegion),
      shard: shardOption,
    },
    run: ({ regions, shard }) => change(shard, () => ({ add: regions.map((region) => ({ region })) })),
  }),

  remove: command({
    about: "Remove nodes, even if they are unreachable.",
    example: "4 5",
    takes: {
      remove: argument("<nodes...>", "the IDs of the nodes", wholeNumberParser(1)),
      shard: shardOption,
    },
    run: ({ remove, shard }) => change(shard, () => ({ remove })),
  }),

  replace: command({
    about: "Replace a node with a new one, even if it is unreachable.",
    notes: REGION_HELP,
    example: "2 eeur",
    takes: {
      node: argument("<node>", "the ID of the node", wholeNumberParser(1)),
      region: argument("[region]", "the region of the new node (default: the same region)", parseRegion),
      shard: shardOption,
    },
    run: ({ node, region, shard }) =>
      change(shard, (status) => ({ add: [{ region: region ?? regionOf(status, node) }], remove: [node] })),
  }),

  move: command({
    about: "Move all nodes from one region to another, even if they are unreachable.",
    notes: `This applies to every shard. If it fails, run it again.\n\n${REGION_HELP}`,
    example: "weur eeur",
    takes: {
      from: argument("<from>", "the region to leave", parseRegion),
      to: argument("<to>", "the region to move to", parseRegion),
    },
    run: ({ from, to }) => moveRegion(from, to),
  }),

  set: command({
    about:
      "Give every shard one node in each of these regions, for example to grow from one region to three.",
    notes: `All other nodes are removed. If it fails or is interrupted, run it again.\n\n${REGION_HELP}`,
    example: "weur,eeur,enam",
    takes: {
      regions: argument("<regions>", "an odd number of regions, separated by commas", parseRegionList),
      yes: yesOption,
    },
    run: ({ regions, yes }) => setRegions(regions, yes),
  }),
});

/**
 * Fetches the status, and throws `CliError` if the Cloudflare account has hit a limit. That can last for
 * hours, and a command that kept polling would only use up more of the quota.
 */
export async function fetchClusterStatus(cluster: Cluster, shard?: string): Promise<ClusterStatus> {
  const status = await cluster.status({ shard });
  if (status.accountLimit !== undefined) throw new CliError(healthOf(status).text);
  return status;
}

/**
 * Throws if the status covers several shards. Each shard has its own nodes, so a command must not guess which
 * one is meant.
 */
function assertOneShard({ name, shards }: ClusterStatus): void {
  if (shards === undefined) return;
  throw usageError(
    `${name} has ${shards.length} shards, each with its own nodes. Choose one with --shard: ` +
      `${shards.map(({ id }) => id).join(", ")}.`,
  );
}

/** Changes the members of one shard, based on its current status. */
async function change(
  shard: string | undefined,
  changeOf: (status: ClusterStatus) => MembersChange,
): Promise<void> {
  const cluster = connect().timberline.cluster();
  const status = await fetchClusterStatus(cluster, shard);
  assertOneShard(status);
  const wanted = changeOf(status);
  say(placementWarning(wanted.add?.map(({ region }) => region) ?? []));
  await applyChange(cluster, status.shard, status.configuration, wanted);
}

async function moveRegion(from: Region, to: Region): Promise<void> {
  if (from === to)
    throw usageError("Name two different regions. `timberline members replace` keeps a node's region.");
  await changeAllShards([to], `may have nodes in ${from}`, (members) => {
    const remove = members.filter(({ region }) => region === from).map(({ id }) => id);
    return { add: remove.map(() => ({ region: to })), remove };
  });
  say(`No node is in ${from} now.`);
}

/**
 * Each shard gets all its new nodes in a single change. Growing one node at a time would pass through two
 * voters, where the failure of either stops the shard.
 */
async function setRegions(regions: readonly Region[], yes: true | undefined): Promise<void> {
  const status = await fetchClusterStatus(connect().timberline.cluster());
  const before = Math.max(
    ...reportedShards(status).map(({ configuration }) => configuration?.voters.length ?? 0),
  );
  if (regions.length < before)
    await askToConfirm(`This reduces the copies of each record from ${before} to ${regions.length}.`, yes);
  await changeAllShards(regions, "may have other regions", (members) => {
    const missing = [...regions];
    const remove: number[] = [];
    for (const { id, region } of members) {
      const at = missing.indexOf(region as Region);
      if (at < 0) remove.push(id);
      else missing.splice(at, 1);
    }
    return { add: missing.map((region) => ({ region })), remove };
  });
  say(`Every shard is in ${regions.join(", ")} now.`);
}

/** What is left to do in a shard with these members. */
type Plan = (members: readonly ClusterMember[]) => Required<Pick<MembersChange, "add" | "remove">>;

/**
 * Changes all shards concurrently. A failure in one does not stop the others. `regions` lists where nodes may
 * be added, and `unfinished` describes an incomplete shard in error messages.
 */
async function changeAllShards(regions: readonly Region[], unfinished: string, plan: Plan): Promise<void> {
  const cluster = connect().timberline.cluster();
  const status = await fetchClusterStatus(cluster);
  assertInJurisdiction(
    { TIMBERLINE_JURISDICTION: status.jurisdiction ?? "" },
    regions,
    "The command",
    "invalid-body",
  );
  say(placementWarning(regions));
  const isDone = ({ configuration, members }: ShardState): boolean => {
    const { add, remove } = plan(members);
    return configuration?.state === "stable" && add.length + remove.length === 0;
  };
  const changeShard = async (summary: ShardSummary): Promise<void> => {
    const shard = status.shards && summary.id;
    try {
      const state = await afterEarlierChange(cluster, shard, summary);
      if (!isDone(state)) await applyChange(cluster, shard, state.configuration, plan(state.members));
    } catch (error) {
      say(about(shard, explainError(error)));
      throw error;
    }
  };
  const results = await Promise.allSettled(reportedShards(status).map(changeShard));
  const again = `Some shards ${unfinished}. Run the same command again: it does only what is left.`;
  if (results.some((result) => result.status === "rejected")) throw new CliError(again);
  const after = reportedShards(await fetchClusterStatus(cluster));
  // Suppose that a split began just before this command. Its new shard uses the old regions, but is not
  // listed until the logs have moved, so the changes above missed it.
  const missed = after
    .flatMap(({ id, split }) => [id, split?.into ?? id])
    .find((id) => !reportedShards(status).some((changed) => changed.id === id));
  if (missed !== undefined)
    throw new CliError(
      `Shard ${missed} comes from a split, and ${unfinished}. Run the same command again when ` +
        "`timberline shards` lists it. If the split is stuck, run `timberline shards cancel`.",
    );
  // A stable shard may still be wrong: a change also ends when a new node loses its storage or is removed.
  if (!after.every(isDone)) throw new CliError(again);
}

type ShardState = Pick<ShardSummary, "configuration" | "members">;

/** Waits for a change that is in progress, such as that of an interrupted run. */
async function afterEarlierChange(
  cluster: Cluster,
  shard: string | undefined,
  seen: ShardState,
): Promise<ShardState> {
  if (seen.configuration === null || seen.configuration.state === "stable") return seen;
  say(about(shard, "Waiting for an earlier change. If it is stuck, remove its new nodes."));
  return untilStable(cluster, shard);
}

/** A sentence about a shard. `shard` is undefined if the cluster has only one. */
const about = (shard: string | undefined, text: string): string =>
  shard === undefined ? text : `Shard ${shard}: ${text}`;

/**
 * Changes the members of a shard if it still has the configuration `seen`, and waits until the change is
 * complete.
 */
async function applyChange(
  cluster: Cluster,
  shard: string | undefined,
  seen: ClusterConfiguration | null,
  wanted: MembersChange,
): Promise<void> {
  if (seen === null) throw new CliError("No node answers. `timberline status` shows more.");
  // `expectedIndex` makes a retry safe. Without it, a retry after a lost response would add the nodes twice.
  const { configuration, added } = await cluster.changeMembers(
    { ...wanted, expectedIndex: seen.index },
    { shard },
  );
  if (configuration.state !== "stable") say(about(shard, begunText(added)));
  const { configuration: final, members } = await untilStable(cluster, shard, configuration.index);
  const voters = members.filter(({ id }) => final.voters.includes(id));
  const text = `The voters are ${final.voters.join(", ")} now; ${toleranceText(voters)}.`;
  await printOutput({ shard, configuration: final, added }, () => about(shard, text));
}

function begunText(added: readonly number[]): string {
  const verb = added.length === 1 ? "is" : "are";
  const more = added.length === 0 ? "" : ` ${formatList("Node", added.map(String))} ${verb} catching up.`;
  return `The change has begun, and continues even if you interrupt this command.${more}`;
}

/**
 * Waits until the change that began at index `from` is committed. Seeing the final configuration is not
 * enough: until it commits, a shard that had a single node may still depend on that node.
 */
async function untilStable(cluster: Cluster, shard: string | undefined, from = 0) {
  for (;;) {
    const { configuration, commitIndex, asleep, members } = await fetchClusterStatus(cluster, shard);
    const isLastStep = configuration?.state === "stable" && configuration.index >= from;
    if (isLastStep && (asleep || configuration.index <= commitIndex)) return { configuration, members };
    await setTimeout(STATUS_POLL_MS);
  }
}

function regionOf({ members }: ClusterStatus, node: number): Region {
  const member = members.find(({ id }) => id === node);
  if (member !== undefined) return member.region as Region;
  throw new CliError(`There is no node ${node}. The nodes are ${members.map(({ id }) => id).join(", ")}.`);
}

export const transfer = command({
  about: "Transfer leadership to another node. Appends pause briefly, and none are lost.",
  example: "2",
  takes: {
    node: argument("<node>", "the ID of the node, as shown by `timberline status`", wholeNumberParser(1)),
    shard: shardOption,
  },
  async run({ node, shard }) {
    const cluster = connect().timberline.cluster();
    // Appends wait during a transfer, so don't start one that is bound to fail. The check is skipped if the
    // status can't be read, for example because the token doesn't allow it.
    const status = await cluster.status({ shard }).catch(() => null);
    if (status !== null) assertOneShard(status);
    if (status?.members.some(({ id, state }) => id === node && state !== "started"))
      throw new CliError(`Node ${node} is down, so it can't lead. \`timberline status\` shows more.`);
    const leadership = await cluster.transfer(node, { shard });
    await printOutput(leadership, ({ leader, term }) => `Node ${leader} leads now, in term ${term}.`);
  },
});
