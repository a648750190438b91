import type { Routes } from "../../http/lazy-app.ts";
import { errorResponses } from "../../http/openapi.ts";
import { clusterName, deadlineQuery } from "../../http/parameters.ts";
import { Problem } from "../../http/problem.ts";
import { serve } from "../../http/route.ts";
import * as z from "../../http/zod.ts";
import { partOf } from "../../raft/configuration.ts";
import type { NodeId } from "../../raft/types.ts";
import { membersFound, type Survey, survey } from "../../routing/bootstrap.ts";
import type { Cluster } from "../../routing/cluster.ts";
import { type Api, visit } from "../../routing/visit.ts";
import type { Call } from "../../routing/world.ts";
import { accountLimits, describeLimit } from "../../transport/account-limit.ts";
import type { NodeAddress } from "../../transport/calls.ts";
import { delaysIn } from "../../transport/deliverer.ts";
import type { HandOver, LoadStatus, Status } from "../../transport/status.ts";
import { configurationExample, configurationOf, configurationOutput } from "./configuration-output.ts";

/** `GET /v1/clusters/{cluster}`. */
export function statusRoute(routes: Routes, api: Api): void {
  const operation = {
    method: "get" as const,
    path: "/v1/clusters/{cluster}",
    operationId: "clusterStatus",
    summary: "The status of a cluster",
    tags: ["clusters"],
    allows: "read" as const,
    params: z.object({ cluster: clusterName }),
    query: z.strictObject(deadlineQuery),
    responses: {
      200: { description: "Its status.", content: { "application/json": { schema: statusOutput } } },
      ...errorResponses,
    },
  };
  serve(routes, operation, async (c, { query }) => {
    const { call, cluster } = await visit(c, api, query.timeout_ms);
    return c.json(await clusterStatus(api, call, cluster));
  });
}

/** How long the answer about subscriptions may take, ms. */
const subscriptionsMsMax = 2_000;

const memberOutput = z
  .object({
    id: z.int().openapi({ description: "Its number." }),
    region: z.string().openapi({ description: "Its location hint." }),
    part: z.enum(["voter", "learner", "outgoing"]).openapi({
      description:
        "`learner`: it receives the log, and does not count yet; `outgoing`: it counts until the change is complete.",
    }),
    state: z.enum(["started", "prepared", "absent", "unreachable"]).openapi({
      description: "`prepared` waits for the bootstrap to end; `absent` has no storage.",
    }),
    error: z
      .string()
      .optional()
      .openapi({ description: "Why it is `unreachable`, with the message of the platform." }),
    role: z
      .enum(["follower", "pre-candidate", "candidate", "leader"])
      .optional()
      .openapi({ description: "Its role in consensus." }),
    term: z.int().optional().openapi({ description: "Its term." }),
    commit_index: z
      .int()
      .optional()
      .openapi({ description: "It knows that the entries up to here are committed." }),
    last_index: z.int().optional().openapi({ description: "Its last entry." }),
    last_term: z.int().optional().openapi({
      description:
        "The term of its last entry. The log with the highest last term is the newest, and of several the longest.",
    }),
    snapshot_index: z
      .int()
      .optional()
      .openapi({ description: "Its log is compacted up to here, and sent to others as a snapshot." }),
    corrupt_entries: z
      .int()
      .optional()
      .openapi({ description: "Damaged entries dropped since its object started." }),
    damaged_rows: z.int().optional().openapi({
      description:
        "Rows of its storage that are damaged, and that no copy of another member has replaced yet.",
    }),
    archive_failing: z
      .boolean()
      .optional()
      .openapi({ description: "True if one of its calls to the archive failed within the last minute." }),
    requests: z.int().optional().openapi({ description: "Requests under way in it." }),
    waiting_readers: z
      .int()
      .optional()
      .openapi({ description: "Reads that wait in it: for a majority, a commit, or the next record." }),
    queued_bytes: z.int().optional().openapi({
      description: "Bytes of the commands that have no answer yet.",
    }),
    uncommitted_bytes: z
      .int()
      .optional()
      .openapi({ description: "Bytes that it has proposed, as the leader, and not committed yet." }),
    match_index: z
      .int()
      .optional()
      .openapi({ description: "Its log is known to match the leader's up to here." }),
    lag: z.int().optional().openapi({ description: "Entries that it lacks, if the leader knows it." }),
    caught_up: z.boolean().optional().openapi({ description: "Of a learner: it keeps up with new entries." }),
    format: z.int().optional().openapi({
      description:
        "The newest format of entries that it understands. Lower than that of others: it runs an older version.",
    }),
    clock: z.int().optional().openapi({
      description:
        "Its clock when it answered, ms since the epoch. Times in logs, leases and times to live follow that of the leader.",
    }),
    asleep: z.boolean().optional().openapi({ description: "It does nothing until it is needed." }),
    counters: z.object({ alarms: z.int(), calls: z.int(), rows: z.int() }).optional().openapi({
      description: "Alarms rung, calls to peers made and rows written since its object started.",
    }),
    silent_ms: z
      .number()
      .nullable()
      .optional()
      .openapi({ description: "Time since its last answer to the leader, ms." }),
    mode: z
      .enum(["probe", "replicate", "snapshot"])
      .nullable()
      .optional()
      .openapi({ description: "How the leader sends to it: probes, entries, or a snapshot." }),
    storage_bytes: z.int().optional().openapi({ description: "The size of its database." }),
    storage_limit_bytes: z
      .int()
      .optional()
      .openapi({ description: "At this size, the cluster takes no more records and logs." }),
    storage_exhausted: z.boolean().optional().openapi({
      description: "The platform has no more room for it, although it may be below its limit.",
    }),
    storage_dead_bytes: z.int().optional().openapi({
      description: "Of its size, about how much is trimmed or deleted, and will be removed soon.",
    }),
    round_trip_ms: z.number().optional().openapi({
      description:
        "The shortest of the leader's last 16 calls to it. Not known if the last one got no answer.",
    }),
    append_share: z.number().min(0).max(1).optional().openapi({
      description: "The share of the appends that entered near it, in the leader's last window.",
    }),
  })
  .openapi("Member");

/** The status of a cluster, as its nodes report it. */
export const statusOutput = z
  .object({
    name: z.string().openapi({ description: "Its name." }),
    leader: z
      .int()
      .nullable()
      .openapi({ description: "The node that leads in the newest term, if one reports that." }),
    term: z.int().openapi({ description: "The newest term that a node knows." }),
    commit_index: z.int().openapi({ description: "The highest commit index that a node knows." }),
    asleep: z
      .boolean()
      .openapi({ description: "The leader and all members that answer sleep, with the same log." }),
    storage_full: z.boolean().openapi({
      description: "The leader refuses records and logs, because a member has no room for them.",
    }),
    account_limit: z
      .object({
        name: z
          .enum(accountLimits)
          .openapi({ description: "`spending`, or a daily limit of the free plan." }),
        until: z.int().nullable().openapi({ description: "Its end, ms since the epoch; null: not known." }),
        detail: z.string().openapi({ description: "The same in words." }),
      })
      .optional()
      .openapi({ description: "The limit of the Cloudflare account that keeps nodes from answering." }),
    stopped_subscriptions: z.array(z.string()).openapi({
      description:
        "Subscriptions whose deliveries or wakes have failed so often that only new records wake them: ten at most.",
    }),
    configuration: configurationOutput
      .or(z.null())
      .openapi({ description: "The newest known configuration; null if no node can be reached." }),
    follows_writers: z.boolean().openapi({
      description:
        "Whether the leader hands over to the region where most appends enter, clearly and steadily.",
    }),
    last_transfer: z
      .object({
        to: z.int().openapi({ description: "The node that is to lead." }),
        cause: z.enum(["writers", "request"]).openapi({
          description: "`writers`: most appends entered near that node; `request`: someone asked for it.",
        }),
        at: z.int().openapi({ description: "Milliseconds since the epoch." }),
      })
      .nullable()
      .openapi({
        description:
          "The last time that a leader began to hand over, as far as the nodes in memory know. It may have failed.",
      }),
    members: z
      .array(memberOutput)
      .openapi({ description: "The state of each, as itself and the leader report it." }),
  })
  .openapi("ClusterStatus", {
    example: {
      name: "eu",
      leader: 1,
      term: 1,
      commit_index: 9,
      asleep: false,
      storage_full: false,
      stopped_subscriptions: [],
      follows_writers: true,
      last_transfer: null,
      configuration: configurationExample,
      members: [
        {
          id: 1,
          region: "weur",
          part: "voter",
          state: "started",
          role: "leader",
          term: 1,
          commit_index: 9,
          last_index: 9,
          asleep: false,
        },
      ],
    },
  });

/** The state of a member, as reported by itself and by the leader. */
export type Member = z.infer<typeof memberOutput>;

/** Asks all members. Throws the problem `cluster-not-found` if all answer that they belong to none. */
async function clusterStatus(api: Api, call: Call, cluster: Cluster): Promise<z.infer<typeof statusOutput>> {
  const subscriptionsMs = Math.min(subscriptionsMsMax, call.deadline - api.world.now());
  const [seen, delays] = await Promise.all([
    surveyCluster(api, call, cluster),
    delaysIn(call.env.DELIVERERS, cluster, subscriptionsMs),
  ]);
  // Deleted nodes refuse to answer, and this isolate may not know of the deletion.
  if (seen.statuses.length === 0 && seen.limit === undefined) await api.directory.confirm(call, cluster.name);
  const { statuses, leader, configuration, configurationIndex } = seen;
  const members = membersSeen(seen, cluster);
  return {
    name: cluster.name,
    leader: leader?.identity.id ?? null,
    term: Math.max(0, ...statuses.map(({ currentTerm }) => currentTerm)),
    commit_index: Math.max(0, ...statuses.map(({ commitIndex }) => commitIndex)),
    asleep:
      leader !== null && statuses.every(({ asleep, lastIndex }) => asleep && lastIndex === leader.lastIndex),
    storage_full: leader?.measures?.storageIsFull ?? false,
    ...(seen.limit && { account_limit: describeLimit(seen.limit, Date.now()) }),
    stopped_subscriptions: Object.keys(delays?.stopped.longest ?? {}),
    follows_writers: leader?.followsWriters ?? false,
    last_transfer: lastTransfer(statuses),
    configuration: configuration && configurationOf(configuration, configurationIndex),
    members: [...members],
  };
}

/** The state of each member. Throws the problem `cluster-not-found` if all answered that they belong to none. */
export function membersSeen(seen: Survey, cluster: Cluster): readonly Member[] {
  if ([...seen.found.values()].every((answer) => answer === "absent")) {
    throw new Problem("cluster-not-found", `The cluster ${cluster.name} is not bootstrapped yet.`);
  }
  return membersFound(seen, cluster).map((member) => memberOf(member, seen));
}

/**
 * As `survey`, beginning with the members that this isolate knows, until the call's time is over. If a majority sleeps and its leader does
 * not answer, one of them is woken. Otherwise the status and the metrics would say "no leader" until the next append.
 */
export async function surveyCluster(
  { roster, router, world }: Api,
  call: Call,
  cluster: Cluster,
): Promise<Survey> {
  const seen = await survey(call.nodes, roster.present(cluster).members, call.deadline - world.now());
  const members = membersFound(seen, cluster);
  const sleepers = members.filter(({ id }) =>
    seen.statuses.some(({ identity, asleep }) => asleep && identity.id === id),
  );
  const [first] = sleepers;
  // A leader that hangs has used up the time of this call.
  if (seen.leader === null && first !== undefined && sleepers.length > members.length / 2)
    await router.wake({ ...call, deadline: Number.POSITIVE_INFINITY }, cluster, first);
  return seen;
}

function lastTransfer(statuses: readonly Status[]): HandOver | null {
  const handOvers = statuses.flatMap(({ handedOver }) => handedOver ?? []);
  return handOvers.toSorted((a, b) => b.at - a.at)[0] ?? null;
}

function memberOf({ id, region }: NodeAddress, { found, errors, leader, configuration }: Survey): Member {
  const part = configuration === null ? "voter" : partOf(configuration, id);
  const status = found.get(id) ?? "unreachable";
  // What the leader knew of its log is no longer true.
  if (status === "absent") return { id, region, part, state: status };
  const seen = seenBy(leader, id);
  if (typeof status === "string")
    return { id, region, part, state: status, error: errors.get(id)?.message, ...seen };
  const { phase: state, role, currentTerm: term, commitIndex, lastIndex, corruptEntries } = status;
  const { asleep, counters, format, clock } = status;
  const { lastTerm: last_term, snapshotIndex: snapshot_index } = status;
  const log = { commit_index: commitIndex, last_index: lastIndex, last_term, snapshot_index };
  const own = { ...log, corrupt_entries: corruptEntries };
  const work = {
    format,
    clock,
    asleep,
    counters,
    ...loadOf(status.load),
    ...storageOf(status),
  };
  return { id, region, part, state, role, term, ...own, ...work, ...seen };
}

/** What a node has measured of its storage. A prepared one knows only its size. */
function storageOf({ measures }: Status): Partial<Member> {
  const { storageBytes, storageLimitBytes, storageDeadBytes, damagedRows } = measures ?? {};
  return {
    ...(storageBytes !== undefined && { storage_bytes: storageBytes }),
    ...(storageLimitBytes !== undefined && { storage_limit_bytes: storageLimitBytes }),
    ...(storageDeadBytes !== undefined && { storage_dead_bytes: storageDeadBytes }),
    ...(measures?.storageIsExhausted && { storage_exhausted: true }),
    ...(damagedRows !== undefined && { damaged_rows: damagedRows }),
    ...(measures?.archiveIsFailing && { archive_failing: true }),
  };
}

function loadOf(load: LoadStatus): Partial<Member> {
  return {
    requests: load.requests,
    waiting_readers: load.readers,
    queued_bytes: load.queuedBytes,
    uncommitted_bytes: load.uncommittedBytes,
  };
}

/** The leader's view of a member. */
function seenBy(leader: Status | null, id: NodeId): Partial<Member> {
  const peer = leader?.peers.find((candidate) => candidate.id === id);
  if (peer === undefined) return {};
  const { matchIndex: match_index, lag, silentMs: silent_ms, mode, appendShare: append_share } = peer;
  // A leader that is new, or was restarted in its sleep, does not know the log of a voter that has not answered.
  const isKnown = match_index > 0 || mode !== "probe" || peer.part === "learner";
  const seen = { ...(isKnown && { match_index, lag }), silent_ms, mode, append_share };
  const round_trip_ms = leader?.measures?.roundTripsMs?.[id];
  const way = round_trip_ms === undefined ? {} : { round_trip_ms };
  return { ...seen, ...way, ...(peer.part === "learner" && { caught_up: peer.caughtUp }) };
}
