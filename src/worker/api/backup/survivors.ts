// Finds out what is left of a shard, for a salvage: which nodes still have a log, and which slots the shard
// owned. An unreachable node is not assumed to be lost, because it may hold acknowledged records.

import { firstSlotOf, SHARDS_MAX, SLOTS, type Slots } from "../../../log/slot.ts";
import type { SalvageSummary } from "../../../protocol/transport/backup.ts";
import type { Status } from "../../../protocol/transport/status.ts";
import type { NodeId } from "../../../raft/types.ts";
import { failureProblem } from "../../../routing/attempts.ts";
import { type RequestContext, remainingMs } from "../../../routing/context.ts";
import { type Shard, shardFromSplit } from "../../../routing/shard.ts";
import type { ShardStatus } from "../../../routing/shard-status.ts";
import { learnShardCount, shardsKnown } from "../cluster/cluster-status.ts";

/**
 * Finds a shard without asking the one that it was split from, which may be lost. The previous shard's `end`
 * section has named it, so its objects already exist, and their location hints don't matter.
 */
export async function findShardById(ctx: RequestContext, id: string): Promise<Shard> {
  const { api, shard } = ctx;
  await learnShardCount(ctx);
  const slot = firstSlotOf(`~${id}`);
  const known = shardsKnown(ctx).find(({ name }) => firstSlotOf(name) === slot);
  return known ?? shardFromSplit(api.membership.exact(shard), { at: slot, regions: shard.regions });
}

const shardStatusOf = (ctx: RequestContext): Promise<ShardStatus> =>
  ctx.api.router.status(ctx.scope, ctx.shard, remainingMs(ctx));

/** A node of a new shard has a log of its own only once it is initialized. Damage may hide its end. */
const hasLog = ({ phase, lastIndex, damage }: Status): boolean =>
  phase === "started" && (lastIndex > 0 || damage !== undefined);

/** The node with a shard's newest log, if any has one, and the nodes that don't answer. */
export interface Survivors {
  readonly newest: (Pick<Status, "identity" | "configuration" | "damage"> & SalvageSummary) | null;
  readonly silent: readonly NodeId[];
}

/**
 * The survivors of the request's shard. Of equal logs, one that is not damaged is chosen. Throws the
 * problem `no-leader` if no reachable node has a log but some node is unreachable, because that node may
 * still have one.
 */
export async function findSurvivors(context: () => RequestContext): Promise<Survivors> {
  const { statuses, found } = await shardStatusOf(context());
  const { api, scope, shard } = context();
  const summaryOf = async (status: Status) => ({
    ...status,
    ...(await api.router.toNode(scope, shard, status.identity.id, { kind: "salvage-summary" })),
  });
  const damage = (status: Pick<Status, "damage">): number => Number(status.damage !== undefined);
  const [newest = null] = (await Promise.all(statuses.filter(hasLog).map(summaryOf))).sort(
    (a, b) => b.lastTerm - a.lastTerm || b.lastIndex - a.lastIndex || damage(a) - damage(b),
  );
  const silent = [...found.keys()].filter((id) => found.get(id) === "unreachable");
  if (newest === null && silent.length > 0) throw failureProblem("not-leader", shard.name);
  return { newest, silent };
}

/** A split that may have happened. */
type Candidate = Omit<NonNullable<SalvageSummary["splits"]>[number], "isSplit">;

/** How many slots in a row may begin a shard. A split that was cancelled moves the next one by a slot. */
const ATTEMPTS_MAX = 4;

/**
 * All splits that a shard can have made. A survivor may know none of them: it may have been removed long ago.
 */
export function possibleSplits(regions: readonly string[]): readonly Candidate[] {
  return Array.from({ length: SHARDS_MAX * ATTEMPTS_MAX }, (_, nth) => {
    const at = (Math.floor(nth / ATTEMPTS_MAX) * SLOTS) / SHARDS_MAX + (nth % ATTEMPTS_MAX);
    return { at, regions, isReleased: false };
  }).filter(({ at }) => at >= ATTEMPTS_MAX);
}

/**
 * Finds where a shard's slots end, which is at the first split whose new shard has taken over. The newer
 * shard wins as soon as one of its nodes is initialized, because it may have acknowledged records. Otherwise
 * the old shard keeps the slots, unless it has released the split, and so deletes the logs. Throws the
 * problem `no-leader` if no node of such a shard answers.
 */
export async function endOfSlots(
  ctx: RequestContext,
  { from, until }: Slots,
  splits: readonly Candidate[],
): Promise<number> {
  const later = splits.filter((split) => split.at > from);
  const released = Math.min(until, ...later.filter(({ isReleased }) => isReleased).map((split) => split.at));
  const slotTaken = async (split: Candidate): Promise<number> => {
    const shard = shardFromSplit(ctx.shard, split);
    const { statuses, found } = await shardStatusOf({ ...ctx, shard });
    if ([...found.values()].every((one) => one === "unreachable"))
      throw failureProblem("not-leader", shard.name);
    return statuses.some(hasLog) ? split.at : until;
  };
  return Math.min(
    released,
    ...(await Promise.all(later.filter((split) => split.at < released).map(slotTaken))),
  );
}
