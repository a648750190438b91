// `GET /v1/cluster`: merges what the nodes report into the public status. The nodes are asked independently,
// so their reports are from slightly different moments, and some may be missing.

import { shardIdOf } from "../../../core/log/slot.ts";
import { suffrageOf } from "../../../core/raft/configuration.ts";
import { shardQuery } from "../../../protocol/http/parameters.ts";
import { ProblemError } from "../../../protocol/http/problem.ts";
import * as z from "../../../protocol/http/zod.ts";
import { jurisdictionOf } from "../../../protocol/platform/placement.ts";
import { accountLimits, describeLimit } from "../../../protocol/transport/account-limit.ts";
import type { NodeAddress } from "../../../protocol/transport/requests.ts";
import type { PeerStatus, Status } from "../../../protocol/transport/status.ts";
import type { RequestContext } from "../../../routing/context.ts";
import { membersFound, type ShardStatus } from "../../../routing/shard-status.ts";
import { json, queryWith, route } from "../../http/api-route.ts";
import { handlerSummary, knownHandlers } from "../handlers/status.ts";
import { reachShard, type ShardReport, statusOfCluster, statusOfShard, withGrace } from "./cluster-status.ts";
import { configurationExample, configurationOf, configurationOutput } from "./configuration-output.ts";
import { growthOf, growthOutput } from "./splits.ts";

type StatusOutput = z.infer<typeof statusOutput>;

/**
 * Asks all members of the shard with this id, or else of all shards. Throws the problems `not-found`
 * and `cluster-not-found`.
 */
async function statusOf(given: RequestContext, id: string | undefined): Promise<StatusOutput> {
  const ctx = withGrace(given);
  const { api, call, shard } = ctx;
  const reports = await (id === undefined ? statusOfCluster(ctx) : reportOfOne(ctx, id));
  const [shown] = reports;
  const { statuses, leader } = shown.status;
  const limit = reports.find(({ status }) => status.limit !== undefined)?.status.limit;
  assertBootstrapped(reports);
  const transfers = statuses.flatMap(({ lastTransfer }) => lastTransfer ?? []);
  const { configuration, members, ...state } = stateOf(shown);
  const jurisdiction = jurisdictionOf(call.env);
  const handlers = knownHandlers(reports).map(({ logs: _, ...summary }) => summary);
  return {
    name: shard.name,
    ...(jurisdiction && { jurisdiction }),
    ...(api.membership.hasSeveral(shard) && { shard: shardIdOf(shown.shard.name) }),
    ...state,
    ...(limit && { account_limit: describeLimit(limit, Date.now()) }),
    follows_writers: leader?.followsWriters ?? false,
    last_transfer: transfers.toSorted((a, b) => b.at - a.at)[0] ?? null,
    configuration,
    members,
    ...(reports.length > 1 && { shards: reports.map(summaryOf) }),
    ...(handlers.length > 0 && { handlers }),
  };
}

async function reportOfOne(ctx: RequestContext, id: string): Promise<readonly [ShardReport]> {
  const there = await reachShard(ctx, id);
  return [{ shard: there.shard, status: await statusOfShard(there) }];
}

function stateOf(report: ShardReport): Omit<ShardOutput, "id"> {
  const { statuses, leader, configuration, configurationIndex } = report.status;
  return {
    leader: leader?.identity.id ?? null,
    term: Math.max(0, ...statuses.map(({ currentTerm }) => currentTerm)),
    commit_index: Math.max(0, ...statuses.map(({ commitIndex }) => commitIndex)),
    asleep:
      leader !== null && statuses.every(({ asleep, lastIndex }) => asleep && lastIndex === leader.lastIndex),
    storage_full: leader?.measures?.storageIsFull ?? false,
    ...(report.status.emptiness === "lost" && { storage_lost: true }),
    ...growthOf(report.status),
    configuration: configuration && configurationOf({ configuration, configurationIndex }),
    members: memberStates(report),
  };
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

/**
 * Throws the problem `cluster-not-found` if all nodes answered that they belong to no cluster, and they never
 * did.
 */
export function assertBootstrapped(reports: readonly [ShardReport, ...ShardReport[]]): void {
  if (reports.every(({ status }) => status.emptiness === "new"))
    throw new ProblemError(
      "cluster-not-found",
      `The cluster ${reports[0].shard.name} is not bootstrapped yet.`,
    );
}

/** The state of each member. */
export const memberStates = ({ shard, status }: ShardReport): MemberOutput[] =>
  membersFound(status, shard).map((member) => memberOf(member, status));

function memberOf(
  { id, region }: NodeAddress,
  { found, errors, leader, configuration }: ShardStatus,
): MemberOutput {
  const suffrage = configuration === null ? "voter" : suffrageOf(configuration, id);
  const status = found.get(id) ?? "unreachable";
  // The member has lost its log, so the leader's view of its progress is out of date.
  if (status === "absent" || (status !== "unreachable" && isAbandoned(status)))
    return { id, region, suffrage, state: "absent" };
  const own = status === "unreachable" ? undefined : status;
  const peer = leader?.peers.find((candidate) => candidate.id === id);
  const facts = Object.entries(memberFacts).map(([name, { read }]) => [name, read({ own, peer, leader })]);
  const state = own
    ? { state: own.damage === undefined ? own.phase : "damaged" }
    : { state: "unreachable", error: errors.get(id)?.message };
  return { id, region, suffrage, ...state, ...Object.fromEntries(facts) };
}

/**
 * Whether a node of a new shard will never be initialized. It has removed its rows, so we report it like a
 * node without storage.
 */
const isAbandoned = ({ phase, isRemoved }: Status): boolean => phase === "prepared" && isRemoved === true;

/** The reports about one member: its own, and the leader's view of it. Either may be missing. */
interface Reports {
  readonly own: Status | undefined;
  readonly peer: PeerStatus | undefined;
  readonly leader: Status | null;
}

function fact<S extends z.ZodType>(
  type: S,
  help: string,
  read: (reports: Reports) => z.infer<S> | undefined,
) {
  return { schema: type.optional().describe(help), help, read };
}

/**
 * Hides progress that the leader is only guessing. A new leader, or one that restarted in its sleep, has a
 * match index of 0 for a voter that has not answered yet. That would look like a huge lag.
 */
const known = (peer: PeerStatus | undefined): PeerStatus | undefined =>
  peer?.matchIndex === 0 && peer.mode === "probe" && peer.suffrage !== "learner" ? undefined : peer;

/**
 * The type, description and source of each field in a member's status. This table generates the
 * JSON, its schema and its documentation, and the help of the metrics. A test keeps the client's
 * `ClusterMember` equal to it.
 */
export const memberFacts = {
  role: fact(
    z.enum(["follower", "pre-candidate", "candidate", "leader"]),
    "The member's Raft role.",
    ({ own }) => own?.role,
  ),
  asleep: fact(z.boolean(), "Whether the member is asleep.", ({ own }) => own?.asleep),
  term: fact(z.int(), "Its term.", ({ own }) => own?.currentTerm),
  commit_index: fact(
    z.int(),
    "The last entry that the member knows to be committed.",
    ({ own }) => own?.commitIndex,
  ),
  last_index: fact(z.int(), "The index of the member's last entry.", ({ own }) => own?.lastIndex),
  last_term: fact(
    z.int(),
    "The term of the member's last entry. The newest log has the highest last term, and then the " +
      "highest last index.",
    ({ own }) => own?.lastTerm,
  ),
  snapshot_index: fact(
    z.int(),
    "The member's log is compacted up to this entry.",
    ({ own }) => own?.snapshotIndex,
  ),
  format: fact(
    z.int(),
    "The newest entry format that the member understands. Older versions report a lower number.",
    ({ own }) => own?.format,
  ),
  clock: fact(
    z.int(),
    "The member's clock when it answered, in ms since the epoch. Timestamps, leases and times to " +
      "live follow the leader's clock.",
    ({ own }) => own?.clock,
  ),
  counters: fact(
    z.object({ alarms: z.int(), calls: z.int(), rows: z.int() }),
    "The number of alarms, calls to peers and writes to the Raft log since the member's object started.",
    ({ own }) => own?.counters,
  ),

  requests: fact(z.int(), "The number of requests in flight at the member.", ({ own }) => own?.load.requests),
  waiting_readers: fact(
    z.int(),
    "The number of reads that are waiting for a majority, a commit, or the next record.",
    ({ own }) => own?.load.readers,
  ),
  queued_bytes: fact(
    z.int(),
    "The size of the member's unanswered commands, in bytes.",
    ({ own }) => own?.load.queuedBytes,
  ),
  uncommitted_bytes: fact(
    z.int(),
    "Bytes that the member has proposed as the leader, but not yet committed.",
    ({ own }) => own?.load.uncommittedBytes,
  ),

  storage_bytes: fact(
    z.int(),
    "The size of the member's database.",
    ({ own }) => own?.measures?.storageBytes,
  ),
  storage_limit_bytes: fact(
    z.int(),
    "The database size at which the leader stops accepting records and new logs.",
    ({ own }) => own?.measures?.storageLimitBytes,
  ),
  storage_obsolete_bytes: fact(
    z.int(),
    "The estimated size of trimmed or deleted data that will be removed soon.",
    ({ own }) => own?.measures?.storageObsoleteBytes,
  ),
  storage_exhausted: fact(
    z.boolean(),
    "Whether Cloudflare has no more storage for the member, even if it is below its limit.",
    ({ own }) => own?.measures?.storageIsExhausted,
  ),
  damage: fact(z.string(), "Why the member is `damaged`.", ({ own }) => own?.damage),
  corrupt_entries: fact(
    z.int(),
    "Entries that arrived damaged and were dropped, since its object started.",
    ({ own }) => own?.corruptEntries,
  ),
  archive_failing: fact(
    z.boolean(),
    "Whether a call to the archive failed within the last minute.",
    ({ own }) => own?.measures?.archiveIsFailing,
  ),

  match_index: fact(
    z.int(),
    "The member's log matches the leader's up to this entry.",
    ({ peer }) => known(peer)?.matchIndex,
  ),
  lag: fact(
    z.int(),
    "How many entries the member is behind, according to the leader.",
    ({ peer }) => known(peer)?.lag,
  ),
  caught_up: fact(
    z.boolean(),
    "Whether a learner is keeping up with new entries. Absent for other members.",
    ({ peer }) => (peer?.suffrage === "learner" ? peer.caughtUp : undefined),
  ),
  mode: fact(
    z.enum(["probe", "replicate", "snapshot"]).nullable(),
    "What the leader is sending to the member: probes, entries, or a snapshot. Null for the leader.",
    ({ peer }) => peer?.mode,
  ),
  silent_ms: fact(
    z.number().nullable(),
    "The time since the member's last answer to the leader. Null for the leader.",
    ({ peer }) => peer?.silentMs,
  ),
  round_trip_ms: fact(
    z.number(),
    "The shortest of the leader's last 16 calls to the member. Missing if the last call got no answer.",
    ({ peer, leader }) => peer && leader?.measures?.roundTripsMs?.[peer.id],
  ),
  append_share: fact(
    z.number().min(0).max(1),
    "The fraction of recent appends that reached Cloudflare near this member.",
    ({ peer }) => peer?.appendShare,
  ),
};

const factSchemas = Object.fromEntries(
  Object.entries(memberFacts).map(([name, { schema }]) => [name, schema]),
) as { [Name in keyof typeof memberFacts]: (typeof memberFacts)[Name]["schema"] };

const memberOutput = z
  .object({
    id: z.int().describe("The member's number. It is never used again."),
    region: z.string().describe("The member's location hint."),
    suffrage: z
      .enum(["voter", "learner", "outgoing"])
      .describe(
        "A `learner` receives the log, but does not vote yet. An `outgoing` member votes until the " +
          "change is complete.",
      ),
    state: z
      .enum(["started", "prepared", "absent", "damaged", "unreachable"])
      .describe(
        "A `prepared` member is waiting for the bootstrap or a split to start it. An `absent` member " +
          "has no storage, or belongs to a split that will never start it. A `damaged` member has " +
          "found a bad checksum and stopped participating. The leader replaces `absent` and `damaged` " +
          "members.",
      ),
    error: z.string().optional().describe("Why the member is `unreachable`, with the platform's message."),
    ...factSchemas,
  })
  .meta({
    ...z.named("Member"),
    description:
      "The state of a member, as reported by itself and by the leader. Unknown fields are omitted.",
  });

export type MemberOutput = z.infer<typeof memberOutput>;

const shardOutput = z
  .object({
    id: z.string().describe("The shard's id."),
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
    ...growthOutput.shape,
    configuration: configurationOutput
      .or(z.null())
      .describe("The newest known configuration, or null if no node can be reached."),
    members: z.array(memberOutput).describe("The shard's members, with only the fields about their health."),
  })
  .meta(z.named("ShardSummary"));

type ShardOutput = z.infer<typeof shardOutput>;

export const statusOutput = z
  .object({
    name: z.string().describe("The cluster's name."),
    jurisdiction: z
      .enum(["eu", "us"])
      .optional()
      .describe(
        "The jurisdiction in which the cluster's Durable Objects run and store their data, if one is set.",
      ),
    shard: z
      .string()
      .optional()
      .describe("The shard that this status describes, if the cluster has several."),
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
    follows_writers: z.boolean().describe("Whether leadership moves to the region where most appends enter."),
    last_transfer: z
      .object({
        to: z.int().describe("The target of the transfer."),
        cause: z
          .enum(["writers", "sickness", "request"])
          .describe(
            "`writers`: most appends entered near that node. `sickness`: the leader was slow or failing. " +
              "`request`: someone asked for it.",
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
    handlers: z
      .array(handlerSummary)
      .optional()
      .describe(
        "The progress of each handler in the shards that this status covers. Absent if there are no " +
          "handlers.",
      ),
  })
  .meta({
    ...z.named("ClusterStatus"),
    example: {
      name: "main",
      leader: 1,
      term: 1,
      commit_index: 9,
      asleep: false,
      storage_full: false,
      follows_writers: true,
      last_transfer: null,
      configuration: configurationExample,
      members: [
        { id: 1, region: "weur", suffrage: "voter", state: "started", role: "leader", term: 1, lag: 0 },
      ],
    },
  });

/** `GET /v1/cluster`. */
export const clusterStatus = route({
  summary: "Get the cluster's status",
  allows: "read",
  problems: ["cluster-not-found", "not-found"],
  query: queryWith({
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
  responses: { 200: json("Its status.", statusOutput) },
  handle: async ({ c, query, context }) => c.json(await statusOf(await context(), query.shard)),
});
