import { within } from "../http/body.ts";
import { Problem } from "../http/problem.ts";
import { MAIN } from "../http/scope.ts";
import { clusterNameOf } from "../log/slot.ts";
import {
  bootstrapIdentity,
  type Configuration,
  compareMarks,
  type Identity,
  isMember,
  markOf,
  membersOf,
} from "../raft/configuration.ts";
import { type Index, type NodeId, toIndex } from "../raft/types.ts";
import type { AccountLimit } from "../transport/account-limit.ts";
import type { NodeAddress } from "../transport/protocol.ts";
import type { Status } from "../transport/status.ts";
import { TransportError } from "../transport/transport-error.ts";
import { withLimit } from "./attempts.ts";
import { type Cluster, groupsOf, inIdentity, NODES_MAX } from "./cluster.ts";
import { neighbourOf } from "./regions.ts";
import type { Nodes } from "./world.ts";

/**
 * Makes the nodes of a cluster members, then lets them take part. No node takes part before all are prepared. Node 1 is prepared
 * first, so if two callers name different regions, one fails. It also fixes the number of groups, so the other groups come
 * after the first. Idempotent: after a failure a repeated call continues where the failed one stopped. Throws the problems `cluster-exists`, `node-lost` and
 * `cluster-incomplete`. `isListed`: the catalogue has the cluster, so its bootstrap was completed before.
 */
export async function bootstrap(
  nodes: Nodes,
  cluster: Cluster,
  timeoutMs: number,
  isListed = false,
): Promise<SetUp> {
  const incomplete = `Not all nodes of the cluster ${cluster.name} could be reached. Send the same request again.`;
  return reachingAll(timeoutMs, setUpAll(nodes, cluster, timeoutMs, isListed), incomplete);
}

/** Whether a bootstrap did anything, and how many groups the cluster has. That may differ from the wish. */
interface SetUp {
  readonly isNew: boolean;
  readonly groups: number;
}

async function setUpAll(
  nodes: Nodes,
  cluster: Cluster,
  timeoutMs: number,
  isListed: boolean,
): Promise<SetUp> {
  // A group that was split off is only ever born. Empty nodes under its name would serve its slots without its logs.
  if (!groupsOf(cluster).some(({ name }) => name === cluster.name))
    return { isNew: false, groups: cluster.groups };
  const first = await setUp(nodes, cluster, timeoutMs, isListed);
  // A later group is set up alone if an earlier bootstrap did not come to it.
  const others = clusterNameOf(cluster.name) === cluster.name ? groupsOf(cluster, first.groups).slice(1) : [];
  const results = await Promise.all(others.map((group) => setUp(nodes, group, timeoutMs, isListed)));
  return { ...first, isNew: [first, ...results].some(({ isNew }) => isNew) };
}

/** The result of `work`, or the problem `cluster-incomplete` if a node can't be reached or the time is over. */
export async function reachingAll<T>(timeoutMs: number, work: Promise<T>, incomplete: string): Promise<T> {
  const late = (): TransportError => new TransportError("the nodes took too long");
  try {
    return await within(timeoutMs, work, late);
  } catch (cause) {
    if (!(cause instanceof TransportError)) throw cause;
    throw withLimit(new Problem("cluster-incomplete", incomplete, { cause }), cause.limit);
  }
}

async function setUp(nodes: Nodes, wish: Cluster, timeoutMs: number, isListed: boolean): Promise<SetUp> {
  const seen = await survey(nodes, wish.members, timeoutMs);
  const groups = groupsSeen(seen) ?? wish.groups;
  const cluster = { ...wish, groups };
  const present = membersFound(seen, cluster);
  const [error] = present.flatMap(({ id }) => seen.errors.get(id) ?? []);
  if (error !== undefined) throw error;
  const other = seen.statuses.find(({ identity }) => String(identity.regions) !== String(cluster.regions));
  if (other) throw clusterExists(cluster.name, other.identity);
  const empty = present.filter(({ id }) => seen.found.get(id) === "absent");
  const hasStarted = isListed || seen.statuses.some(({ phase }) => phase === "started");
  if (empty.length > 0 && (hasStarted || (await askWitness(nodes, cluster)) !== null)) {
    // The others may still wait for their start, and they can serve without the lost ones.
    await Promise.all(
      present.filter(({ id }) => phaseOf(seen, id) === "prepared").map((member) => nodes.start(member)),
    );
    await assertNoneLost(nodes, cluster, empty);
  }
  // If the members have changed, the bootstrap is over. The first members may no longer exist.
  const isOver = seen.configurationIndex > 0 || present.every(({ id }) => phaseOf(seen, id) === "started");
  if (isOver) return { isNew: false, groups };
  // A node that is not empty may have voted. If it lost its storage now, another call would set it up again.
  const [first, ...others] = empty;
  if (first !== undefined) await prepare(nodes, cluster, first);
  await Promise.all(others.map((member) => prepare(nodes, cluster, member)));
  await askWitness(nodes, cluster, groups);
  await Promise.all(cluster.members.map((member) => startPrepared(nodes, member)));
  return { isNew: true, groups };
}

/** How many groups the cluster has, as its nodes say. Null: none has an identity. */
const groupsSeen = ({ statuses: [status] }: Survey): number | null =>
  status === undefined ? null : (status.identity.groups ?? 1);

function phaseOf({ found }: Survey, id: NodeId): Status["phase"] | null {
  const answer = found.get(id);
  return typeof answer === "object" ? answer.phase : null;
}

/** Whether a group has a witness. No Worker uses any other group before all of its nodes are set up. */
const hasWitness = ({ name, isSplitOff }: Cluster): boolean => clusterNameOf(name) === MAIN && !isSplitOff;

/** As `Nodes.witness`; null for a group that has none. */
async function askWitness(
  nodes: Nodes,
  group: Cluster,
  groups: number | null = null,
): Promise<number | null> {
  const [first] = group.members;
  if (first === undefined || !hasWitness(group)) return null;
  // All first nodes may be in one region, and lose their storage with it.
  return nodes.witness({ ...first, region: neighbourOf(first.region) }, groups);
}

/** How long a search waits for one node, ms. It is not the caller's time limit: a search must not pass a node that is only slow. */
const searchStepMs = 3_000;

/** A search ends at this many silent nodes. They may be all the members, and the numbers after them unused. */
const silentMax = 3;

/**
 * Searches a group after all of its `known` members were found empty. It may have replaced them, so the first nodes are asked, and
 * then the next numbers. That goes one by one, because a call would place a later member in the wrong region. Also returns how many
 * groups the cluster had at its bootstrap. `new`: the group was never set up. Throws `TransportError` if its witness does not answer.
 */
export async function search(
  nodes: Nodes,
  group: Cluster,
  known: readonly NodeAddress[],
): Promise<{ readonly seen: Survey; readonly groups: number } | "new"> {
  // The witness comes first, because another caller may be setting the nodes up.
  const groups = hasWitness(group) ? await askWitness(nodes, group) : group.groups;
  if (groups === null) return "new";
  const asked = [...known, ...group.members];
  let seen = await survey(nodes, asked, searchStepMs);
  let silent = 0;
  const last = Math.max(...seen.found.keys());
  for (let id = last + 1; isEmpty(seen) && id <= last + NODES_MAX && silent < silentMax; id += 1) {
    const next = { cluster: group.name, id, region: "" };
    const status = await statusOf(nodes, next, searchStepMs);
    if (status === "unreachable") silent += 1;
    if (typeof status === "string") continue;
    asked.push(next);
    seen = await survey(nodes, asked, searchStepMs);
  }
  return { seen: silent === 0 && isEmpty(seen) ? { ...seen, emptiness: "lost" } : seen, groups };
}

/**
 * Throws the problem `node-lost` for members that were `empty`, although all nodes of their group have been prepared. Such a node
 * has lost its votes. It is asked again, because another caller may have set it up meanwhile.
 */
async function assertNoneLost(nodes: Nodes, { name }: Cluster, empty: readonly NodeAddress[]): Promise<void> {
  const again = await Promise.all(empty.map((member) => nodes.status(member)));
  const lost = empty.filter((_, at) => again[at] === null).map((member) => member.id);
  if (lost.length === 0) return;
  const detail = `The cluster ${name} was set up before, but its nodes ${lost.join(", ")} have lost their storage.`;
  throw new Problem("node-lost", detail, { members: { nodes: lost } });
}

async function prepare(nodes: Nodes, cluster: Cluster, member: NodeAddress): Promise<void> {
  const identity = bootstrapIdentity(cluster.name, member.id, cluster.regions);
  if (await nodes.prepare(member, { ...identity, ...inIdentity(cluster.groups) })) return;
  const status = await nodes.status(member);
  throw clusterExists(cluster.name, status?.identity ?? { regions: [] });
}

/** Starts a prepared node. Throws the problem `node-lost`. */
export async function startPrepared(nodes: Nodes, member: NodeAddress): Promise<void> {
  if (await nodes.start(member)) return;
  const detail = `Node ${member.id} of the cluster ${member.cluster} lost its storage while it was set up.`;
  throw new Problem("node-lost", detail, { members: { nodes: [member.id] } });
}

/** How long a lost node may take to show that it has nothing, ms. */
const signTimeoutMs = 1_000;

/**
 * Leaves signs: former nodes that point to the present members. A new Worker knows only the first nodes of a cluster, and asks
 * them. If all of them had lost their storage, it would have to `search`. So first nodes that were removed and have lost their
 * storage are set up again. A sign takes no part in consensus (`isSign`), so it is safe in a group that was split off too.
 */
export async function leaveSigns(
  nodes: Nodes,
  group: Cluster,
  placed: Pick<Identity, "configuration" | "configurationIndex">,
): Promise<void> {
  const { members, regions, groups } = group;
  const former = members.filter(({ id }) => !isMember(placed.configuration, id));
  const sign = async (node: NodeAddress): Promise<void> => {
    if ((await statusOf(nodes, node, signTimeoutMs)) !== "absent") return;
    const { configuration, configurationIndex } = placed;
    await nodes.prepare(node, { ...node, ...inIdentity(groups), regions, configuration, configurationIndex });
    await nodes.start(node);
  };
  // The witness may have lost its storage too. The next change of members tries all of this again.
  await Promise.allSettled([
    ...former.map(sign),
    reachingAll(signTimeoutMs, askWitness(nodes, group, groups), ""),
  ]);
}

/** The problem for a cluster that exists with other regions, or with another number of groups. */
export function clusterExists(
  name: string,
  { regions, groups = 1 }: Pick<Identity, "regions" | "groups">,
): Problem {
  const detail = `The cluster ${name} exists with the regions ${regions.join(", ")}${groups > 1 ? ` and ${groups} groups` : ""}.`;
  return new Problem("cluster-exists", detail, { members: { regions, ...inIdentity(groups) } });
}

/** A node's status, or why there is none. `absent`: the node belongs to no cluster. */
type Found = Status | "absent" | "unreachable";

/** The status of the nodes of a cluster, as far as they can be reached. */
export interface Survey {
  readonly found: ReadonlyMap<NodeId, Found>;
  /** Why nodes are `unreachable`. */
  readonly errors: ReadonlyMap<NodeId, TransportError>;
  /** The limit of the account that keeps a node from answering, if one does. */
  readonly limit: AccountLimit | undefined;
  readonly statuses: readonly Status[];
  /** The leader in the newest term, if a node reports that. */
  readonly leader: Status | null;
  /** The configuration in force at the leader; without a leader, the newest reported one. Null: no node reports any. */
  readonly configuration: Configuration | null;
  readonly configurationIndex: Index;
  /** Why all members are empty, if `Router.survey` has found that out: they were never set up, or have lost their storage. */
  readonly emptiness?: "new" | "lost";
}

/** Asks these nodes, and all members that they name, and waits at most `timeoutMs` for each. `heard` gets each status at once. */
export async function survey(
  nodes: Nodes,
  members: readonly NodeAddress[],
  timeoutMs: number,
  heard?: (status: Status) => void,
): Promise<Survey> {
  const found = new Map<NodeId, Found>();
  const errors = new Map<NodeId, TransportError>();
  const ask = async (member: NodeAddress): Promise<void> => {
    if (found.has(member.id)) return;
    found.set(member.id, "unreachable");
    const answer = await statusOf(nodes, member, timeoutMs, (error) => errors.set(member.id, error));
    found.set(member.id, answer);
    if (typeof answer === "string") return;
    heard?.(answer);
    await Promise.all(addressesOf(member.cluster, answer.configuration).map(ask));
  };
  await Promise.all(members.map(ask));
  const statuses = [...found.values()].filter((answer) => typeof answer !== "string");
  const limit = [...errors.values()].find((error) => error.limit !== undefined)?.limit;
  const term = Math.max(...statuses.map(({ currentTerm }) => currentTerm));
  const leader = statuses.find(({ role, currentTerm }) => role === "leader" && currentTerm === term) ?? null;
  const valid = statuses.filter((one) => !statuses.some((other) => overtakes(other, one)));
  const newest = leader ?? valid.toSorted((a, b) => compareMarks(markOf(b), markOf(a)))[0];
  const { configuration = null, configurationIndex = toIndex(0) } = newest ?? {};
  return { found, errors, limit, statuses, leader, configuration, configurationIndex };
}

/**
 * Whether a node shows that the configuration of `stale` does not count, whatever its index. That configuration is not known to be
 * committed, and this node has entries of a later leader, or a committed configuration that has removed `stale`.
 */
function overtakes(node: Status, stale: Status): boolean {
  const isCommitted = ({ configurationIndex, commitIndex, identity }: Status): boolean =>
    configurationIndex <= Math.max(commitIndex, identity.configurationIndex);
  if (isCommitted(stale)) return false;
  const { configuration } = node;
  const { id } = stale.identity;
  const isOut =
    id < configuration.nextId &&
    !isMember(configuration, id) &&
    configuration.recoveryTerm >= stale.configuration.recoveryTerm;
  return node.lastTerm > stale.lastTerm || (isOut && isCommitted(node));
}

/** Whether all members answered that they belong to no cluster. */
export function isEmpty({ found, configuration }: Survey): boolean {
  const ids = configuration === null ? [...found.keys()] : membersOf(configuration);
  return ids.every((id) => found.get(id) === "absent");
}

/** The members, learners included. If no node reports any, the members of the bootstrap. */
export function membersFound({ configuration }: Survey, { name, members }: Cluster): readonly NodeAddress[] {
  return configuration === null ? members : addressesOf(name, configuration);
}

/** The addresses of the members of a configuration. */
function addressesOf(cluster: string, configuration: Configuration): readonly NodeAddress[] {
  return membersOf(configuration)
    .toSorted((a, b) => a - b)
    .map((id) => ({ cluster, id, region: configuration.regions[id] ?? "" }));
}

/** A node's status, if it answers within `timeoutMs`. */
export async function statusOf(
  nodes: Nodes,
  member: NodeAddress,
  timeoutMs: number,
  failed?: (error: TransportError) => void,
): Promise<Found> {
  const late = (): TransportError =>
    new TransportError(`node ${member.cluster}/${member.id} did not answer in time`);
  try {
    return (await within(timeoutMs, nodes.status(member), late)) ?? "absent";
  } catch (error) {
    if (!(error instanceof TransportError)) throw error;
    failed?.(error);
    return "unreachable";
  }
}
