import { nullIfProblem, Problem } from "../http/problem.ts";
import { MAIN } from "../http/scope.ts";
import { clusterNameOf } from "../log/slot.ts";
import type { Deletion } from "../transport/calls.ts";
import { forgetSubscriptions, NewsLink, settleLater } from "../transport/deliverer.ts";
import type { NodeAddress, Offspring } from "../transport/protocol.ts";
import { TransportError } from "../transport/transport-error.ts";
import { clusterDeleted, withLimit } from "./attempts.ts";
import { reachingAll } from "./bootstrap.ts";
import { type Cluster, groupsOf, splitOff, witnessOf } from "./cluster.ts";
import { clusterNotFound, type Listed } from "./directory.ts";
import { deliverersOf } from "./jurisdiction.ts";
import { type Api, leftMs } from "./visit.ts";
import type { Call } from "./world.ts";

/** The default of `ERASE_AFTER_MS`: a week. */
const eraseAfterMs = "604800000";

/**
 * Deletes a cluster: its nodes serve nothing more, and erase all that they hold once `ERASE_AFTER_MS` is over. Idempotent: after
 * a failure a repeated call continues where the failed one stopped. Throws the problems `cluster-needed`, `cluster-not-found`,
 * `cluster-incomplete`, and `overtaken` if an undelete has come in between.
 */
export async function deleteCluster(api: Api, call: Call, name: string): Promise<Listed> {
  const before = await listedAs(api, call, name);
  if (before.eraseAt !== null) return tellAll(api, call, before);
  const lastIds = await Promise.all(groupsOf(before.cluster).map((group) => lastIdIn(api, call, group)));
  const eraseAt = api.world.now() + afterMs(call);
  const now = await change(api, call, { ...before, eraseAt, nodes: Math.max(...lastIds) });
  if (now.eraseAt === null) throw new Problem("overtaken", `The cluster ${name} was taken back meanwhile.`);
  return now;
}

/** The highest number that a node of this group ever had. Throws the problem `cluster-incomplete`. */
async function lastIdIn(api: Api, call: Call, group: Cluster): Promise<number> {
  const { statuses, emptiness, limit } = await api.router.survey(call, group, leftMs({ api, call }) / 2);
  if (statuses.length === 0 && emptiness !== "lost")
    throw withLimit(
      new Problem("cluster-incomplete", `No node of the cluster ${group.name} answers.`),
      limit,
    );
  // A group that has lost all of its storage must not keep its cluster from being deleted.
  return Math.max(group.members.length, ...statuses.map(({ configuration }) => configuration.nextId - 1));
}

/**
 * Undoes the deletion of a cluster, with all of its data. Idempotent. Throws the problems `cluster-needed`, `cluster-not-found`,
 * `cluster-incomplete`, and `cluster-deleted` if its nodes have begun to erase it.
 */
export async function undeleteCluster(api: Api, call: Call, name: string): Promise<Listed> {
  const before = await listedAs(api, call, name);
  // A cluster that is not deleted gets a record too. That shuts out the record of a failed deletion, which may still be on its way.
  const now = await (before.isErased
    ? tellAll(api, call, before)
    : change(api, call, { ...before, eraseAt: null }));
  if (now.isErased) throw clusterDeleted(name);
  return now.eraseAt === null ? now : undeleteCluster(api, call, name);
}

/** Writes a change into the catalogue, and tells all nodes. If this is interrupted in between, the deliverer finishes it. */
async function change(api: Api, call: Call, listed: Listed): Promise<Listed> {
  const unchanged =
    "The cluster's deliverer could not be reached, so nothing was changed. Send the same request again.";
  const announced = settleLater(deliverersOf(call.env), listed.cluster, listed.version);
  await reachingAll(leftMs({ api, call }), announced, unchanged);
  return tellAll(api, call, await api.directory.put(call, listed));
}

/**
 * What the catalogue says of the cluster of a group, for a node whose own knowledge may be outdated. If the time to erase the cluster has
 * come, this call decides the erasure, permanently and for all nodes. An erased node can't name its `offspring` any more, so they
 * are told first. Throws `TransportError` if one of them can't be reached.
 */
export async function truthOf(
  { directory, world }: Api,
  call: Call,
  group: string,
  offspring: Offspring | null = null,
): Promise<Deletion | null> {
  const listed = await directory.find(call, clusterNameOf(group));
  if (listed === null) return null;
  const isDue = listed.eraseAt !== null && listed.eraseAt <= world.now() && !listed.isErased;
  const truth = isDue ? await directory.put(call, { ...listed, isErased: true }) : listed;
  if (truth.isErased)
    await tellNodes(
      call,
      truth,
      addressesOf(truth, group, offspring),
      new Set(listedNodes(truth).map(nameOf)),
    );
  return deletionOf(group, truth);
}

async function listedAs({ directory }: Api, call: Call, name: string): Promise<Listed> {
  if (name === MAIN)
    throw new Problem(
      "cluster-needed",
      "The cluster main is never deleted, because it has the list of all clusters. `npx wrangler delete` deletes the whole Worker.",
    );
  const listed = await directory.find(call, name);
  if (listed === null) throw clusterNotFound(name);
  return listed;
}

function afterMs({ env }: Call): number {
  // An empty variable counts as not set, as other variables do.
  const text = env.ERASE_AFTER_MS?.trim() || eraseAfterMs;
  const after = Number(text);
  if (Number.isSafeInteger(after) && after >= 0) return after;
  throw new Problem("misconfigured", `ERASE_AFTER_MS must be a whole number of ms, but is "${text}".`);
}

const deletionOf = (group: string, { version, eraseAt, isErased }: Listed): Deletion => ({
  cluster: group,
  version,
  eraseAt,
  isErased,
});

/** Tells all nodes, and then the deliverer of the subscriptions, what the catalogue says of their cluster. */
async function tellAll(api: Api, call: Call, listed: Listed): Promise<Listed> {
  const { cluster, nodes } = listed;
  const deliverers = deliverersOf(call.env);
  const tell = async (): Promise<void> => {
    const { eraseAt, version } = await tellNewest(api, call, listed);
    if (eraseAt === null) await new NewsLink(deliverers, cluster.name).tell(null);
    else await forgetSubscriptions(deliverers, cluster, version);
  };
  // If a cluster was never deleted, none of its nodes needs to be told.
  if (nodes === 0) return listed;
  await reachingAll(
    leftMs({ api, call }),
    tell(),
    "Not all nodes could be reached. The change continues by itself.",
  );
  return listed;
}

/**
 * Tells all nodes, and again if the catalogue has changed meanwhile. A slow call may have led to a group that is newer than that
 * change, and so has never heard of it. Returns what was told last. Throws `TransportError`.
 */
async function tellNewest(api: Api, call: Call, listed: Listed): Promise<Listed> {
  await tellNodes(call, listed);
  const newest = await api.directory.find(call, listed.cluster.name).catch(nullIfProblem);
  if (newest === null) throw new TransportError("the list of clusters can't be read");
  return newest.version > listed.version ? tellNewest(api, call, newest) : listed;
}

/**
 * Tells all nodes that the cluster ever had: `addresses`, and the offspring that each node names in its answer. A deleted node
 * plans no split, so none is missed. Leaves out the nodes in `told`, and adds the others to it. Throws `TransportError` once all
 * that can be reached are told.
 */
async function tellNodes(
  call: Call,
  listed: Listed,
  addresses = listedNodes(listed),
  told = new Set<string>(),
): Promise<void> {
  const tell = async (address: NodeAddress): Promise<void> => {
    if (told.has(nameOf(address))) return;
    told.add(nameOf(address));
    const offspring = await call.nodes.tellDeletion(address, deletionOf(address.cluster, listed));
    await tellNodes(call, listed, addressesOf(listed, address.cluster, offspring), told);
  };
  const failed = (await Promise.allSettled(addresses.map(tell))).find((one) => one.status === "rejected");
  if (failed !== undefined) throw failed.reason;
}

/** The nodes that the catalogue names: those of the bootstrap's groups, with their witnesses. */
function listedNodes(listed: Listed): readonly NodeAddress[] {
  const ids = Array.from({ length: listed.nodes }, (_, at) => at + 1);
  return groupsOf(listed.cluster).flatMap((group) => [
    ...ids.map((id) => ({ cluster: group.name, id, region: group.regions[id - 1] ?? "" })),
    witnessOf(group),
  ]);
}

/** The addresses of a group's offspring. The nodes of a plan need their regions, because this may be the call that places them. */
function addressesOf(
  { cluster }: Listed,
  group: string,
  offspring: Offspring | null,
): readonly NodeAddress[] {
  const { added = [], splits = [] } = offspring ?? {};
  const founded = splits
    .map((cut) => splitOff(cluster, cut))
    .flatMap((one) => [...one.members, witnessOf(one)]);
  return [...added.map((id) => ({ cluster: group, id, region: "" })), ...founded];
}

const nameOf = ({ cluster, id }: NodeAddress): string => `${cluster}/${id}`;

/**
 * Completes a deletion, or its undoing, that may have been interrupted. Returns the version of the deletion; null: the cluster is
 * not deleted. Throws `TransportError` and the problems of `Router`.
 */
export async function settle(api: Api, call: Call, name: string): Promise<number | null> {
  const listed = await api.directory.find(call, name);
  if (listed === null) return null;
  const { eraseAt, version } = await tellNewest(api, call, listed);
  return eraseAt === null ? null : version;
}
