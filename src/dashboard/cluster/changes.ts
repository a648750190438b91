import type { ClusterMember, ClusterStatus } from "../../client/cluster-status.ts";
import type { Polled } from "../hooks.ts";

const MINUTE_MS = 60_000;

/**
 * When there were elections in the last minute, ms since the epoch. Some may be missed, because each poll
 * adds at most one.
 */
export function withElections(
  times: readonly number[],
  before: Polled<{ readonly term: number }>,
  now: Polled<{ readonly term: number }>,
): readonly number[] {
  const recent = times.filter((at) => at > now.at - MINUTE_MS);
  return now.value.term > before.value.term ? [...recent, now.at] : recent;
}

/** What has happened to a cluster between two polls, in sentences. */
export function changesBetween(before: ClusterStatus, after: ClusterStatus): readonly string[] {
  const known = new Map(before.members.map((member) => [member.id, member]));
  const present = new Set(after.members.map(({ id }) => id));
  return [
    ...after.members.flatMap((member) => changesOf(known.get(member.id), member)),
    ...before.members.filter(({ id }) => !present.has(id)).map((member) => `${named(member)} was removed.`),
    ...leadershipChange(before, after),
    // If the leader does not answer, it is not known whether the cluster sleeps.
    ...(before.asleep === after.asleep || before.leader === null || after.leader === null
      ? []
      : [`${subjectOf(after)} ${after.asleep ? "fell asleep" : "woke up"}.`]),
  ];
}

function changesOf(before: ClusterMember | undefined, after: ClusterMember): readonly string[] {
  const name = named(after);
  if (before === undefined) return [`${name} was added, and receives the log.`];
  const isLost = after.state === "unreachable";
  const isEmpty = after.state === "absent";
  const isCampaign = (role: ClusterMember["role"]): boolean =>
    role === "candidate" || role === "pre-candidate";
  return [
    isLost && before.state !== "unreachable" && `${name} does not answer.`,
    isEmpty && before.state !== "absent" && `${name} has lost its storage.`,
    after.state === "damaged" && before.state !== "damaged" && `${name} is damaged, and takes no part.`,
    !isLost && !isEmpty && before.state === "unreachable" && `${name} answers again.`,
    isCampaign(after.role) && !isCampaign(before.role) && `${name} asks the others for their votes.`,
    after.suffrage === "voter" &&
      before.suffrage === "learner" &&
      `${name} has the whole log, and counts now.`,
  ].filter((change) => typeof change === "string");
}

function leadershipChange(before: ClusterStatus, after: ClusterStatus): readonly string[] {
  if (after.leader === null) return before.leader === null ? [] : [`${subjectOf(after)} has no leader.`];
  if (after.leader === before.leader && after.term === before.term) return [];
  const isAgain = after.leader === before.leader;
  return [`Node ${after.leader} ${isAgain ? "leads again" : "leads now"}, in term ${after.term}.`];
}

const subjectOf = ({ shard }: ClusterStatus): string => (shard === undefined ? "The cluster" : "The shard");

const named = ({ id, region }: ClusterMember): string => `Node ${id} (${region})`;
