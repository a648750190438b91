import type { ClusterMember, ClusterStatus, Region } from "../../client/cluster-status.ts";
import { storageUsedFraction, worstProblemOf } from "../../wording/members.ts";
import { regionNames } from "../../wording/settings.ts";
import { formatBytes, formatPercent } from "../../wording/text.ts";
import { healthClasses } from "../cluster-state.tsx";
import type { Polled } from "../hooks.ts";
import { type Column, Table } from "../widgets.tsx";
import { MemberActions } from "./member-actions.tsx";

interface MembersProps {
  readonly status: ClusterStatus;
  readonly rates: readonly Rates[];
}

export function MembersTable({ status, rates }: MembersProps) {
  const rateMax = Math.max(1, ...rates.flatMap((rate) => [...rate.values()]));
  const rateOf = ({ id }: ClusterMember) => (
    <>
      <Sparkline values={rates.map((rate) => rate.get(id) ?? null)} max={rateMax} />{" "}
      <span class="rate">{rates.at(-1)?.get(id)?.toFixed()}</span>
    </>
  );
  const columns: readonly Column<ClusterMember>[] = [
    { title: "Node", isHeader: true, cell: ({ id }) => id },
    { title: "Region", class: "head", cell: regionOf },
    { title: "Role", cell: roleOf },
    {
      title: "State",
      cell: (member) => (
        <span class={describeMemberState(member).level}>{describeMemberState(member).text}</span>
      ),
    },
    { title: "Round trip", class: "number", cell: roundTripText },
    { title: "Behind", class: "number", cell: ({ lag }) => lag?.toLocaleString("en") },
    { title: "Entries per second", class: "number minor", cell: rateOf },
    { title: "Storage", class: "number", cell: storageOf },
    { class: "acts", cell: (member) => <MemberActions member={member} status={status} /> },
  ];
  return <Table columns={columns} rows={status.members} by="id" />;
}

const regionOf = ({ region }: ClusterMember) => (
  <>
    <span class="location">{regionNames[region as Region]}</span> <span class="soft">{region}</span>
  </>
);

/** How much storage a node uses, and what share of its limit that is. */
function storageOf(member: ClusterMember): string | null {
  const share = storageUsedFraction(member);
  return share === null ? null : `${formatBytes(member.storageBytes ?? 0)} (${formatPercent(share)})`;
}

function roleOf({ role, suffrage, state }: ClusterMember) {
  // A damaged node takes no part in Raft. Its status says "follower" only because that is the default.
  if (state === "damaged") return null;
  if (role === "leader") return <strong>leader</strong>;
  return suffrage === "learner" ? "learner" : role;
}

interface MemberState {
  readonly level: "well" | "warning" | "bad";
  readonly text: string;
}

/** A node's round trip to the leader. Undefined for the leader itself, or if it is unknown. */
export function roundTripText({ state, roundTripMs }: ClusterMember): string | undefined {
  if (roundTripMs === undefined || state !== "started") return undefined;
  return roundTripMs < 1 ? "< 1 ms" : `${roundTripMs} ms`;
}

/** Describes a node's state. If it has several problems, the worst one is shown. */
export function describeMemberState(member: ClusterMember): MemberState {
  const { suffrage, asleep, receivedDamage } = member;
  const ailment = worstProblemOf(member);
  if (ailment !== null) return { level: healthClasses[ailment.level], text: ailment.text };
  if (suffrage === "learner") return { level: "warning", text: "is catching up" };
  if (suffrage === "outgoing") return { level: "warning", text: "is leaving" };
  if (receivedDamage) return { level: "warning", text: "had damaged entries" };
  return { level: "well", text: asleep === true ? "asleep" : "awake" };
}

/** One sample of the entries written per second, by node ID. Unreachable nodes are left out. */
type Rates = ReadonlyMap<number, number>;

/** How many samples are kept: about two minutes. */
const RATES_MAX = 120;

/** Appends a sample: the entries per second that each node wrote between two polls. */
export function addRateSample(
  rates: readonly Rates[],
  before: Polled<ClusterStatus>,
  now: Polled<ClusterStatus>,
): readonly Rates[] {
  const seconds = (now.at - before.at) / 1_000;
  const earlier = new Map(before.value.members.map(({ id, lastIndex }) => [id, lastIndex]));
  const known = now.value.members.flatMap(({ id, lastIndex: to }): [number, number][] => {
    const from = earlier.get(id);
    // The last index can go down, when a new leader overwrites uncommitted entries.
    return from === undefined || to === undefined ? [] : [[id, Math.max(0, to - from) / seconds]];
  });
  return [...rates, new Map(known)].slice(-RATES_MAX);
}

interface SparklineProps {
  /** The values, oldest first. A null leaves a gap in the line. */
  readonly values: readonly (number | null)[];
  /** The value at the top edge. */
  readonly max: number;
}

const WIDTH = 64;
const HEIGHT = 16;
/** With fewer values than this, the left side is empty. */
const VALUES_MIN = 30;

/** A small line without labels. The number beside it gives the value. */
function Sparkline({ values, max }: SparklineProps) {
  const apart = WIDTH / (Math.max(VALUES_MIN, values.length) - 1);
  const points = values.map((value, at) => {
    if (value === null) return "";
    const isFirst = (values[at - 1] ?? null) === null;
    const x = WIDTH - (values.length - 1 - at) * apart;
    const y = HEIGHT - 1 - (HEIGHT - 2) * (value / max);
    return `${isFirst ? "M" : "L"}${x.toFixed(1)} ${y.toFixed(1)}`;
  });
  return (
    <svg class="sparkline" viewBox={`0 0 ${WIDTH} ${HEIGHT}`} aria-hidden="true">
      <path d={points.join("")} />
    </svg>
  );
}
