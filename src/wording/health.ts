/** Shows the verdicts of a cluster's status, for `status`, `doctor` and the dashboard. */
import type { ClusterStatus, MemberReplacement, ShardSummary } from "../client/cluster-status.ts";
import type { ClusterVerdict } from "../client/verdict.ts";
import {
  hasOneNode,
  isUp,
  lacksMajority,
  reportedShards,
  type ShardWording,
  shardWordingOf,
  spareNodes,
  storageUsedFraction,
} from "./members.ts";
import { formatCount, formatList, formatPercent, nodeName } from "./text.ts";

/** At `warning`, the cluster is up but needs attention. At `down`, at least one shard can't append. */
export interface Health {
  readonly level: "well" | "warning" | "down";
  /** What is wrong, and what to do. */
  readonly text: string;
}

export const wellHealth = (text: string): Health => ({ level: "well", text });
export const warningHealth = (text: string): Health => ({ level: "warning", text });
export const downHealth = (text: string): Health => ({ level: "down", text });

/** The overall health of a cluster. Its text has a line for each thing that is wrong. */
export function healthOf(status: ClusterStatus): Health {
  const [worst] = status.verdicts;
  if (worst === undefined) return wellHealth(wellText(status));
  const lines = verdictLines(status).map(({ text, advice }) => `${text} ${advice}`);
  return { level: worst.level, text: [...lines, ...toleranceLines(status)].join("\n") };
}

/** The verdicts as people read them. Each names its shards, and the first says whether the cluster is up. */
export function verdictLines(status: ClusterStatus): readonly ClusterVerdict[] {
  return byShards(status, status.verdicts).map(({ shards, ...verdict }, at) => {
    const { level, text } = verdict;
    const isUpBut = at === 0 && level === "warning";
    const own = isUpBut ? `The cluster is up, but ${text.charAt(0).toLowerCase()}${text.slice(1)}` : text;
    return { ...verdict, text: shards + own };
  });
}

/** Says how many more nodes can fail, if a shard has a leader and some voters that are not healthy. */
export function toleranceLines(status: ClusterStatus): readonly string[] {
  const weak = reportedShards(status).filter(
    (shard) => shard.leader !== null && spareNodes(shard) < (shard.configuration?.faultTolerance ?? 0),
  );
  if (weak.length === 0 || lacksMajority(status)) return [];
  const spare = Math.min(...weak.map(spareNodes));
  const where =
    status.shard === undefined
      ? ""
      : ` in ${formatList(
          "shard",
          weak.map(({ id }) => id),
        )}`;
  return [
    `${spare === 0 ? "No other node" : `Only ${formatCount(spare, "more node")}`} can safely fail${where}.`,
  ];
}

/** Merges what several shards have in common. `shards` names them, if the cluster has more than one. */
function byShards<T extends Pick<ClusterVerdict, "shard" | "text" | "advice">>(
  status: ClusterStatus,
  found: readonly T[],
): readonly (T & { readonly shards: string })[] {
  const general = ({ advice, shard }: T) => advice.replace(`--shard ${shard}\``, "--shard ID`");
  // The platform's errors name their objects, such as main~8/3.
  const keyOf = (one: T) => one.text.replace(/~\w+\//g, "/") + general(one);
  return found.flatMap((one) => {
    if (status.shard === undefined || one.shard === undefined) return { ...one, shards: "" };
    const alike = found.filter((other) => keyOf(other) === keyOf(one));
    if (alike[0] !== one) return [];
    const shards = `${formatList(
      "Shard",
      alike.flatMap(({ shard }) => shard ?? []),
    )}: `;
    return { ...one, shards, advice: alike.length === 1 ? one.advice : general(one) };
  });
}

/** The warnings of a check that `doctor` runs on each shard, or null if there are none. */
export function warningsIn(
  status: ClusterStatus,
  check: (shard: ShardSummary, wording: ShardWording) => Health | null,
): Health | null {
  const found = reportedShards(status).flatMap((shard) => {
    const advice = check(shard, shardWordingOf(status, shard.id))?.text;
    return advice === undefined ? [] : { shard: shard.id, text: "", advice };
  });
  const lines = byShards(status, found).map(({ shards, advice }) => shards + advice);
  return lines.length === 0 ? null : warningHealth(lines.join("\n"));
}

/** Describes the automatic replacement of a faulty member. The caller adds the time and the full stop. */
export function replacementText({ node, fault, by, state }: MemberReplacement): string {
  const step = { running: "began to take", done: "took", failed: "failed to take" }[state];
  return (
    `Node ${node} ${fault === "damaged" ? "was damaged" : "lost its storage"}, and node ` +
    `${by} ${step} its place`
  );
}

const ONE_NODE_RISK =
  "Its logs are unavailable while its region is down, and you need a backup if its storage is lost or " +
  "damaged. To grow to three regions, use `timberline members set`.";

function wellText(status: ClusterStatus): string {
  const shards = reportedShards(status);
  const spare = formatCount(Math.min(...shards.map(spareNodes)), "node");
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
export function shardFacts(shard: ShardSummary, { verdicts }: ClusterStatus) {
  const { leader, asleep, members, split } = shard;
  const activity = split ? "splitting" : asleep ? "asleep" : "awake";
  const shares = members.flatMap((member) => storageUsedFraction(member) ?? []);
  const worst = verdicts.find((one) => one.shard === shard.id || one.kind === "account-limit");
  const level: Health["level"] = worst?.level ?? "well";
  const leading = members.find(({ id }) => id === leader);
  const silent = members.filter((member) => !isUp(member));
  return {
    level,
    leader: leading === undefined ? "none" : nodeName(leading),
    state: { well: activity, warning: "needs attention", down: "can't append" }[level],
    storage: shares.length === 0 ? "" : formatPercent(Math.max(...shares)),
    silent: silent.map(nodeName).join(", "),
  };
}
