import { type Configuration, isMember, membersOf } from "../core/raft/configuration.ts";
import { type Index, type NodeId, toIndex } from "../core/raft/types.ts";
import { NODES_MAX } from "../protocol/platform/placement.ts";
import type { AccountLimit } from "../protocol/transport/account-limit.ts";
import type { BootstrapRecord } from "../protocol/transport/calls.ts";
import type { NodeAddress } from "../protocol/transport/requests.ts";
import type { Status } from "../protocol/transport/status.ts";
import { within } from "../protocol/transport/time.ts";
import { TransportError } from "../protocol/transport/transport-error.ts";
import { recordAddressOf, type Shard } from "./shard.ts";
import type { Nodes } from "./world.ts";

/** A node's status, or why there is none. `absent`: the node belongs to no shard. */
type StatusAnswer = Status | "absent" | "unreachable";

/** The status of the nodes of a shard, as far as they can be reached. */
export interface ShardStatus {
  readonly found: ReadonlyMap<NodeId, StatusAnswer>;
  /** Why nodes are `unreachable`. */
  readonly errors: ReadonlyMap<NodeId, TransportError>;
  /** The limit of the account that keeps a node from answering, if one does. */
  readonly limit: AccountLimit | undefined;
  readonly statuses: readonly Status[];
  /** The leader in the newest term, if a node reports that. */
  readonly leader: Status | null;
  /**
   * The configuration in force at the leader; without a leader, the newest reported one. Null: no node
   * reports any.
   */
  readonly configuration: Configuration | null;
  readonly configurationIndex: Index;
  /**
   * Why all members are empty, if `Router.status` has found that out: they were never set up, or have lost
   * their storage.
   */
  readonly emptiness?: "new" | "lost";
}

/**
 * Adds nodes to a status check that is in flight, with their own time limit. `asked` ends with its first
 * calls, and `found` grows meanwhile.
 */
export type NodeDiscovery = (
  ask: (members: readonly NodeAddress[], timeoutMs: number) => Promise<unknown>,
  asked: Promise<unknown>,
  found: ShardStatus["found"],
) => Promise<unknown>;

/**
 * Asks these nodes, and all members that they name, and waits at most `timeoutMs` for each. `heard` gets each
 * status at once. Once a majority follows one leader, the other nodes have only `graceMs` more.
 */
export async function shardStatus(
  nodes: Nodes,
  members: readonly NodeAddress[],
  timeoutMs: number,
  heard?: (status: Status) => void,
  discover?: NodeDiscovery,
  graceMs?: number,
): Promise<ShardStatus> {
  const majority = Promise.withResolvers<void>();
  const found = new Map<NodeId, StatusAnswer>();
  const errors = new Map<NodeId, TransportError>();
  const askAll = (all: readonly NodeAddress[], waitMs: number): Promise<unknown> =>
    Promise.all(all.map((member) => ask(member, waitMs)));
  const ask = async (member: NodeAddress, waitMs: number): Promise<void> => {
    if (found.has(member.id)) return;
    found.set(member.id, "unreachable");
    const answer = await fetchNodeStatus(nodes, member, waitMs, (error) => errors.set(member.id, error));
    found.set(member.id, answer);
    if (typeof answer === "string") return;
    heard?.(answer);
    if (graceMs !== undefined && agreesWith(answer, found)) majority.resolve();
    await askAll(addressesOf(member.shard, answer.configuration), waitMs);
  };
  const asked = askAll(members, timeoutMs);
  const all = Promise.all([asked, discover?.(askAll, asked, found)]);
  const agreed = majority.promise.then(() => orElse(graceMs ?? 0, all, null));
  const afterElection = async (): Promise<unknown> => {
    if (graceMs === undefined) return all;
    if ((await orElse(1.5 * graceMs, Promise.race([all, majority.promise]), null)) !== null) return all;
    // The nodes that have answered may have been in the middle of an election.
    const again = members.filter(({ id }) => typeof found.get(id) === "object");
    for (const status of await Promise.all(again.map((one) => fetchNodeStatus(nodes, one, graceMs))))
      if (typeof status === "object") found.set(status.identity.id, status);
    return [...found.values()].some((one) => typeof one === "object" && agreesWith(one, found)) ? null : all;
  };
  await Promise.race([all, agreed, afterElection()]);
  const statuses = [...found.values()].filter((answer) => typeof answer !== "string");
  const limit = [...errors.values()].find((error) => error.limit !== undefined)?.limit;
  const term = Math.max(...statuses.map(({ currentTerm }) => currentTerm));
  const leader = statuses.find(({ role, currentTerm }) => role === "leader" && currentTerm === term) ?? null;
  const valid = statuses.filter((one) => !statuses.some((other) => overtakes(other, one)));
  const newest = leader ?? valid.toSorted((a, b) => b.configurationIndex - a.configurationIndex)[0];
  const { configuration = null, configurationIndex = toIndex(0) } = newest ?? {};
  return { found: new Map(found), errors, limit, statuses, leader, configuration, configurationIndex };
}

/**
 * Whether a node shows that the configuration of `stale` does not count, whatever its index. That
 * configuration is not known to be committed, and this node has entries of a later leader, or a committed
 * configuration that has removed `stale`.
 */
function overtakes(node: Status, stale: Status): boolean {
  const isCommitted = ({ configurationIndex, commitIndex, identity }: Status): boolean =>
    configurationIndex <= Math.max(commitIndex, identity.configurationIndex);
  if (isCommitted(stale)) return false;
  const { configuration } = node;
  const { id } = stale.identity;
  const isOut = id < configuration.nextId && !isMember(configuration, id);
  return node.lastTerm > stale.lastTerm || (isOut && isCommitted(node));
}

/** Whether a majority of a node's voters names the same leader as that node. */
function agreesWith({ leader, configuration: { voters } }: Status, found: ShardStatus["found"]): boolean {
  const agreeing = voters
    .map((id) => found.get(id))
    .filter((it) => typeof it === "object" && it.leader === leader);
  return leader !== null && agreeing.length > voters.length / 2;
}

/**
 * Whether a leader and a majority of its voters have answered in one term. A leader alone may have slept
 * through its own removal.
 */
export function isLed(found: ShardStatus["found"]): boolean {
  return [...found.values()].some((one) => {
    if (typeof one === "string" || one.role !== "leader") return false;
    const { voters } = one.configuration;
    const answers = voters.map((id) => found.get(id));
    const followers = answers.filter(
      (it) => typeof it === "object" && !it.damage && it.currentTerm === one.currentTerm,
    );
    return followers.length > voters.length / 2;
  });
}

/**
 * Whether all members answered that they belong to no shard. A silent node that was added later may be a
 * member too.
 */
export function isUninitialized({ found, configuration }: ShardStatus): boolean {
  const ids = configuration === null ? [...found.keys()] : membersOf(configuration);
  const later = [...found.keys()].filter((id) => id >= (configuration?.nextId ?? 0));
  return (
    ids.every((id) => found.get(id) === "absent") && later.every((id) => found.get(id) !== "unreachable")
  );
}

/** The members, learners included. If no node reports any, the members of the bootstrap. */
export function membersFound(
  { configuration }: ShardStatus,
  { name, members }: Shard,
): readonly NodeAddress[] {
  return configuration === null ? members : addressesOf(name, configuration);
}

function addressesOf(shard: string, configuration: Configuration): readonly NodeAddress[] {
  return membersOf(configuration)
    .toSorted((a, b) => a - b)
    .map((id) => ({ shard, id, region: configuration.regions[id] ?? "" }));
}

/** A node's status, if it answers within `timeoutMs`. */
export async function fetchNodeStatus(
  nodes: Nodes,
  member: NodeAddress,
  timeoutMs: number,
  failed?: (error: TransportError) => void,
): Promise<StatusAnswer> {
  const late = (): TransportError =>
    new TransportError(`node ${member.shard}/${member.id} did not answer in time`);
  try {
    return (await within(timeoutMs, nodes.status(member), late)) ?? "absent";
  } catch (error) {
    if (!(error instanceof TransportError)) throw error;
    failed?.(error);
    return "unreachable";
  }
}

/** Stores `update`, and returns the shard's bootstrap record, if its object answers within `timeoutMs`. */
export function tryBootstrapRecord(
  nodes: Nodes,
  shard: Shard,
  update: BootstrapRecord | null,
  timeoutMs: number,
): Promise<BootstrapRecord | null | "unreachable"> {
  return orElse(timeoutMs, nodes.bootstrapRecord(recordAddressOf(shard), update), "unreachable");
}

/** The result of `work`, or `otherwise` if a node can't be reached or the time is over. */
export async function orElse<T, O>(timeoutMs: number, work: Promise<T>, otherwise: O): Promise<T | O> {
  try {
    return await within(timeoutMs, work, () => new TransportError("the nodes took too long"));
  } catch (error) {
    if (!(error instanceof TransportError)) throw error;
    return otherwise;
  }
}

/**
 * All nodes that a shard ever had, according to its bootstrap record. They are placed already, so they need
 * no region.
 */
export function nodesSeenBy(
  record: BootstrapRecord | null | "unreachable",
  { name }: Shard,
): readonly NodeAddress[] {
  const length = record === "unreachable" ? 0 : (record?.lastId ?? 0);
  return Array.from({ length }, (_, at) => ({ shard: name, id: at + 1, region: "" }));
}

/**
 * How long a search waits for one node, ms. It is not the caller's time limit: a search must not pass a node
 * that is only slow.
 */
const SEARCH_STEP_MS = 3_000;

/**
 * A search ends at this many silent nodes. They may be all the members, and the numbers after them unused.
 */
const SILENT_MAX = 3;

/**
 * Searches a shard whose `known` members have no leader, while at least one is empty. They may be former
 * members that lead nowhere. So it asks the first nodes, and all that the bootstrap record names. If they are
 * empty, the bootstrap record may have missed a change, so it tries the next numbers. That goes one by one,
 * because a call would place a later member in the wrong region. `heard` gets each status at once.
 *
 * It also returns how many shards the cluster had at its bootstrap. That is null if the shard may be new.
 */
export async function search(
  nodes: Nodes,
  shard: Shard,
  known: readonly NodeAddress[],
  heard: (status: Status) => void,
): Promise<{ readonly seen: ShardStatus; readonly shards: number | null }> {
  const asking = tryBootstrapRecord(nodes, shard, null, SEARCH_STEP_MS);
  const later = asking.then((record) => nodesSeenBy(record, shard));
  const discover: NodeDiscovery = async (ask) => ask(await later, SEARCH_STEP_MS);
  let seen = await shardStatus(nodes, [...known, ...shard.members], SEARCH_STEP_MS, heard, discover);
  const [record, asked] = [await asking, [...known, ...shard.members, ...(await later)]];
  // Only answers that come after the bootstrap record show a loss, because another caller may be setting the
  // nodes up.
  if (record !== null && isUninitialized(seen)) seen = await shardStatus(nodes, asked, SEARCH_STEP_MS, heard);
  // Only the shards of the bootstrap get requests before they are set up.
  const mayBeNew = !shard.isSplitOff;
  if (mayBeNew && record === null && isUninitialized(seen))
    return { seen: { ...seen, emptiness: "new" }, shards: null };
  const isKnown = record !== null && record !== "unreachable";
  if (mayBeNew && !isKnown) return { seen, shards: null };
  let silent = 0;
  const last = Math.max(...seen.found.keys());
  for (let id = last + 1; isUninitialized(seen) && id <= last + NODES_MAX && silent < SILENT_MAX; id += 1) {
    const next = { shard: shard.name, id, region: "" };
    const status = await fetchNodeStatus(nodes, next, SEARCH_STEP_MS);
    if (status === "unreachable") silent += 1;
    if (typeof status === "string") continue;
    asked.push(next);
    seen = await shardStatus(nodes, asked, SEARCH_STEP_MS, heard);
  }
  const { shards } = isKnown ? record : shard;
  return { seen: silent === 0 && isUninitialized(seen) ? { ...seen, emptiness: "lost" } : seen, shards };
}
