import { clusterNameOf } from "../core/log/slot.ts";
import { bootstrapIdentity, type Identity, isMember } from "../core/raft/configuration.ts";
import type { NodeId } from "../core/raft/types.ts";
import { ProblemError } from "../protocol/http/problem.ts";
import type { NodeAddress } from "../protocol/transport/requests.ts";
import type { Status } from "../protocol/transport/status.ts";
import { within } from "../protocol/transport/time.ts";
import { TransportError } from "../protocol/transport/transport-error.ts";
import { withLimit } from "./attempts.ts";
import { inIdentity, recordAddressOf, type Shard, shardsOf } from "./shard.ts";
import {
  fetchNodeStatus,
  membersFound,
  type ShardStatus,
  shardStatus,
  tryBootstrapRecord,
} from "./shard-status.ts";
import type { Nodes } from "./world.ts";

/**
 * Makes the nodes of a shard members, then lets them take part. No node takes part before all are prepared.
 * Node 1 is prepared first, so if two callers name different regions, one fails. It also fixes the number of
 * shards, so the other shards come after the first. Idempotent: after a failure a repeated call continues
 * where the failed one stopped. Throws the problems `node-lost` and `cluster-incomplete`. `onNew` is called
 * if a first shard has neither nodes nor a record.
 */
export async function bootstrap(
  nodes: Nodes,
  shard: Shard,
  timeoutMs: number,
  onNew?: () => void,
): Promise<void> {
  const incomplete = `Not all nodes of the shard ${shard.name} could be reached.`;
  await reachingAll(timeoutMs, setUpAll(nodes, shard, timeoutMs, onNew), incomplete);
}

async function setUpAll(nodes: Nodes, shard: Shard, timeoutMs: number, onNew?: () => void): Promise<void> {
  // A shard that was split off is initialized only by its split. Empty nodes under its name would serve its
  // slots without its logs.
  if (!shardsOf(shard).some(({ name }) => name === shard.name)) return;
  const shards = await setUp(nodes, shard, timeoutMs, onNew);
  // A later shard is set up alone if an earlier bootstrap did not come to it.
  const others = clusterNameOf(shard.name) === shard.name ? shardsOf(shard, shards).slice(1) : [];
  await Promise.all(others.map((other) => setUp(nodes, other, timeoutMs)));
}

/**
 * The result of `work`, or the problem `cluster-incomplete` if a node can't be reached or the time is over.
 */
export async function reachingAll<T>(timeoutMs: number, work: Promise<T>, incomplete: string): Promise<T> {
  const late = (): TransportError => new TransportError("the nodes took too long");
  try {
    return await within(timeoutMs, work, late);
  } catch (cause) {
    if (!(cause instanceof TransportError)) throw cause;
    throw withLimit(new ProblemError("cluster-incomplete", incomplete, { cause }), cause.limit);
  }
}

/** Returns how many shards the cluster has. That may differ from the configured number. */
async function setUp(nodes: Nodes, wanted: Shard, timeoutMs: number, onNew?: () => void): Promise<number> {
  const seen = await shardStatus(nodes, wanted.members, timeoutMs);
  const shards = shardsSeen(seen) ?? wanted.shards;
  const shard = { ...wanted, shards };
  const present = membersFound(seen, shard);
  const [error] = present.flatMap(({ id }) => seen.errors.get(id) ?? []);
  if (error !== undefined) throw error;
  const isOther = seen.statuses.some(({ identity }) => String(identity.regions) !== String(shard.regions));
  if (isOther) throw begunOtherwise(shard);
  const empty = present.filter(({ id }) => seen.found.get(id) === "absent");
  const hasStarted = seen.statuses.some(({ phase }) => phase === "started");
  if (empty.length > 0 && (hasStarted || (await nodes.bootstrapRecord(recordAddressOf(shard), null)))) {
    // The others may still wait for their start, and they can serve without the lost ones.
    await Promise.all(
      present.filter(({ id }) => phaseOf(seen, id) === "prepared").map((member) => nodes.start(member)),
    );
    await assertNoneLost(nodes, shard, empty);
  } else if (empty.length === present.length && clusterNameOf(shard.name) === shard.name) onNew?.();
  // If the members have changed, the bootstrap is over. The first members may no longer exist.
  const isOver = seen.configurationIndex > 0 || present.every(({ id }) => phaseOf(seen, id) === "started");
  if (isOver) return shards;
  // A node that is not empty may have voted. If it lost its storage now, another call would set it up again.
  const [first, ...others] = empty;
  if (first !== undefined) await prepare(nodes, shard, first);
  await Promise.all(others.map((member) => prepare(nodes, shard, member)));
  await nodes.bootstrapRecord(recordAddressOf(shard), { shards, lastId: shard.members.length });
  await Promise.all(shard.members.map((member) => startPrepared(nodes, member)));
  return shards;
}

/** How many shards the cluster has, as its nodes say. Null: none has an identity. */
const shardsSeen = ({ statuses: [status] }: ShardStatus): number | null =>
  status === undefined ? null : (status.identity.shards ?? 1);

function phaseOf({ found }: ShardStatus, id: NodeId): Status["phase"] | null {
  const answer = found.get(id);
  return typeof answer === "object" ? answer.phase : null;
}

/**
 * Throws the problem `node-lost` for members that were `empty`, although all nodes of their shard have been
 * prepared. Such a node has lost its votes. It is asked again, because another caller may have set it up
 * meanwhile.
 */
async function assertNoneLost(nodes: Nodes, { name }: Shard, empty: readonly NodeAddress[]): Promise<void> {
  const again = await Promise.all(empty.map((member) => nodes.status(member)));
  const lost = empty.filter((_, at) => again[at] === null).map((member) => member.id);
  if (lost.length === 0) return;
  const detail = `The shard ${name} was set up before, but its nodes ${lost.join(", ")} have lost their storage.`;
  throw new ProblemError("node-lost", detail, { members: { nodes: lost } });
}

async function prepare(nodes: Nodes, shard: Shard, member: NodeAddress): Promise<void> {
  const identity = bootstrapIdentity(shard.name, member.id, shard.regions);
  if (await nodes.prepare(member, { ...identity, ...inIdentity(shard.shards) })) return;
  throw begunOtherwise(shard);
}

/** Starts a prepared node. Throws the problem `node-lost`. */
export async function startPrepared(nodes: Nodes, member: NodeAddress): Promise<void> {
  if (await nodes.start(member)) return;
  const detail = `Node ${member.id} of the shard ${member.shard} lost its storage while it was set up.`;
  throw new ProblemError("node-lost", detail, { members: { nodes: [member.id] } });
}

/** How long a lost node may take to show that it has nothing, ms. */
const LOST_NODE_MS = 1_000;

/**
 * Leaves node tombstones: former nodes that point to the present members. A new Worker knows only the first
 * nodes of a shard, and asks them. If all of them had lost their storage, it would have to `search`. So first
 * nodes that were removed and have lost their storage are set up again. A tombstone takes no part in
 * consensus (`isTombstone`), so it is safe in a shard that was split off too. The bootstrap record gets the
 * numbers of all nodes, with those that are being `added`.
 */
export async function leaveTombstones(
  nodes: Nodes,
  shard: Shard,
  indexed: Pick<Identity, "configuration" | "configurationIndex">,
  added: readonly NodeAddress[] = [],
): Promise<void> {
  const { members, regions, shards } = shard;
  const former = members.filter(({ id }) => !isMember(indexed.configuration, id));
  const leave = async (node: NodeAddress): Promise<void> => {
    if ((await fetchNodeStatus(nodes, node, LOST_NODE_MS)) !== "absent") return;
    const { configuration, configurationIndex } = indexed;
    await nodes.prepare(node, { ...node, ...inIdentity(shards), regions, configuration, configurationIndex });
    await nodes.start(node);
  };
  const lastId = Math.max(indexed.configuration.nextId - 1, ...added.map(({ id }) => id));
  // A change must not wait for a lost region. The next change of members tries all of this again.
  await Promise.allSettled([
    ...former.map(leave),
    tryBootstrapRecord(nodes, shard, { shards, lastId }, LOST_NODE_MS),
  ]);
}

/** The problem if the variables have changed since the bootstrap began. */
const begunOtherwise = ({ name }: Shard): ProblemError =>
  new ProblemError("cluster-incomplete", `The bootstrap of ${name} began with other regions or shards.`);
