/**
 * Turns a cluster's status into a verdict with advice. `status`, `doctor` and the dashboard all use it, so
 * they never disagree. Checks run in order of severity, and each shard reports only its first finding.
 */
import type {
  ClusterConfiguration,
  ClusterMember,
  ClusterStatus,
  MemberReplacement,
  ShardSummary,
} from "../client/cluster-status.ts";
import { handlerIssueText } from "./handlers.ts";
import { overloadText, stuckText } from "./splits.ts";
import { count, formatList, nodeName, percent, visible } from "./text.ts";

/** At `warning`, the cluster is up but needs attention. At `down`, at least one shard can't append. */
export interface Health {
  readonly level: "well" | "warning" | "down";
  /** What is wrong, and what to do. */
  readonly text: string;
}

export const well = (text: string): Health => ({ level: "well", text });
export const warning = (text: string): Health => ({ level: "warning", text });
export const down = (text: string): Health => ({ level: "down", text });

/** A member is reported as lagging once it is this many entries behind. A small lag is normal under load. */
const LAG_MAX = 10_000;

/** Above this share of its storage, a node is nearly full. */
const STORAGE_SHARE_MAX = 0.8;

/** A node also counts as full if its share of used storage is this close to the fullest node's share. */
const FULL_SHARE_SPREAD = 0.03;

/** More elections in a minute than this get a warning. */
const ELECTIONS_MAX = 3;

/** How a text refers to its shard. A cluster's only shard is called "the cluster". */
export interface ShardWording {
  readonly noun: "cluster" | "shard";
  /** What a command needs to reach the shard: ` --shard 8`, or nothing. */
  readonly flag: string;
}

const onlyShard: ShardWording = { noun: "cluster", flag: "" };
const oneOfShards = (id: string): ShardWording => ({ noun: "shard", flag: ` --shard ${id}` });

/** Returns what is wrong with a shard, or null if nothing is. */
type Diagnose = (shard: ShardSummary, subject: ShardWording) => Health | null;

/**
 * The overall health of a cluster. `elections` is the number of elections in the last minute, if the caller
 * has been watching. It applies to the shard whose nodes the status lists.
 */
export function healthOf(status: ClusterStatus, elections = 0): Health {
  const { accountLimit, shard: shown = "0" } = status;
  if (accountLimit !== undefined)
    return down(`${accountLimit.detail} No node is lost, and the cluster will then recover automatically.`);
  const ofNodes = worstIn(status, (shard, subject) =>
    issueOf(shard, subject, shard.id === shown ? elections : 0),
  );
  const ofHandlers = handlerIssueText(status.handlers ?? []);
  const { level, text } = verdictOf(ofNodes ?? partlyGrown(status), ofHandlers) ?? well(wellText(status));
  const members = shardsIn(status).flatMap((shard) => shard.members);
  const error = members.find((member) => member.error !== undefined)?.error;
  return { level, text: error === undefined ? text : `${text} (${visible(error)})` };
}

/**
 * Combines both findings, so that a long-lived warning about nodes can't hide a failing handler. During an
 * outage the handlers are left out, because the outage explains their state.
 */
function verdictOf(ofNodes: Health | null, ofHandlers: string | null): Health | null {
  if (ofHandlers === null || ofNodes?.level === "down") return ofNodes;
  return warning(
    ofNodes === null ? `The cluster is up, but ${ofHandlers}` : `${ofNodes.text} Also, ${ofHandlers}`,
  );
}

/** The shards that a status reports on: all shards, or the only one that it shows. */
export function shardsIn(status: ClusterStatus): readonly ShardSummary[] {
  const { shard: id = "0", leader, term, commitIndex, asleep, storageFull, configuration, members } = status;
  const { storageLost, split, overload } = status;
  const only = {
    id,
    leader,
    term,
    commitIndex,
    asleep,
    storageFull,
    storageLost,
    split,
    overload,
    configuration,
    members,
  };
  return status.shards ?? [only];
}

/**
 * The most severe finding in any shard, or null. If the cluster has several shards, the text names the
 * affected ones.
 */
export function worstIn(status: ClusterStatus, diagnose: Diagnose): Health | null {
  // With a placeholder for the id, shards with the same issue get the same text.
  const subject = status.shard === undefined ? onlyShard : oneOfShards("ID");
  const found = shardsIn(status).flatMap((shard) => {
    const issue = diagnose(shard, subject);
    return issue === null ? [] : { shard, ...issue };
  });
  const worst = found.find(({ level }) => level === "down") ?? found[0];
  if (worst === undefined) return null;
  const { shard, level, text } = worst;
  if (subject === onlyShard) return { level, text };
  const alike = found.filter((one) => one.text === text).map((one) => one.shard.id);
  const others = found.filter((one) => one.text !== text).map((one) => one.shard.id);
  const own = alike.length === 1 ? diagnose(shard, oneOfShards(shard.id))?.text : text;
  const more = others.length === 0 ? "" : ` Also check ${formatList("shard", others)}.`;
  return { level, text: `${formatList("Shard", alike)}: ${own}${more}` };
}

function issueOf(shard: ShardSummary, subject: ShardWording, elections = 0): Health | null {
  return (
    unavailable(shard) ??
    exhausted(shard, subject) ??
    (shard.storageFull ? fullHealth(shard, subject) : null) ??
    (elections > ELECTIONS_MAX ? flapping(elections, subject) : null) ??
    (shard.leader === null ? leaderless(shard) : null) ??
    degraded(shard, subject)
  );
}

/** Describes the automatic replacement of a faulty member. The caller adds the time and the full stop. */
export function replacementText({ node, fault, by, state }: MemberReplacement): string {
  const step = { running: "began to take", done: "took", failed: "failed to take" }[state];
  return (
    `Node ${node} ${fault === "damaged" ? "was damaged" : "lost its storage"}, and node ` +
    `${by} ${step} its place`
  );
}

function leaderless({ members }: ShardSummary): Health {
  const waiting = members.filter(isUnstarted);
  const cause =
    waiting.length === 0
      ? "an election is in progress"
      : `${namedWith(waiting, "has", "have")} not started yet`;
  return down(`There is no leader now: ${cause}. Check again in a few seconds.`);
}

function exhausted({ members, leader }: ShardSummary, { noun }: ShardWording): Health | null {
  const full = members.filter(({ storageExhausted }) => storageExhausted);
  if (full.length === 0) return null;
  const cause =
    `Cloudflare has no more storage for ${named(full)}: ` +
    "the free plan allows 1 GB per node and 5 GB per account.";
  const step =
    leader === null
      ? "There is no leader now. If this persists, free up other storage in the account or upgrade your plan."
      : `The ${noun} refuses records and new logs, but serves other requests. ` +
        "Delete or trim logs, or upgrade your plan.";
  return down(`${cause} ${step}`);
}

function fullHealth({ members }: ShardSummary, { noun }: ShardWording): Health {
  const most = Math.max(...members.map((member) => storageShare(member) ?? 0));
  const full = members.filter((member) => (storageShare(member) ?? 0) >= most - FULL_SHARE_SPREAD);
  const text =
    `The storage of ${named(full)} is full, so the ${noun} refuses records and new logs, but serves other ` +
    "requests. Delete or trim logs.";
  return down(text);
}

function flapping(elections: number, { noun }: ShardWording): Health {
  const text =
    `The ${noun} had ${elections} elections in the last minute, and appends wait during each one. ` +
    "Its leaders may be crashing: check the Worker's log in the Cloudflare dashboard.";
  return warning(text);
}

/** Whether too few nodes answer to elect a leader and to append, in any shard of the status. */
export function lacksMajority(status: ClusterStatus): boolean {
  return shardsIn(status).some(
    ({ configuration, members }) => configuration === null || lostQuorum(configuration, members) !== null,
  );
}

/**
 * How many more of these voters may fail, after `added` new voters have joined. Voters that don't answer have
 * failed already.
 */
export function toleranceText(voters: readonly ClusterMember[], added = 0): string {
  const silent = voters.filter((member) => !isUp(member));
  const spare = Math.max(0, Math.floor((voters.length + added - 1) / 2) - silent.length);
  if (silent.length === 0) return `${count(spare, "node")} can safely fail`;
  return `${namedWith(silent, "is", "are")} down, so ${spare} more can safely fail`;
}

/**
 * Returns the unavailable voters of a set that has lost its majority, or null if none has. Joint consensus
 * needs a majority of both the old and the new voters, so both sets are checked.
 */
function lostQuorum(
  { voters, outgoing }: ClusterConfiguration,
  members: readonly ClusterMember[],
): { readonly silent: readonly ClusterMember[]; readonly all: number } | null {
  for (const ids of [voters, outgoing]) {
    const silent = members.filter((member) => ids.includes(member.id) && !isUp(member));
    if (ids.length > 0 && silent.length >= ids.length / 2) return { silent, all: ids.length };
  }
  return null;
}

function unavailable({ configuration, leader, members, storageLost }: ShardSummary): Health | null {
  if (storageLost)
    return down(
      "All nodes have lost their storage, so waiting does not help. " +
        "Salvage the other shards, or restore a backup: see `timberline backup --help`.",
    );
  if (configuration === null)
    return down(
      "No node answers. Check Cloudflare's status page, and the Worker's log in the Cloudflare dashboard.",
    );
  const lost = lostQuorum(configuration, members);
  if (lost !== null) {
    const answering = lost.all - lost.silent.length;
    const found = `Only ${answering} of ${lost.all} nodes ${answering === 1 ? "answers" : "answer"}`;
    const needed = Math.floor(lost.all / 2) + 1;
    const text =
      `${found}, and it takes ${needed} to append or to read. ` +
      `${recoveryAdvice(lost.silent, needed - answering)}`;
    return down(text);
  }
  if (leader !== null) return null;
  const full = nearlyFull(members);
  if (full.length === 0) return null;
  return down(`There is no leader, and the storage of ${named(full)} is nearly full.`);
}

/** What to do if `needed` of the silent members must come back. A faulty node never comes back. */
function recoveryAdvice(silent: readonly ClusterMember[], needed: number): string {
  const recoverable = silent.filter((member) => !isFaulty(member));
  const salvage = "see `--salvage` in `timberline backup --help`";
  if (recoverable.length >= needed)
    return (
      `Wait for ${named(recoverable)}; only if ${recoverable.length === 1 ? "it is" : "they are"} lost ` +
      `for good, ${salvage}.`
    );
  return (
    `The storage of ${named(silent.filter(isFaulty))} is lost or damaged, so waiting does not help: ` +
    `${salvage}.`
  );
}

function degraded(shard: ShardSummary, { noun, flag }: ShardWording): Health | null {
  const { configuration, members, split, overload } = shard;
  const waiting = members.filter(isUnstarted);
  const faulty = members.filter(isFaulty);
  const missing = members.filter((member) => !isUp(member));
  const behind = members.filter(({ lag = 0 }) => lag > LAG_MAX);
  const full = nearlyFull(members);
  const damaged = members.filter(({ corruptEntries = 0 }) => corruptEntries > 0);
  const text = [
    full.length > 0 &&
      `The cluster is up, but the storage of ${named(full)} is nearly full. ` +
        "Delete or trim logs now, before it stops.",
    faulty.length > 0 &&
      `The cluster is up, but the storage of ${named(faulty)} is lost or damaged. ` +
        `The ${noun} replaces such nodes automatically.`,
    missing.length > 0 &&
      `The cluster is up, but ${named(missing)} can't be reached. ` +
        `If this persists, run \`timberline members replace ${missing[0]?.id}${flag}\`.`,
    waiting.length > 0 &&
      `The cluster is up, but ${namedWith(waiting, "has", "have")} not started. ` +
        `If this persists, run \`timberline members replace ${waiting[0]?.id}${flag}\`.`,
    configuration?.state !== "stable" &&
      "The cluster is up, but its members are changing: new nodes start voting once they have caught up.",
    damaged.length > 0 &&
      `The cluster is up, but ${named(damaged)} received damaged entries, and dropped them. ` +
        "If that happens again, replace the leader.",
    members.some(({ archiveFailing }) => archiveFailing) &&
      "The cluster is up, but calls to the archive are failing, so old records may be unreadable. " +
        "The Worker's log says why.",
    behind.length > 0 &&
      `The cluster is up, but ${namedWith(behind, "is", "are")} far behind and still catching up.`,
    configuration?.voters.length === 2 &&
      "The cluster is up, but it can't survive a node failure. Add a third: " +
        `\`timberline members add REGION${flag}\`.`,
    split && stuckText(split),
    overload && overloadText(overload),
  ].find((finding) => typeof finding === "string");
  return text === undefined ? null : warning(text);
}

/** Whether a shard has only one voter. */
export const hasOneNode = ({ configuration }: ShardSummary): boolean => configuration?.voters.length === 1;

/** A single node is a valid setup. But if other shards have more, growing the cluster stopped halfway. */
function partlyGrown(status: ClusterStatus): Health | null {
  const grown = shardsIn(status).find((shard) => !hasOneNode(shard));
  if (grown === undefined) return null;
  const command = `timberline members set ${grown.members.map(({ region }) => region).join(",")}`;
  const text =
    "The cluster is up, but this shard has only one node, while other shards have more. " +
    `Run \`${command}\`.`;
  return worstIn(status, (shard) => (hasOneNode(shard) ? warning(text) : null));
}

const ONE_NODE_RISK =
  "Its logs are unavailable while its region is down, and you need a backup if its storage is lost or " +
  "damaged. To grow to three regions, use `timberline members set`.";

function wellText(status: ClusterStatus): string {
  const shards = shardsIn(status);
  const spare = count(
    Math.min(...shards.map(({ configuration }) => configuration?.faultTolerance ?? 0)),
    "node",
  );
  const sleeps = shards.every(({ asleep }) => asleep) ? " It sleeps until the next request." : "";
  if (shards.every(hasOneNode)) {
    const one = shards.length === 1 ? "There is only one node" : "Each shard has only one node";
    return `All is well. ${one}.${sleeps} ${ONE_NODE_RISK}`;
  }
  const leads = shards.length === 1 ? `node ${status.leader} leads` : "each shard has a leader";
  const where = shards.length === 1 ? "" : " in each";
  return `All is well: ${leads}, and ${spare} can safely fail${where}.${sleeps}`;
}

/** The columns in which the command line and the dashboard show a shard. */
export function shardFacts(shard: ShardSummary) {
  const { leader, asleep, members, split } = shard;
  const activity = split ? "splitting" : asleep ? "asleep" : "awake";
  const shares = members.flatMap((member) => storageShare(member) ?? []);
  const level = issueOf(shard, onlyShard)?.level ?? "well";
  const leading = members.find(({ id }) => id === leader);
  const silent = members.filter((member) => !isUp(member));
  return {
    level,
    leader: leading === undefined ? "none" : nodeName(leading),
    state: { well: activity, warning: "needs attention", down: "can't append" }[level],
    storage: shares.length === 0 ? "" : percent(Math.max(...shares)),
    silent: silent.map(nodeName).join(", "),
  };
}

function nearlyFull(members: readonly ClusterMember[]): readonly ClusterMember[] {
  return members.filter((member) => (storageShare(member) ?? 0) > STORAGE_SHARE_MAX);
}

/** The fraction of its storage limit that a member uses, where 1 means full. */
export function storageShare({ storageBytes, storageLimitBytes }: ClusterMember): number | null {
  if (storageBytes === undefined || storageLimitBytes === undefined) return null;
  return storageBytes / storageLimitBytes;
}

const isFaulty = ({ state }: ClusterMember): boolean => state === "absent" || state === "damaged";

const isUnstarted = ({ state }: ClusterMember): boolean => state === "prepared";

const isUp = ({ state }: ClusterMember): boolean => state === "started" || state === "prepared";

const named = (members: readonly ClusterMember[]): string => formatList("node", members.map(nodeName));

/** Names the members, followed by the text for `one` member or for `several`. */
const namedWith = (members: readonly ClusterMember[], one: string, several: string): string =>
  `${named(members)} ${members.length === 1 ? one : several}`;
