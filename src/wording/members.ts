/** What the members of a status are good for, and how to name them. */
import type { ClusterMember, ClusterStatus, ShardSummary } from "../client/cluster-status.ts";
import { formatCount, formatList, formatPercent, nodeName } from "./text.ts";

/** A status before it is judged. */
export type ClusterFacts = Omit<ClusterStatus, "verdicts">;

/** A member is reported as lagging once it is this many entries behind. A small lag is normal under load. */
const LAG_MAX = 10_000;

/** The platform may restart a node at any time, even with an error. So only a series counts. */
const CRASHES_MIN = 3;
const ERRORS_MIN = 2;

/** The shards that a status reports on: all shards, or the only one that it shows. */
export function reportedShards(status: ClusterFacts): readonly ShardSummary[] {
  const { shard: id = "0", leader, term, commitIndex, asleep, storageFull, configuration, members } = status;
  const { storageLost, split, overload, writes, erasure, rollback } = status;
  const rare = { storageLost, split, overload, writes, erasure, rollback };
  return (
    status.shards ?? [{ id, leader, term, commitIndex, asleep, storageFull, ...rare, configuration, members }]
  );
}

/** Whether a shard has only one voter. */
export const hasOneNode = ({ configuration }: ShardSummary): boolean => configuration?.voters.length === 1;

export const isUp = ({ state }: ClusterMember): boolean => state === "started" || state === "prepared";

export const isFaulty = ({ state }: ClusterMember): boolean => state === "absent" || state === "damaged";

export const isUnstarted = ({ state }: ClusterMember): boolean => state === "prepared";

export const keepsThrowing = ({ crashes }: ClusterMember): boolean => (crashes?.errors ?? 0) >= ERRORS_MIN;

export const keepsCrashing = (member: ClusterMember): boolean =>
  keepsThrowing(member) || (member.crashes?.count ?? 0) >= CRASHES_MIN;

export const isBehind = ({ catchUp, lag = 0 }: ClusterMember): boolean =>
  catchUp !== undefined || lag > LAG_MAX;

export interface MemberProblem {
  readonly level: "warning" | "down";
  /** A few words that follow the member's name. */
  readonly text: string;
}

/** The worst reason why a shard can't rely on a member now, or null if it can. */
export function worstProblemOf(member: ClusterMember): MemberProblem | null {
  const { state, cutOff, sickness, catchUp, storageExhausted } = member;
  if (state === "unreachable") return { level: "down", text: "does not answer" };
  if (state === "absent") return { level: "down", text: "has no storage" };
  if (state === "damaged") return { level: "down", text: "is damaged" };
  if (state === "prepared") return { level: "warning", text: "is waiting for its peers" };
  if (storageExhausted) return { level: "down", text: "is out of storage" };
  if (keepsCrashing(member)) return { level: "down", text: "keeps crashing" };
  if (member.diverged) return { level: "down", text: "has diverged" };
  if (cutOff) return { level: "down", text: "is cut off" };
  if (sickness !== undefined) return { level: "warning", text: "is sick" };
  if (!isBehind(member)) return null;
  const share = catchUp && catchUp.doneBytes / Math.max(1, catchUp.doneBytes + catchUp.leftBytes);
  return {
    level: "warning",
    text: `is catching up${share === undefined ? "" : ` (${formatPercent(share)})`}`,
  };
}

/** The sets of which a shard needs a majority. During joint consensus, there are two. */
export function voterSets({ configuration, members }: ShardSummary): readonly (readonly ClusterMember[])[] {
  const sets = [configuration?.voters ?? [], configuration?.outgoing ?? []].filter((ids) => ids.length > 0);
  return sets.map((ids) => members.filter(({ id }) => ids.includes(id)));
}

/** A set of voters that has no majority without those that are `isOut`, if there is one. */
export function lostQuorum(shard: ShardSummary, isOut: (member: ClusterMember) => boolean) {
  return voterSets(shard).find((voters) => voters.filter(isOut).length >= voters.length / 2);
}

/** Whether too few nodes answer to elect a leader and to append, in any shard of the status. */
export function lacksMajority(status: ClusterFacts): boolean {
  return reportedShards(status).some(
    (shard) => shard.configuration === null || lostQuorum(shard, (member) => !isUp(member)) !== undefined,
  );
}

/**
 * Suppose that one of three voters is receiving a snapshot. It answers, but can't store a new entry. So the
 * shard would stop if either of the others failed.
 */
const spareAmong = (voters: readonly ClusterMember[], added = 0): number =>
  Math.max(0, Math.floor((voters.length + added - 1) / 2) - voters.filter(worstProblemOf).length);

/** How many more voters of a shard can fail now, whichever they are. Only a leader knows who keeps up. */
export function spareNodes(shard: ShardSummary): number {
  return shard.leader === null ? 0 : Math.min(...voterSets(shard).map((voters) => spareAmong(voters)));
}

/** How many more of these voters may fail, after `added` new voters have joined. */
export function toleranceText(voters: readonly ClusterMember[], added = 0): string {
  const ailing = voters.filter(worstProblemOf);
  const spare = spareAmong(voters, added);
  if (ailing.length === 0) return `${formatCount(spare, "node")} can safely fail`;
  const state = ailing.some(isUp) ? "not healthy" : "down";
  return `${nodeSentence(ailing, "is", "are")} ${state}, so ${spare} more can safely fail`;
}

/** The fraction of its storage limit that a member uses, where 1 means full. */
export function storageUsedFraction({ storageBytes, storageLimitBytes }: ClusterMember): number | null {
  if (storageBytes === undefined || storageLimitBytes === undefined) return null;
  return storageBytes / storageLimitBytes;
}

export const memberIds = (members: readonly ClusterMember[]): readonly number[] =>
  members.map(({ id }) => id);

export const nodeList = (members: readonly ClusterMember[]): string =>
  formatList("node", members.map(nodeName));

/** Names the members, followed by the text for `one` member or for `several`. */
export const nodeSentence = (members: readonly ClusterMember[], one: string, several: string): string =>
  `${nodeList(members)} ${members.length === 1 ? one : several}`;

/** How a text refers to its shard. A cluster's only shard is called "the cluster". */
export interface ShardWording {
  readonly noun: "cluster" | "shard";
  /** What a command needs to reach the shard: ` --shard 8`, or nothing. */
  readonly flag: string;
}

export const shardWordingOf = ({ shard }: ClusterFacts, id: string): ShardWording =>
  shard === undefined ? { noun: "cluster", flag: "" } : { noun: "shard", flag: ` --shard ${id}` };
