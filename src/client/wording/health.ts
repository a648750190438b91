import type {
  ClusterConfiguration,
  ClusterMember,
  ClusterStatus,
  MemberReplacement,
  ShardSummary,
} from "../cluster-status.ts";
import { handlerTroubleText } from "./handlers.ts";
import { overloadText, stuckText } from "./splits.ts";
import { count, formatList, nodeName, percent, visible } from "./text.ts";

/** `well`; `warning`: it serves, but something needs attention; `down`: it can't append. */
export interface Health {
  readonly level: "well" | "warning" | "down";
  /** What is wrong, and what to do. */
  readonly text: string;
}

export const well = (text: string): Health => ({ level: "well", text });
export const warning = (text: string): Health => ({ level: "warning", text });
export const down = (text: string): Health => ({ level: "down", text });

/** A member that lacks more entries than this is behind, and not just a moment late. */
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

/** Finds what is wrong with a shard; null: nothing. */
type Diagnose = (shard: ShardSummary, subject: ShardWording) => Health | null;

/**
 * The one verdict on a cluster, for `status`, `doctor` and the dashboard. `elections`: how many the last
 * minute had, if that is known. They count for the shard whose nodes the status shows.
 */
export function healthOf(status: ClusterStatus, elections = 0): Health {
  const { accountLimit, shard: shown = "0" } = status;
  if (accountLimit !== undefined)
    return down(`${accountLimit.detail} No node is lost, and the cluster goes on by itself then.`);
  const ofNodes = worstIn(status, (shard, subject) =>
    troubleOf(shard, subject, shard.id === shown ? elections : 0),
  );
  const ofHandlers = handlerTroubleText(status.handlers ?? []);
  const { level, text } = verdictOf(ofNodes ?? partlyGrown(status), ofHandlers) ?? well(wellText(status));
  const members = shardsIn(status).flatMap((shard) => shard.members);
  const error = members.find((member) => member.error !== undefined)?.error;
  return { level, text: error === undefined ? text : `${text} (${visible(error)})` };
}

/** A lasting warning about nodes must not hide one about handlers. An outage explains it, though. */
function verdictOf(ofNodes: Health | null, ofHandlers: string | null): Health | null {
  if (ofHandlers === null || ofNodes?.level === "down") return ofNodes;
  return warning(ofNodes === null ? `It serves, but ${ofHandlers}` : `${ofNodes.text} Also, ${ofHandlers}`);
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
 * The worst trouble in any shard; null: there is none. If the cluster has several shards, the text names
 * those with trouble.
 */
export function worstIn(status: ClusterStatus, diagnose: Diagnose): Health | null {
  // With a placeholder for the id, shards with the same trouble get the same text.
  const subject = status.shard === undefined ? onlyShard : oneOfShards("ID");
  const found = shardsIn(status).flatMap((shard) => {
    const trouble = diagnose(shard, subject);
    return trouble === null ? [] : { shard, ...trouble };
  });
  const worst = found.find(({ level }) => level === "down") ?? found[0];
  if (worst === undefined) return null;
  const { shard, level, text } = worst;
  if (subject === onlyShard) return { level, text };
  const alike = found.filter((one) => one.text === text).map((one) => one.shard.id);
  const others = found.filter((one) => one.text !== text).map((one) => one.shard.id);
  const own = alike.length === 1 ? diagnose(shard, oneOfShards(shard.id))?.text : text;
  const more = others.length === 0 ? "" : ` There is other trouble in ${formatList("shard", others)}.`;
  return { level, text: `${formatList("Shard", alike)}: ${own}${more}` };
}

function troubleOf(shard: ShardSummary, subject: ShardWording, elections = 0): Health | null {
  return (
    unavailable(shard) ??
    exhausted(shard, subject) ??
    (shard.storageFull ? fullHealth(shard, subject) : null) ??
    (elections > ELECTIONS_MAX ? flapping(elections, subject) : null) ??
    (shard.leader === null ? leaderless(shard) : null) ??
    degraded(shard, subject)
  );
}

/** What the cluster has done by itself about a faulty member. It lacks the time and the full stop. */
export function replacementText({ node, fault, by, state }: MemberReplacement): string {
  const step = { running: "began to take", done: "took", failed: "failed to take" }[state];
  return `Node ${node} ${fault === "damaged" ? "was damaged" : "lost its storage"}, and node ${by} ${step} its place`;
}

function leaderless({ members }: ShardSummary): Health {
  const waiting = members.filter(isUnstarted);
  const cause =
    waiting.length === 0 ? "the nodes elect one" : `${namedWith(waiting, "has", "have")} not started yet`;
  return down(`There is no leader now: ${cause}. Look again in a few seconds.`);
}

function exhausted({ members, leader }: ShardSummary, { noun }: ShardWording): Health | null {
  const full = members.filter(({ storageExhausted }) => storageExhausted);
  if (full.length === 0) return null;
  const cause = `Cloudflare has no more storage for ${named(full)}: the free plan ends at 1 GB for a node and 5 GB for the account.`;
  const step =
    leader === null
      ? "There is no leader now. If that lasts, free other storage of the account, or change the plan."
      : `The ${noun} refuses records and new logs, and serves all else. Delete or trim logs, or change the plan.`;
  return down(`${cause} ${step}`);
}

function fullHealth({ members }: ShardSummary, { noun }: ShardWording): Health {
  const most = Math.max(...members.map((member) => storageShare(member) ?? 0));
  const full = members.filter((member) => (storageShare(member) ?? 0) >= most - FULL_SHARE_SPREAD);
  const text = `The storage of ${named(full)} is full, so the ${noun} refuses records and new logs, and serves all else. Delete or trim logs.`;
  return down(text);
}

function flapping(elections: number, { noun }: ShardWording): Health {
  const text = `The ${noun} had ${elections} elections in the last minute, and appends wait during each. Maybe its leaders crash: look for errors in the Worker's log, in Cloudflare's dashboard.`;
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
  if (silent.length === 0) return `${spare} may fail`;
  return `${namedWith(silent, "is", "are")} down, so ${spare} more may fail`;
}

/** The silent voters of the old or the new set, if that set lacks a majority; null: both have one. */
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
      "All nodes have lost their storage, so waiting does not help. Salvage the other shards, or restore a backup: see `timberline backup --help`.",
    );
  if (configuration === null)
    return down(
      "No node answers. Look at Cloudflare's status page, and for errors in the Worker's log, in its dashboard.",
    );
  const lost = lostQuorum(configuration, members);
  if (lost !== null) {
    const answering = lost.all - lost.silent.length;
    const found = `Only ${answering} of ${lost.all} nodes ${answering === 1 ? "answers" : "answer"}`;
    const needed = Math.floor(lost.all / 2) + 1;
    const text = `${found}, and it takes ${needed} to append or to read. ${recoveryAdvice(lost.silent, needed - answering)}`;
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
    return `Wait for ${named(recoverable)}; only if ${recoverable.length === 1 ? "it is" : "they are"} lost for good, ${salvage}.`;
  return `The storage of ${named(silent.filter(isFaulty))} is lost or damaged, so waiting does not help: ${salvage}.`;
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
      `It serves, but the storage of ${named(full)} is nearly full. Delete or trim logs now, before it stops.`,
    faulty.length > 0 &&
      `It serves, but the storage of ${named(faulty)} is lost or damaged. The ${noun} replaces such a node by itself.`,
    missing.length > 0 &&
      `It serves, but ${named(missing)} can't be reached. If that lasts: \`timberline members replace ${missing[0]?.id}${flag}\`.`,
    waiting.length > 0 &&
      `It serves, but ${namedWith(waiting, "has", "have")} not started. If that lasts: \`timberline members replace ${waiting[0]?.id}${flag}\`.`,
    configuration?.state !== "stable" &&
      "It serves, but its members are changing: the new ones receive the log, and count once they have all of it.",
    damaged.length > 0 &&
      `It serves, but ${named(damaged)} received damaged entries, and dropped them. If that happens again, replace the leader.`,
    members.some(({ archiveFailing }) => archiveFailing) &&
      "It serves, but calls to the archive fail, so old records may be unreadable. The Worker's log says why.",
    behind.length > 0 &&
      `It serves, but ${namedWith(behind, "is far behind, and receives what it lacks", "are far behind, and receive what they lack")}.`,
    configuration?.voters.length === 2 &&
      `It serves, but no node may fail. Add a third: \`timberline members add REGION${flag}\`.`,
    split && stuckText(split),
    overload && overloadText(overload),
  ].find((finding) => typeof finding === "string");
  return text === undefined ? null : warning(text);
}

/** Whether a shard has only one voter. */
export const hasOneNode = ({ configuration }: ShardSummary): boolean => configuration?.voters.length === 1;

/** One node is a choice. But if other shards have more, the cluster's growth has stopped halfway. */
function partlyGrown(status: ClusterStatus): Health | null {
  const grown = shardsIn(status).find((shard) => !hasOneNode(shard));
  if (grown === undefined) return null;
  const command = `timberline members set ${grown.members.map(({ region }) => region).join(",")}`;
  const text = `It serves, but has only one node, while other shards have more. Run \`${command}\`.`;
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
  return `All is well: ${leads}, and ${spare} may fail${shards.length === 1 ? "" : " in each"}.${sleeps}`;
}

/** The columns in which the command line and the dashboard show a shard. */
export function shardFacts(shard: ShardSummary) {
  const { leader, asleep, members, split } = shard;
  const activity = split ? "splitting" : asleep ? "asleep" : "awake";
  const shares = members.flatMap((member) => storageShare(member) ?? []);
  const level = troubleOf(shard, onlyShard)?.level ?? "well";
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

/** How much of the room for its database a member uses: 1 is full. */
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
