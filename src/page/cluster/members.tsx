import type { ClusterMember, ClusterStatus, Region } from "../../client/cluster-status.ts";
import { storageShare } from "../../wording/health.ts";
import { places } from "../../wording/settings.ts";
import { size } from "../../wording/text.ts";
import type { Look } from "../hooks.ts";
import { MemberActions } from "./member-actions.tsx";

interface MembersProps {
  readonly status: ClusterStatus;
  readonly paces: readonly Paces[];
}

/** The table of the nodes. */
export function Members({ status, paces }: MembersProps) {
  const paceMax = Math.max(1, ...paces.flatMap((pace) => [...pace.values()]));
  return (
    <div class="table">
      <table class="members">
        <thead>
          <tr>
            <th>Node</th>
            <th>Region</th>
            <th>Role</th>
            <th>State</th>
            <th class="number">Round trip</th>
            <th class="number">Behind</th>
            <th class="number minor">Entries a second</th>
            <th class="number">Storage</th>
            <td />
          </tr>
        </thead>
        <tbody>
          {status.members.map((member) => (
            <tr key={member.id}>
              <th scope="row">{member.id}</th>
              <td class="head">
                <span class="place">{places[member.region as Region]}</span>{" "}
                <span class="soft">{member.region}</span>
              </td>
              <td>{roleOf(member)}</td>
              <td class={stateOf(member).level}>{stateOf(member).text}</td>
              <td class="number">{roundTripOf(member)}</td>
              <td class={`number ${member.lag === 0 ? "minor" : ""}`} data-unit="behind">
                {member.lag?.toLocaleString("en")}
              </td>
              <td class="number minor">
                <Sparkline values={paces.map((pace) => pace.get(member.id) ?? null)} max={paceMax} />{" "}
                <span class="pace">{paces.at(-1)?.get(member.id)?.toFixed()}</span>
              </td>
              <td class="number">
                <Storage of={member} />
              </td>
              <td class="acts">
                <MemberActions member={member} status={status} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** How much storage a node uses, and what share of its limit that is. */
function Storage({ of: member }: { readonly of: ClusterMember }) {
  const share = storageShare(member);
  if (share === null) return null;
  return (
    <>
      {size(member.storageBytes ?? 0)} ({Math.round(share * 100)} %)
    </>
  );
}

function roleOf({ role, part }: ClusterMember) {
  if (role === "leader") return <strong>leader</strong>;
  return part === "learner" ? "learner" : role;
}

interface MemberState {
  readonly level: "well" | "warning" | "bad";
  readonly text: string;
}

/** A node's round trip to the leader; undefined: it is not known, or the node leads. */
export function roundTripOf({ state, roundTripMs }: ClusterMember): string | undefined {
  if (roundTripMs === undefined || state !== "started") return undefined;
  return roundTripMs < 1 ? "< 1 ms" : `${roundTripMs} ms`;
}

/** The state of a node in words. If several findings apply, it is the worst one. */
export function stateOf({
  state,
  part,
  asleep,
  corruptEntries = 0,
  damagedRows = 0,
}: ClusterMember): MemberState {
  if (state === "unreachable") return { level: "bad", text: "does not answer" };
  if (state === "absent") return { level: "bad", text: "has no storage" };
  if (state === "prepared") return { level: "warning", text: "waits for the others to begin" };
  if (part === "learner") return { level: "warning", text: "receives the log" };
  if (part === "outgoing") return { level: "warning", text: "is leaving" };
  if (damagedRows > 0) return { level: "warning", text: "has damaged rows" };
  if (corruptEntries > 0) return { level: "warning", text: "had damaged entries" };
  return { level: "well", text: asleep === true ? "asleep" : "awake" };
}

/** Entries a second that each node wrote, by id, at one time. A node that did not answer is left out. */
export type Paces = ReadonlyMap<number, number>;

/** How many samples are kept: about two minutes. */
const pacesMax = 120;

/** Adds how fast each node wrote between two polls. */
export function withPaces(
  paces: readonly Paces[],
  before: Look<ClusterStatus>,
  now: Look<ClusterStatus>,
): readonly Paces[] {
  const seconds = (now.at - before.at) / 1_000;
  const earlier = new Map(before.value.members.map(({ id, lastIndex }) => [id, lastIndex]));
  const known = now.value.members.flatMap(({ id, lastIndex: to }): [number, number][] => {
    const from = earlier.get(id);
    // An election may remove entries.
    return from === undefined || to === undefined ? [] : [[id, Math.max(0, to - from) / seconds]];
  });
  return [...paces, new Map(known)].slice(-pacesMax);
}

interface SparklineProps {
  /** The values from old to new; null: not known, so the line has a gap. */
  readonly values: readonly (number | null)[];
  /** The value at the top edge. */
  readonly max: number;
}

const [width, height] = [64, 16];
/** With fewer values than this, the left side is empty. */
const valuesMin = 30;

/** A small line without labels. The number beside it gives the value. */
function Sparkline({ values, max }: SparklineProps) {
  const apart = width / (Math.max(valuesMin, values.length) - 1);
  const points = values.map((value, at) => {
    if (value === null) return "";
    const isFirst = (values[at - 1] ?? null) === null;
    return `${isFirst ? "M" : "L"}${(width - (values.length - 1 - at) * apart).toFixed(1)} ${(height - 1 - (height - 2) * (value / max)).toFixed(1)}`;
  });
  return (
    <svg class="sparkline" viewBox={`0 0 ${width} ${height}`} aria-hidden="true">
      <path d={points.join("")} />
    </svg>
  );
}
