import type {
  ClusterConfiguration,
  ClusterMember,
  ClusterStatus,
  MemberReplacement,
  ShardSummary,
} from "../cluster-status.ts";
import { overloadText, stuckText } from "./splits.ts";
import { unhealthyText } from "./subscriptions.ts";
import { count, visible } from "./text.ts";

/** `well`; `warning`: it serves, but something needs attention; `down`: it can't append. */
export interface Health {
  readonly level: "well" | "warning" | "down";
  /** What is wrong, and what to do. */
  readonly text: string;
}

/** A member that lacks more entries than this is behind, and not just a moment late. */
const lagMax = 10_000;

/** Above this share of its storage, a node is nearly full. */
const storageShareMax = 0.8;

/** A node also counts as full if its share of used storage is this close to the fullest node's share. */
const fullShareSpread = 0.03;

/** More elections in a minute than this get a warning. */
const electionsMax = 3;

/** The nodes of one shard. A status has them too. */
type Shard = Omit<ShardSummary, "id">;

/**
 * The one verdict on a cluster, for `status`, `doctor` and the dashboard. `elections`: how many the last minute had, if that is
 * known. They count for the shard whose nodes the status shows.
 */
export function healthOf(status: ClusterStatus, elections = 0): Health {
  const { accountLimit, unhealthySubscriptions, shard: shown = "0" } = status;
  if (accountLimit !== undefined)
    return {
      level: "down",
      text: `${accountLimit.detail} No node is lost, and the cluster goes on by itself then.`,
    };
  const ofNodes = worstIn(status, (shard) => troubleOf(shard, shard.id === shown ? elections : 0));
  const ofSubscriptions = unhealthyText(unhealthySubscriptions ?? []);
  const { level, text }: Health =
    ofSubscriptions === null || ofNodes?.level === "down"
      ? (ofNodes ?? { level: "well", text: wellText(status) })
      : { level: "warning", text: `${ofNodes?.text ?? "It serves."} ${ofSubscriptions}` };
  const members = shardsIn(status).flatMap((shard) => shard.members);
  const error = members.find((member) => member.error !== undefined)?.error;
  return { level, text: error === undefined ? text : `${text} (${visible(error)})` };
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
 * The worst trouble that `find` sees in any shard; null: it sees none. If the cluster has several shards, the text names those
 * with trouble, and its commands get `--shard`.
 */
export function worstIn(status: ClusterStatus, find: (shard: ShardSummary) => Health | null): Health | null {
  const found = shardsIn(status).flatMap((shard) => {
    const trouble = find(shard);
    return trouble === null ? [] : { id: shard.id, ...trouble };
  });
  const worst = found.find(({ level }) => level === "down") ?? found[0];
  if (worst === undefined) return null;
  const { level, text } = worst;
  if (status.shard === undefined) return { level, text };
  const alike = found.filter((other) => other.text === text);
  const others = found.filter((other) => other.text !== text);
  const own = text
    .replaceAll("he cluster", "he shard")
    .replaceAll(
      /`timberline (members|transfer)(?![^`]*--shard)[^`]*/g,
      `$& --shard ${alike.length === 1 ? worst.id : "ID"}`,
    );
  const more = others.length === 0 ? "" : ` There is other trouble in shard${idsOf(others)}.`;
  return { level, text: `Shard${idsOf(alike)}: ${own}${more}` };
}

/** What follows the word "shard": ` 8`, or `s 4 and 8`. */
const idsOf = (shards: readonly { readonly id: string }[]): string =>
  `${shards.length === 1 ? "" : "s"} ${new Intl.ListFormat("en").format(shards.map(({ id }) => id))}`;

/** What is wrong with the nodes of one shard; null: nothing. */
export function troubleOf(shard: Shard, elections = 0): Health | null {
  return (
    stopped(shard) ??
    exhausted(shard) ??
    (shard.storageFull ? fullHealth(shard) : null) ??
    (elections > electionsMax ? unsteady(elections) : null) ??
    (shard.leader === null ? leaderless(shard) : null) ??
    weakened(shard)
  );
}

/** What the cluster has done by itself about a faulty member. It lacks the time and the full stop. */
export function replacementText({ node, fault, by, state }: MemberReplacement): string {
  const step = { running: "began to take", done: "took", failed: "failed to take" }[state];
  return `Node ${node} ${fault === "damaged" ? "was damaged" : "lost its storage"}, and node ${by} ${step} its place`;
}

function leaderless({ members }: Shard): Health {
  const waiting = members.filter(isUnstarted);
  const cause =
    waiting.length === 0 ? "the nodes elect one" : `${told(waiting, "has", "have")} not started yet`;
  return { level: "down", text: `There is no leader now: ${cause}. Look again in a few seconds.` };
}

function exhausted({ members, leader }: Shard): Health | null {
  const full = members.filter(({ storageExhausted }) => storageExhausted);
  if (full.length === 0) return null;
  const cause = `Cloudflare has no more storage for ${named(full)}: the free plan ends at 1 GB for a node and 5 GB for the account.`;
  const step =
    leader === null
      ? "There is no leader now. If that lasts, free other storage of the account, or change the plan."
      : "The cluster refuses records and new logs, and serves all else. Delete or trim logs, or change the plan.";
  return { level: "down", text: `${cause} ${step}` };
}

function fullHealth({ members }: Shard): Health {
  const most = Math.max(...members.map((member) => storageShare(member) ?? 0));
  const full = members.filter((member) => (storageShare(member) ?? 0) >= most - fullShareSpread);
  const text = `The storage of ${named(full)} is full, so the cluster refuses records and new logs, and serves all else. Delete or trim logs.`;
  return { level: "down", text };
}

function unsteady(elections: number): Health {
  const text = `The cluster had ${elections} elections in the last minute, and appends wait during each. Maybe its leaders crash: look for errors in the Worker's log, in Cloudflare's dashboard.`;
  return { level: "warning", text };
}

/** Whether too few nodes answer to elect a leader and to append, in any shard of the status. */
export function lacksMajority(status: ClusterStatus): boolean {
  return shardsIn(status).some(
    ({ configuration, members }) => configuration === null || silentMajority(configuration, members) !== null,
  );
}

/** How many more of these voters may fail, after `added` new voters have joined. Voters that don't answer have failed already. */
export function toleranceText(voters: readonly ClusterMember[], added = 0): string {
  const silent = voters.filter((member) => !isThere(member));
  const spare = Math.max(0, Math.floor((voters.length + added - 1) / 2) - silent.length);
  if (silent.length === 0) return `${spare} may fail`;
  return `${told(silent, "is", "are")} down, so ${spare} more may fail`;
}

/** The silent voters of the old or the new set, if that set lacks a majority; null: both have one. */
function silentMajority(
  { voters, outgoing }: ClusterConfiguration,
  members: readonly ClusterMember[],
): { readonly silent: readonly ClusterMember[]; readonly all: number } | null {
  for (const ids of [voters, outgoing]) {
    const silent = members.filter((member) => ids.includes(member.id) && !isThere(member));
    if (ids.length > 0 && silent.length >= ids.length / 2) return { silent, all: ids.length };
  }
  return null;
}

function stopped({ configuration, leader, members, storageLost }: Shard): Health | null {
  if (storageLost)
    return {
      level: "down",
      text: "All nodes have lost their storage, so waiting does not help. Salvage the other shards, or restore a backup: see `timberline backup --help`.",
    };
  if (configuration === null)
    return {
      level: "down",
      text: "No node answers. Look at Cloudflare's status page, and for errors in the Worker's log, in its dashboard.",
    };
  const lost = silentMajority(configuration, members);
  if (lost !== null) {
    const answering = lost.all - lost.silent.length;
    const found = `Only ${answering} of ${lost.all} nodes ${answering === 1 ? "answers" : "answer"}`;
    const needed = Math.floor(lost.all / 2) + 1;
    const text = `${found}, and it takes ${needed} to append or to read. ${wayBack(lost.silent, needed - answering)}`;
    return { level: "down", text };
  }
  if (leader !== null) return null;
  const full = nearlyFull(members);
  if (full.length === 0) return null;
  return { level: "down", text: `There is no leader, and the storage of ${named(full)} is nearly full.` };
}

/** What to do if `needed` of the silent members must come back. A faulty node never comes back. */
function wayBack(silent: readonly ClusterMember[], needed: number): string {
  const hopeful = silent.filter((member) => !isFaulty(member));
  const salvage = "see `--salvage` in `timberline backup --help`";
  if (hopeful.length >= needed)
    return `Wait for ${named(hopeful)}; only if ${hopeful.length === 1 ? "it is" : "they are"} lost for good, ${salvage}.`;
  return `The storage of ${named(silent.filter(isFaulty))} is lost or damaged, so waiting does not help: ${salvage}.`;
}

function weakened({ configuration, members, split, overload }: Shard): Health | null {
  const waiting = members.filter(isUnstarted);
  const faulty = members.filter(isFaulty);
  const missing = members.filter((member) => !isThere(member));
  const behind = members.filter(({ lag = 0 }) => lag > lagMax);
  const full = nearlyFull(members);
  const damaged = members.filter(({ corruptEntries = 0 }) => corruptEntries > 0);
  const text = [
    full.length > 0 &&
      `It serves, but the storage of ${named(full)} is nearly full. Delete or trim logs now, before it stops.`,
    faulty.length > 0 &&
      `It serves, but the storage of ${named(faulty)} is lost or damaged. The cluster replaces such a node by itself.`,
    missing.length > 0 &&
      `It serves, but ${named(missing)} can't be reached. If that lasts: \`timberline members replace ${missing[0]?.id}\`.`,
    waiting.length > 0 &&
      `It serves, but ${told(waiting, "has", "have")} not started. If that lasts: \`timberline members replace ${waiting[0]?.id}\`.`,
    configuration?.state !== "stable" &&
      "It serves. Its members are changing: the new ones receive the log, and count once they have all of it.",
    damaged.length > 0 &&
      `It serves, but ${named(damaged)} received damaged entries, and dropped them. If that happens again, replace the leader.`,
    members.some(({ archiveFailing }) => archiveFailing) &&
      "It serves, but calls to the archive fail, so old records may be unreadable. The Worker's log says why.",
    behind.length > 0 &&
      `It serves, but ${told(behind, "is far behind, and receives what it lacks", "are far behind, and receive what they lack")}.`,
    configuration?.faultTolerance === 0 &&
      "It serves, but no node may fail. Add some: `timberline members add REGION`.",
    split && stuckText(split),
    overload && overloadText(overload),
  ].find((finding) => typeof finding === "string");
  return text === undefined ? null : { level: "warning", text };
}

function wellText(status: ClusterStatus): string {
  const shards = shardsIn(status);
  const spare = count(
    Math.min(...shards.map(({ configuration }) => configuration?.faultTolerance ?? 0)),
    "node",
  );
  const sleeps = shards.every(({ asleep }) => asleep) ? " It sleeps until the next request." : "";
  const leads = shards.length === 1 ? `node ${status.leader} leads` : "each shard has a leader";
  const unknown = status.unhealthySubscriptions === null ? " The subscriptions could not be checked." : "";
  return `All is well: ${leads}, and ${spare} may fail${shards.length === 1 ? "" : " in each"}.${sleeps}${unknown}`;
}

/** The columns in which the command line and the dashboard show a shard. */
export function shardFacts(shard: ShardSummary) {
  const { leader, asleep, members, split } = shard;
  const well = split ? "splitting" : asleep ? "asleep" : "awake";
  const shares = members.flatMap((member) => storageShare(member) ?? []);
  const level = troubleOf(shard)?.level ?? "well";
  const leading = members.find(({ id }) => id === leader);
  const listed = (some: readonly ClusterMember[]): string =>
    some.map(({ id, region }) => `${id} (${region})`).join(", ");
  return {
    level,
    leader: leading === undefined ? "none" : listed([leading]),
    state: { well, warning: "needs attention", down: "can't append" }[level],
    storage: shares.length === 0 ? "" : `${Math.round(Math.max(...shares) * 100)} %`,
    silent: listed(members.filter((member) => !isThere(member))),
  };
}

function nearlyFull(members: readonly ClusterMember[]): readonly ClusterMember[] {
  return members.filter((member) => (storageShare(member) ?? 0) > storageShareMax);
}

/** How much of the room for its database a member uses: 1 is full. */
export function storageShare({ storageBytes, storageLimitBytes }: ClusterMember): number | null {
  if (storageBytes === undefined || storageLimitBytes === undefined) return null;
  return storageBytes / storageLimitBytes;
}

const isFaulty = ({ state }: ClusterMember): boolean => state === "absent" || state === "damaged";

const isUnstarted = ({ state }: ClusterMember): boolean => state === "prepared";

const isThere = ({ state }: ClusterMember): boolean => state === "started" || state === "prepared";

function named(members: readonly ClusterMember[]): string {
  const names = members.map(({ id, region }) => `${id} (${region})`);
  return `${names.length === 1 ? "node" : "nodes"} ${new Intl.ListFormat("en").format(names)}`;
}

/** Names the members, followed by the text for `one` member or for `several`. */
const told = (members: readonly ClusterMember[], one: string, several: string): string =>
  `${named(members)} ${members.length === 1 ? one : several}`;
