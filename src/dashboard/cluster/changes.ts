/** Derives the events in the cluster view by comparing successive statuses. */
import type { ClusterMember, ClusterStatus } from "../../client/cluster-status.ts";

/** What has happened to a cluster between two polls, in sentences. */
export function changesBetween(before: ClusterStatus, after: ClusterStatus): readonly string[] {
  const known = new Map(before.members.map((member) => [member.id, member]));
  const present = new Set(after.members.map(({ id }) => id));
  return [
    ...after.members.flatMap((member) => changesOf(known.get(member.id), member)),
    ...before.members.filter(({ id }) => !present.has(id)).map((member) => `${named(member)} was removed.`),
    ...leadershipChange(before, after),
    ...sleepChange(before, after),
  ];
}

function changesOf(before: ClusterMember | undefined, after: ClusterMember): readonly string[] {
  const name = named(after);
  if (before === undefined) return [`${name} was added and is catching up.`];
  const isLost = after.state === "unreachable";
  const isEmpty = after.state === "absent";
  const isCampaign = (role: ClusterMember["role"]): boolean =>
    role === "candidate" || role === "pre-candidate";
  return [
    isLost && before.state !== "unreachable" && `${name} does not answer.`,
    isEmpty && before.state !== "absent" && `${name} has lost its storage.`,
    after.state === "damaged" &&
      before.state !== "damaged" &&
      `${name} is damaged and no longer participates.`,
    !isLost && !isEmpty && before.state === "unreachable" && `${name} is reachable again.`,
    isCampaign(after.role) && !isCampaign(before.role) && `${name} is requesting votes.`,
    after.suffrage === "voter" &&
      before.suffrage === "learner" &&
      `${name} has caught up and is now a voter.`,
  ].filter((change) => typeof change === "string");
}

function leadershipChange(before: ClusterStatus, after: ClusterStatus): readonly string[] {
  if (after.leader === null) return before.leader === null ? [] : [`${subjectOf(after)} has no leader.`];
  if (after.leader === before.leader && after.term === before.term) return [];
  const isAgain = after.leader === before.leader;
  return [`Node ${after.leader} ${isAgain ? "leads again" : "leads now"}, in term ${after.term}.`];
}

function sleepChange(before: ClusterStatus, after: ClusterStatus): readonly string[] {
  // Only a leader can say whether the cluster is asleep.
  const isKnown = before.leader !== null && after.leader !== null;
  if (!isKnown || before.asleep === after.asleep) return [];
  return [`${subjectOf(after)} ${after.asleep ? "fell asleep" : "woke up"}.`];
}

const subjectOf = ({ shard }: ClusterStatus): string => (shard === undefined ? "The cluster" : "The shard");

const named = ({ id, region }: ClusterMember): string => `Node ${id} (${region})`;
