import { groupIdOf } from "../../log/slot.ts";
import { groupsSeen, membersFound, type Survey, statusOf, survey } from "../../routing/bootstrap.ts";
import { type Cluster, groupsOf } from "../../routing/cluster.ts";
import { inGroup, leftMs, type Visit } from "../../routing/visit.ts";
import type { NodeAddress } from "../../transport/protocol.ts";

/** A group, and what its nodes report. */
export interface Surveyed {
  readonly group: Cluster;
  readonly seen: Survey;
}

/**
 * Asks the members of the visit's group for their status until the call's time is over. It begins with the members that this
 * isolate knows. If a majority sleeps and its leader does not answer, one member is woken. Otherwise the status and the metrics
 * would say "no leader" until the next append.
 */
export async function surveyGroup({ api, call, cluster }: Visit): Promise<Survey> {
  const { roster, router, world } = api;
  const seen = await survey(call.nodes, roster.present(cluster).members, call.deadline - world.now());
  const groups = groupsSeen(seen);
  if (groups !== null) roster.learnGroups(cluster, groups);
  const members = membersFound(seen, cluster);
  const sleepers = members.filter(({ id }) =>
    seen.statuses.some(({ identity, asleep }) => asleep && identity.id === id),
  );
  const [first] = sleepers;
  // No deadline: a leader that hangs may have used up the time of this call.
  if (seen.leader === null && first !== undefined && sleepers.length > members.length / 2)
    await router.wake({ ...call, deadline: Number.POSITIVE_INFINITY }, cluster, first);
  return seen;
}

/** Surveys all groups of a cluster at once, so that a node that hangs takes no time from the other groups. */
export async function surveyGroups(at: Visit): Promise<readonly [Surveyed, ...Surveyed[]]> {
  const begun = new Map<string, Promise<Survey>>();
  const once = async (group: Cluster): Promise<Surveyed> => {
    const seen = begun.get(group.name) ?? surveyGroup({ ...at, cluster: group });
    begun.set(group.name, seen);
    return { group, seen: await seen };
  };
  const all = () => Promise.all([once(at.cluster), ...groupsKnown(at).slice(1).map(once)]);
  if (at.cluster.groups > 1) await countGroups(at);
  await all();
  // The answers may have shown that the configured number is wrong.
  return all();
}

/** As `inGroup`, but it finds a configured group even if no node of the first group answers. */
export async function reachGroup(at: Visit, id: string): Promise<Visit> {
  if (id === "0") return at;
  await countGroups(at);
  const cluster = groupsKnown(at).find(({ name }) => groupIdOf(name) === id);
  return cluster === undefined ? inGroup(at, id) : { ...at, cluster };
}

/** The groups of a cluster. Until a node has told their number, the configured number counts. It may be wrong, so it is not stored. */
const groupsKnown = ({ api, cluster }: Visit): readonly Cluster[] =>
  api.roster.groups(cluster) ?? groupsOf(cluster);

/** Learns the number of groups from the first node that tells it. It takes at most half of the time. */
export async function countGroups(at: Visit): Promise<void> {
  const { api, call, cluster } = at;
  if (api.roster.groups(cluster) !== null) return;
  const ask = (member: NodeAddress) => statusOf(call.nodes, member, leftMs(at) / 2);
  const answers = api.roster.present(cluster).members.map(ask);
  const learn = async (answer: (typeof answers)[number]): Promise<void> => {
    const status = await answer;
    if (typeof status === "string") await Promise.all(answers);
    else api.roster.learnGroups(cluster, status.identity.groups ?? 1);
  };
  await Promise.race(answers.map(learn));
}
