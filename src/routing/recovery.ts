import { firstSlotOf } from "../core/log/slot.ts";
import { ProblemError } from "../protocol/http/problem.ts";
import type { Status } from "../protocol/transport/status.ts";
import { TransportError } from "../protocol/transport/transport-error.ts";
import { type Attempts, shardLost } from "./attempts.ts";
import { bootstrap } from "./bootstrap.ts";
import { hedgeMsOf } from "./hedging.ts";
import type { NodeCalls } from "./node-calls.ts";
import {
  isLed,
  type NodeDiscovery,
  nodesSeenBy,
  orElse,
  type ShardStatus,
  search,
  shardStatus,
  tryBootstrapRecord,
} from "./shard-status.ts";

/** Waits between two attempts. If nodes are empty, it bootstraps the shard instead, or checks its status. */
export async function beforeRetry(calls: NodeCalls, attempts: Attempts, isNamed: boolean): Promise<void> {
  const { shard, state } = calls;
  // A later shard is created only if a node has told the number of shards. A wrong `TIMBERLINE_SHARDS` would
  // give slots a second owner.
  const mayCreate = firstSlotOf(shard.name) === 0 || state.membership.shards(shard) !== null;
  if (mayCreate && !shard.isSplitOff && attempts.takeBootstrap()) return tryBootstrap(calls, attempts);
  if (!attempts.takeStatusCheck(calls.present.members.length)) return attempts.pause(isNamed);
  const { emptiness } = await checkStatus(calls, attempts.leftMs() / 2);
  if (emptiness !== "lost") return;
  if (shard.isSplitOff) await noticeWipe(calls, attempts.leftMs() / 2);
  throw attempts.problem(shardLost(shard.name));
}

/** If the first shard is new again, a test has wiped the cluster. `Shards` then sends the request there. */
async function noticeWipe({ state, call, shard }: NodeCalls, timeoutMs: number): Promise<void> {
  const [first] = state.membership.shards(shard) ?? [];
  if (first === undefined) return;
  const searching = search(call.nodes, first, state.membership.present(first).members, () => {});
  const found = await orElse(timeoutMs, searching, null);
  if (found?.seen.emptiness === "new") state.membership.forgetChanges(first);
}

/**
 * Sets up a shard, if it is new. If a node is lost or hangs, the others may still serve, so they keep half of
 * the time.
 */
async function tryBootstrap({ state, call, shard }: NodeCalls, attempts: Attempts): Promise<void> {
  const { membership } = state;
  // A cluster that has changed, and then turns out to be new, was wiped while this isolate lived on.
  const onNew = membership.hasChanges(shard) ? () => membership.forgetChanges(shard) : undefined;
  try {
    await bootstrap(call.nodes, membership.exact(shard), attempts.leftMs() / 2, onNew);
  } catch (error) {
    if (!(error instanceof ProblemError) || error.kind === "misconfigured") throw error;
    const { cause } = error;
    if (!(cause instanceof TransportError) || cause.limit === undefined) return;
    attempts.note("account-limit", cause.limit);
    throw attempts.problem();
  }
}

/**
 * Asks the members of a shard for their status, as `shardStatus` does, and learns newer members. Without a
 * leader and its majority, it also asks the first nodes and those that the bootstrap record names. If one is
 * empty then, it searches the shard.
 */
export async function checkStatus(
  calls: NodeCalls,
  timeoutMs: number,
  heard?: (status: Status) => void,
): Promise<ShardStatus> {
  const { call, shard } = calls;
  const { world, membership } = calls.state;
  const until = world.now() + timeoutMs;
  // Each answer counts at once, because a search may not end in time.
  const learn = (status: Status): void => {
    heard?.(status);
    membership.learnFromStatus(shard, status);
  };
  const { members } = calls.present;
  // If the only known node hangs, nobody else can name the members that were added since.
  const patienceMs = Math.min(timeoutMs / 2, members.length === 1 ? hedgeMsOf(call.env) : timeoutMs);
  // The known nodes may be lost or uninitialized, or may have missed their removal. Then only another one has
  // the records.
  const discover: NodeDiscovery = async (ask, asked, found) => {
    await orElse(patienceMs, asked, null);
    if (isLed(found)) return;
    const record = await tryBootstrapRecord(call.nodes, shard, null, (until - world.now()) / 2);
    await ask([...shard.members, ...nodesSeenBy(record, shard)], until - world.now());
  };
  const seen = await shardStatus(call.nodes, members, timeoutMs, learn, discover, call.graceMs);
  if (seen.leader !== null || ![...seen.found.values()].includes("absent")) return seen;
  // The nodes of a shard that is only planned must be empty.
  if (shard.isSplitOff && !membership.shards(shard)?.some(({ name }) => name === shard.name)) return seen;
  const searching = search(call.nodes, shard, calls.present.members, learn);
  const found = await orElse(until - world.now(), searching, null);
  if (found?.shards) membership.learnShards(shard, found.shards);
  return found?.seen ?? seen;
}
