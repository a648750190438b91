// `GET /v1/cluster`: merges what the nodes report into the public status. The nodes are asked independently,
// so their reports are from slightly different moments, and some may be missing.

import type { BackupStatus, ClusterStatus } from "../../../client/cluster-status.ts";
import { camelCased, snakeCased } from "../../../client/errors.ts";
import { shardIdOf } from "../../../log/slot.ts";
import { shardQuery } from "../../../protocol/http/parameters.ts";
import { ProblemError } from "../../../protocol/http/problem.ts";
import * as z from "../../../protocol/http/zod.ts";
import { jurisdictionOf } from "../../../protocol/platform/placement.ts";
import { accountLimits, describeLimit } from "../../../protocol/transport/account-limit.ts";
import type { RequestContext } from "../../../routing/context.ts";
import type { ClusterFacts } from "../../../wording/members.ts";
import { verdictsOf } from "../../../wording/verdicts/verdicts.ts";
import { backupStatus } from "../../backup-record.ts";
import { jsonResponseDoc, queryWithTimeout, route } from "../../http/api-route.ts";
import type { LayerStatus } from "../layer-api.ts";
import {
  contextForShard,
  reportOfShard,
  type ShardReport,
  statusOfCluster,
  withSlowNodeGrace,
} from "./cluster-status.ts";
import { comparisonOutput, toComparisonOutput } from "./comparison.ts";
import { configurationExample, configurationOutput, toConfigurationOutput } from "./configuration-output.ts";
import { memberOutput, memberStates } from "./member-status.ts";
import { growthOutput, toGrowthOutput } from "./splits.ts";
import { backupOutput, erasureOutput, verdictOutput, writesOutput } from "./verdict-output.ts";

type StatusOutput = z.infer<typeof statusOutput>;
type Reports = readonly [ShardReport, ...ShardReport[]];

/**
 * Asks all members of the shard with this id, or else of all shards. Throws the problems `not-found`
 * and `cluster-not-found`.
 */
async function statusOf(
  layer: LayerStatus,
  given: RequestContext,
  id: string | undefined,
): Promise<StatusOutput> {
  const ctx = withSlowNodeGrace(given);
  const asking = id === undefined ? statusOfCluster(ctx) : reportOfOne(ctx, id);
  const [reports, backup] = await Promise.all([asking, fetchBackupStatus(ctx)]);
  assertBootstrapped(reports);
  return snakeCased(publicStatus(layer, ctx, reports, backup));
}

/** Undefined if the Worker has no bucket for backups. */
export async function fetchBackupStatus({
  api,
  scope,
  shard,
}: RequestContext): Promise<BackupStatus | undefined> {
  const { TIMBERLINE_BACKUPS: bucket } = scope.env;
  return bucket && backupStatus(bucket, shard.name, api.world.now());
}

/** The status with its verdicts, as the client returns it. */
export function publicStatus(
  layer: LayerStatus,
  ctx: RequestContext,
  reports: Reports,
  backup?: BackupStatus,
): ClusterStatus {
  const reported = { ...factsOf(ctx, reports), ...layer.factsOf(reports) };
  const facts = { ...camelCased<ClusterFacts>(reported), backup };
  return { ...facts, verdicts: verdictsOf(facts) };
}

function factsOf({ api, scope, shard }: RequestContext, reports: Reports): Omit<StatusOutput, "verdicts"> {
  const [shown] = reports;
  const { statuses, leader } = shown.status;
  const limit = reports.find(({ status }) => status.limit !== undefined)?.status.limit;
  const transfers = statuses.flatMap(({ lastTransfer }) => lastTransfer ?? []);
  const { configuration, members, ...state } = stateOf(shown);
  const jurisdiction = jurisdictionOf(scope.env);
  return {
    name: shard.name,
    ...(jurisdiction && { jurisdiction }),
    ...(api.membership.hasSeveral(shard) && { shard: shardIdOf(shown.shard.name) }),
    ...state,
    ...rollbackOf(reports),
    ...(limit && { account_limit: describeLimit(limit, Date.now()) }),
    ...(leader?.comparison && { comparison: toComparisonOutput(leader.comparison) }),
    follows_writers: leader?.followsWriters ?? false,
    last_transfer: transfers.toSorted((a, b) => b.at - a.at)[0] ?? null,
    configuration,
    members,
    ...(reports.length > 1 && { shards: reports.map(summaryOf) }),
  };
}

async function reportOfOne(ctx: RequestContext, id: string): Promise<readonly [ShardReport]> {
  const there = await contextForShard(ctx, id);
  return [await reportOfShard(there)];
}

function stateOf(report: ShardReport): Omit<ShardOutput, "id"> {
  const { statuses, leader, configuration, configurationIndex } = report.status;
  const { writes, erasure } = leader ?? {};
  return {
    leader: leader?.identity.id ?? null,
    term: Math.max(0, ...statuses.map(({ currentTerm }) => currentTerm)),
    commit_index: Math.max(0, ...statuses.map(({ commitIndex }) => commitIndex)),
    asleep:
      leader !== null && statuses.every(({ asleep, lastIndex }) => asleep && lastIndex === leader.lastIndex),
    storage_full: leader?.measures?.storageIsFull ?? false,
    ...(report.status.emptiness === "lost" && { storage_lost: true }),
    ...(writes && { writes }),
    ...(erasure && { erasure: { waits_for: [...erasure.waitsFor], until: Math.ceil(erasure.until) } }),
    ...toGrowthOutput(report.status),
    ...rollbackOf([report]),
    configuration: configuration && toConfigurationOutput({ configuration, configurationIndex }),
    members: memberStates(report),
  };
}

/** One node that the earlier version can't read rules out a rollback. */
function rollbackOf(reports: readonly ShardReport[]): Pick<ShardOutput, "rollback"> {
  const all = reports.flatMap(({ status }) => status.statuses.flatMap(({ rollback }) => rollback ?? []));
  if (all.length === 0) return {};
  const format = Math.max(...all.map((one) => one.format));
  return { rollback: { possible: all.every((one) => one.possible), format } };
}

/** The fields of a member that indicate its health. The summary of a shard has only these. */
const healthFacts = [
  "error",
  "clock",
  "lag",
  "storage_bytes",
  "storage_limit_bytes",
  "storage_exhausted",
  "damage",
  "corrupt_entries",
  "archive_failing",
  "crashes",
  "received_damage",
  "recent_elections",
  "refused_writes",
  "cut_off",
  "sickness",
  "differs_from",
  "diverged",
  "catch_up",
] as const;

function summaryOf(report: ShardReport): ShardOutput {
  const { members, ...others } = stateOf(report);
  const brief = members.map(({ id, region, suffrage, state, ...facts }) => ({
    id,
    region,
    suffrage,
    state,
    ...Object.fromEntries(healthFacts.map((name) => [name, facts[name]])),
  }));
  return { id: shardIdOf(report.shard.name), ...others, members: brief };
}

/** Whether all nodes answered that they belong to no cluster, and they never did. */
export const isNewCluster = (reports: Reports): boolean =>
  reports.every(({ status }) => status.emptiness === "new");

/** Throws the problem `cluster-not-found` if the cluster is new. */
export function assertBootstrapped(reports: Reports): void {
  if (isNewCluster(reports))
    throw new ProblemError(
      "cluster-not-found",
      `The cluster ${reports[0].shard.name} is not bootstrapped yet.`,
    );
}

const shardOutput = z
  .object({
    id: z.string().describe("The shard's id in hexadecimal, such as `8` or `c`. The first shard is `0`."),
    leader: z
      .int()
      .nullable()
      .describe("The leader of the newest term, or null if no node reports that it leads."),
    term: z.int().describe("The newest term that a node knows."),
    commit_index: z.int().describe("The highest commit index that a node knows."),
    asleep: z
      .boolean()
      .describe("Whether the leader and all reachable members are asleep and have the same log."),
    storage_full: z
      .boolean()
      .describe("Whether the leader refuses records and logs, because a member has no room for them."),
    storage_lost: z
      .literal(true)
      .optional()
      .describe("Present if all nodes have lost their storage. The shard can never serve requests again."),
    writes: writesOutput.optional().describe("Present while the leader holds all writes back."),
    erasure: erasureOutput
      .optional()
      .describe("Present while erased data stays in the Raft log for members that are down."),
    ...growthOutput.shape,
    rollback: z
      .object({
        possible: z.boolean().describe("False once no earlier release can read the stored data."),
        format: z.int().describe("The newest storage format of any node. A version must read it to start."),
      })
      .optional()
      .describe("Whether you can go back to an earlier release. Absent if no node has answered."),
    configuration: configurationOutput
      .or(z.null())
      .describe("The newest known configuration, or null if no node can be reached."),
    members: z.array(memberOutput).describe("The shard's members, with only the fields about their health."),
  })
  .meta(z.openApiName("ShardSummary"));

type ShardOutput = z.infer<typeof shardOutput>;

/** The schema of a cluster's status, without the fields that the layer adds. */
export const statusOutput = z.object({
  name: z.string().describe("The cluster's name: the variable `TIMBERLINE_CLUSTER` of its Worker."),
  verdicts: z.array(verdictOutput).describe("All that is wrong, the worst first. Empty if all is well."),
  jurisdiction: z
    .enum(["eu", "us"])
    .optional()
    .describe(
      "The jurisdiction in which the cluster's Durable Objects run and store their data, if one is set.",
    ),
  shard: z.string().optional().describe("The shard that this status describes, if the cluster has several."),
  ...shardOutput.omit({ id: true, configuration: true, members: true }).shape,
  account_limit: z
    .object({
      name: z.enum(accountLimits).describe("`spending`, or a daily limit of the free plan."),
      until: z
        .int()
        .nullable()
        .describe("When the limit resets, in ms since the epoch, or null if that is unknown."),
      detail: z.string().describe("A human-readable explanation."),
    })
    .optional()
    .describe("The limit of the Cloudflare account that keeps nodes from answering."),
  configuration: shardOutput.shape.configuration,
  comparison: comparisonOutput
    .optional()
    .describe("How far the nodes have compared their data. Absent without a leader, or with one node."),
  follows_writers: z.boolean().describe("Whether leadership moves to the region where most appends enter."),
  last_transfer: z
    .object({
      to: z.int().describe("The target of the transfer."),
      cause: z
        .enum(["writers", "sickness", "divergence", "request"])
        .describe(
          "`writers`: most appends entered near that node. `sickness`: the leader was slow or failing. " +
            "`divergence`: its data differed from the others'. `request`: someone asked for it.",
        ),
      at: z.int().describe("When the transfer began, in ms since the epoch."),
    })
    .nullable()
    .describe("The last transfer of leadership that a running node remembers. It may have failed."),
  members: z.array(memberOutput).describe("The state of each member."),
  shards: z
    .array(shardOutput)
    .optional()
    .describe("A summary of each shard. Present if there are several, and the request did not select one."),
  backup: backupOutput
    .optional()
    .describe("How the scheduled backups are doing. Absent if the Worker has no bucket for them."),
});

const example = {
  name: "main",
  verdicts: [],
  leader: 1,
  term: 1,
  commit_index: 9,
  asleep: false,
  storage_full: false,
  follows_writers: true,
  last_transfer: null,
  configuration: configurationExample,
  members: [{ id: 1, region: "weur", suffrage: "voter", state: "started", role: "leader", term: 1, lag: 0 }],
};

/** `GET /v1/cluster`. */
export const clusterStatus = (layer: LayerStatus) =>
  route({
    summary: "Get the cluster's status",
    allows: "read",
    problems: ["cluster-not-found", "not-found"],
    query: queryWithTimeout({
      shard: shardQuery.shard
        .unwrap()
        .optional()
        .meta({
          description:
            "Show only the shard with this id. By default, the status shows the first shard, and a " +
            "summary of each shard.",
          example: "8",
        }),
    }),
    responses: {
      200: jsonResponseDoc(
        "Its status.",
        statusOutput.extend(layer.fields).meta({ ...z.openApiName("ClusterStatus"), example }),
      ),
    },
    handle: async ({ c, query, context }) => c.json(await statusOf(layer, await context(), query.shard)),
  });
