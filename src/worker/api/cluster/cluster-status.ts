// Collects the status of nodes, for the status route, the metrics and the readiness probe. This must work
// during an outage, so it asks the members directly, and does not depend on a leader.

import { firstSlotOf, shardIdOf } from "../../../log/slot.ts";
import { ProblemError } from "../../../protocol/http/problem.ts";
import type { NodeAddress } from "../../../protocol/transport/requests.ts";
import { CONTROL_TIMEOUT_MS } from "../../../protocol/transport/rpcs.ts";
import type { Status } from "../../../protocol/transport/status.ts";
import { isMember } from "../../../raft/configuration.ts";
import { linearizableRead, queryShard, type RequestContext, remainingMs } from "../../../routing/context.ts";
import { hedgeMsOf } from "../../../routing/hedging.ts";
import { initialShards, type Shard } from "../../../routing/shard.ts";
import { hasStartedMajority, reportedMembers, type ShardStatus } from "../../../routing/shard-status.ts";

/** A shard, and what its nodes report. */
export interface ShardReport {
  readonly shard: Shard;
  readonly status: ShardStatus;
}

/** The retries while the nodes of a new shard are still being initialized. */
const retry = { asksMax: 4, pauseMs: 200 };
/** A status check asks again only if the nodes then have this long to answer, in ms. */
const ANSWER_MS = 1_000;
/** How long a shard may take to wake, even if it is slow or has to do without a member. */
const WAKE_MS = 5_000;

/** Shortens the wait for a minority of slow nodes. Operators need the status most while a region hangs. */
export function withSlowNodeGrace(ctx: RequestContext): RequestContext {
  return { ...ctx, scope: { ...ctx.scope, graceMs: 1.5 * hedgeMsOf(ctx.scope.env) } };
}

/**
 * Asks the members of the context's shard. As each answer arrives, records the shards that it names, and
 * calls `heard`.
 */
function askMembers(
  { api, scope, shard }: RequestContext,
  timeoutMs: number,
  heard?: () => void,
): Promise<ShardStatus> {
  return api.router.status(scope, shard, timeoutMs, ({ identity, splitPoints }) => {
    api.membership.learnShards(shard, identity.shards ?? 1, splitPoints);
    heard?.();
  });
}

/**
 * Asks the members of the context's shard for their status until the request's time is over. It begins with
 * the members that this isolate knows. If a majority sleeps and its leader does not answer, one member is
 * woken. Otherwise the status and the metrics would say "no leader" until the next append. `heard` is called
 * after each answer.
 */
export async function statusOfShard(ctx: RequestContext, heard?: () => void): Promise<ShardStatus> {
  const { api, shard } = ctx;
  const since = api.world.now();
  let status = await askMembers(ctx, remainingMs(ctx), heard);
  // Suppose that objects take longer to start than one RPC may last. They have probably started by now.
  const hasTimedOut = api.world.now() - since >= CONTROL_TIMEOUT_MS;
  if (hasTimedOut && !hasStartedMajority(status.found) && remainingMs(ctx) > ANSWER_MS)
    status = await askMembers(ctx, remainingMs(ctx), heard);
  // A shard is known a moment before its nodes are initialized. That moment must not look like an outage.
  for (
    let asks = 0;
    asks < retry.asksMax && hasUninitialized(status) && remainingMs(ctx) > ANSWER_MS;
    asks += 1
  ) {
    await api.world.sleep(retry.pauseMs);
    status = await askMembers(ctx, remainingMs(ctx), heard);
  }
  if (isSleepInDoubt(status)) return withConfirmedLeader(ctx, status);
  const sleeper = toWake(status, shard);
  if (sleeper !== undefined) await wake(ctx, sleeper);
  return status;
}

/** Like `statusOfShard`. If no node answers, the report has the members that this isolate last heard of. */
export function reportOfShard(ctx: RequestContext, heard?: () => void): Promise<ShardReport> {
  const { api, shard } = ctx;
  return statusOfShard(ctx, heard).then((status) => ({
    shard: { ...shard, members: api.membership.present(shard).members },
    status,
  }));
}

/** Waking has no deadline: a leader that hangs may have used up the time of this request. */
function wake({ api, scope, shard }: RequestContext, node: NodeAddress, waitMs?: number): Promise<boolean> {
  return api.router.wake({ ...scope, deadline: Number.POSITIVE_INFINITY }, shard, node, waitMs);
}

/**
 * Suppose that the writes of a sleeping majority fail. Each append resets those nodes, and they start asleep
 * again, as if all were well. But their isolates remember it, and a member that can write stays awake without
 * a leader. Absent members don't count, or one sick region would make every probe wake the shard.
 */
function isSleepInDoubt({ leader, found }: ShardStatus): boolean {
  if (!leader?.asleep) return false;
  return leader.peers.some(({ id, isCutOff }) => {
    const own = found.get(id);
    return !isCutOff && typeof own === "object" && (own.leader === null || own.recent?.mayBeUnwritable);
  });
}

/**
 * Wakes the shard, which takes a write at each node. Unless a majority then confirms the leader, the shard
 * has none. The others are woken too in that case, so that they elect one if they can.
 */
async function withConfirmedLeader(ctx: RequestContext, status: ShardStatus): Promise<ShardStatus> {
  const members = reportedMembers(status, ctx.shard);
  const leader = members.find(({ id }) => id === status.leader?.identity.id);
  if (leader === undefined || (await wake(ctx, leader, WAKE_MS))) return status;
  await Promise.all(members.filter((member) => member !== leader).map((member) => wake(ctx, member)));
  return { ...status, leader: null };
}

/**
 * Chooses a member to wake, if any. If the leader is gone while a majority sleeps, nobody notices, so we wake
 * a follower. We wake the leader if it sleeps although it has work to do: a member to replace, a split whose
 * alarm may be lost, or an outdated belief that storage is full.
 */
function toWake(status: ShardStatus, shard: Shard): NodeAddress | undefined {
  const { leader, statuses, found } = status;
  const members = reportedMembers(status, shard);
  const sleepers = members.filter(({ id }) =>
    statuses.some(({ identity, asleep }) => asleep && identity.id === id),
  );
  const hasWork =
    leader?.split !== undefined ||
    isStaleFull(status) ||
    members.some(({ id }) => found.get(id) === "absent");
  if (leader !== null) return hasWork ? sleepers.find(({ id }) => id === leader.identity.id) : undefined;
  return sleepers.length > members.length / 2 ? sleepers[0] : undefined;
}

/**
 * Whether the leader counts the storage as full although all nodes have room. Its peers free rows in their
 * sleep, and report that only when it wakes.
 */
function isStaleFull({ leader, statuses }: ShardStatus): boolean {
  const hasRoom = ({ measures }: Status): boolean =>
    measures?.storageIsExhausted === false &&
    (measures.storageBytes ?? 0) < 0.9 * (measures.storageLimitBytes ?? 0);
  return leader?.measures?.storageIsFull === true && statuses.every(hasRoom);
}

/** Whether a member of a shard that is split off has not started. */
function hasUninitialized({ statuses, configuration }: ShardStatus): boolean {
  const uninitialized = statuses.filter(
    ({ phase, identity, isRemoved }) => phase === "prepared" && !isRemoved && identity.origin !== undefined,
  );
  return configuration !== null && uninitialized.some(({ identity }) => isMember(configuration, identity.id));
}

/**
 * The status of all shards. A shard is asked as soon as any node names it, so that a node that hangs
 * takes no time from the other shards.
 */
export async function statusOfCluster(
  ctx: RequestContext,
): Promise<readonly [ShardReport, ...ShardReport[]]> {
  const begun = new Map<string, Promise<ShardReport>>();
  const once = (shard: Shard): Promise<ShardReport> => {
    const report = begun.get(shard.name) ?? reportOfShard({ ...ctx, shard }, all);
    begun.set(shard.name, report);
    return report;
  };
  const all = () => [once(ctx.shard), ...shardsKnown(ctx).slice(1).map(once)] as const;
  if (ctx.shard.shards > 1) await learnShardCount(ctx);
  for (;;) {
    const names = String(shardsKnown(ctx).map(({ name }) => name));
    const reports = await Promise.all(all());
    // The answers may have named more shards, or have shown that the configured number is wrong.
    if (names === String(shardsKnown(ctx).map(({ name }) => name))) return reports;
  }
}

/**
 * A context for the shard with this id. Finding it needs no leader. A split-off shard is found by following
 * the chain of splits, so one node of each shard in that chain must answer. A configured shard is found
 * directly. Throws the problems `not-found` and `no-leader`.
 */
export async function contextForShard(ctx: RequestContext, id: string): Promise<RequestContext> {
  if (id === "0") return ctx;
  await learnShardCount(ctx);
  const slot = firstSlotOf(`~${id}`);
  // If the shard exists, its chain of splits passes through the nearest known shard before its slots.
  const nearest = () => shardsKnown(ctx).findLast(({ name }) => firstSlotOf(name) <= slot) ?? ctx.shard;
  for (;;) {
    const shard = nearest();
    if (shardIdOf(shard.name) === id) return { ...ctx, shard };
    const isNearer = (): boolean => nearest().name !== shard.name;
    await askUntil({ ...ctx, shard }, isNearer);
    // The nodes that answered may lag. Only a leader can tell that there is no such shard.
    if (!isNearer()) await queryShard({ ...ctx, shard }, { kind: "ends", names: [] }, linearizableRead);
    if (!isNearer()) break;
  }
  const ids = shardsKnown(ctx).map(({ name }) => shardIdOf(name));
  const detail = `The cluster ${ctx.shard.name} has no shard ${id}, only: ${ids.join(", ")}.`;
  throw new ProblemError("not-found", detail);
}

/**
 * The cluster's shards. Until a node has reported their number, we assume the configured one. That may be
 * wrong, so it is not cached.
 */
export const shardsKnown = ({ api, shard }: RequestContext): readonly Shard[] =>
  api.membership.shards(shard) ?? initialShards(shard);

/**
 * Learns how many shards the cluster was created with, from the first node that answers. Uses at most half of
 * the remaining time.
 */
export async function learnShardCount(ctx: RequestContext): Promise<void> {
  if (ctx.api.membership.shards(ctx.shard) === null) await askUntil(ctx, () => true);
}

/**
 * Asks the members of the context's shard, for at most half of the time. The wait ends as soon as `isEnough`
 * holds after an answer.
 */
function askUntil(ctx: RequestContext, isEnough: () => boolean): Promise<unknown> {
  return new Promise((resolve, reject) => {
    askMembers(ctx, remainingMs(ctx) / 2, () => isEnough() && resolve(null)).then(resolve, reject);
  });
}
