import type { ClusterMember, ClusterStatus, Region } from "../../client/cluster-status.ts";
import { storageShare } from "../../wording/health.ts";
import { places } from "../../wording/settings.ts";
import { size } from "../../wording/text.ts";
import { MemberActions } from "./member-actions.tsx";
import { roundTripOf, stateOf } from "./member-state.ts";
import type { Paces } from "./paces.ts";
import { Sparkline } from "./sparkline.tsx";

interface MembersProps {
  readonly status: ClusterStatus;
  readonly paces: readonly Paces[];
}

/** The nodes in numbers. */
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

/** What it uses of what there is. */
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
