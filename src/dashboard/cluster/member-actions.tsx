import type { MembersChange } from "../../client/cluster.ts";
import type { ClusterMember, ClusterStatus, Region } from "../../client/cluster-status.ts";
import { regionsByJurisdiction } from "../../protocol/platform/regions.ts";
import { toleranceText } from "../../wording/members.ts";
import { fallbackRegions, regionNames } from "../../wording/settings.ts";
import { formatCount } from "../../wording/text.ts";
import { useClusterState } from "../cluster-state.tsx";
import { useSession } from "../session.ts";
import { ChangeButton, type FormValues, Menu } from "../widgets.tsx";

interface ChangeProps {
  readonly status: ClusterStatus;
}

/** The menu of actions for a node. */
export function MemberActions({ member, status }: ChangeProps & { readonly member: ClusterMember }) {
  const { id, region, state, role, suffrage } = member;
  const { client, allows } = useSession();
  const { refetch } = useClusterState();
  const change = useChange(status);
  const isChanging = status.configuration?.state !== "stable";
  const others = status.members.filter((other) => other !== member);
  const makeLeader = {
    name: "Make leader",
    says: `Node ${id} (${region}) becomes the leader. Appends pause briefly, and none are lost.`,
    isDisabled: state !== "started" || role === "leader" || suffrage !== "voter",
    run: () => client.cluster().transfer(id, { shard: status.shard }),
  };
  const replace = {
    name: "Replace",
    says:
      `Adds a new node. Once it has caught up, node ${id} is permanently removed. ` +
      "The cluster stays available throughout.",
    fields: <RegionField others={others} proposed={region} />,
    isDisabled: isChanging,
    run: (fields: FormValues) => change({ add: [{ region: fields.region as Region }], remove: [id] }),
  };
  const remove = {
    name: "Remove",
    says:
      `Node ${id} (${region}) will be permanently removed. ` +
      `${suffrage === "learner" ? "It is not a voter yet." : toleranceWith(others)}`,
    isFinal: true,
    // Learners can be removed during a change, because that is how a stuck change is cancelled.
    isDisabled: (isChanging && suffrage !== "learner") || status.members.length === 1,
    run: () => change({ remove: [id] }),
  };
  return allows("admin") ? (
    <Menu of={`node ${id}`} changes={[makeLeader, replace, remove]} onDone={refetch} />
  ) : null;
}

export function AddMember({ status }: ChangeProps) {
  const { refetch } = useClusterState();
  const change = useChange(status);
  const add = {
    name: "Add a node",
    says: `The new node starts voting once it has caught up. ${toleranceWith(status.members, 1)}`,
    fields: <RegionField others={status.members} />,
    isDisabled: status.configuration?.state !== "stable",
    run: (fields: FormValues) => change({ add: [{ region: fields.region as Region }] }),
  };
  return useSession().allows("admin") ? <ChangeButton change={add} onDone={refetch} /> : null;
}

/** Changes the members, unless someone else has changed them since the user saw this configuration. */
function useChange({ configuration, shard }: ClusterStatus): (change: MembersChange) => Promise<unknown> {
  const cluster = useSession().client.cluster();
  const expected = configuration === null ? {} : { expectedIndex: configuration.index };
  return (change) => cluster.changeMembers({ ...change, ...expected }, { shard });
}

function toleranceWith(staying: readonly ClusterMember[], added = 0): string {
  const nodes = formatCount(staying.length + added, "node");
  return `There will be ${nodes}, and ${toleranceText(staying, added)}.`;
}

interface RegionFieldProps {
  /**
   * The other members. Regions without a member come first, because two nodes in one region may fail
   * together.
   */
  readonly others: readonly ClusterMember[];
  readonly proposed?: string;
}

function RegionField({ others, proposed }: RegionFieldProps) {
  const jurisdiction = useClusterState().value?.jurisdiction;
  const regions = jurisdiction ? regionsByJurisdiction[jurisdiction] : (Object.keys(regionNames) as Region[]);
  const used = others.map(({ region }) => fallbackRegions[region] ?? region);
  const usable = regions.filter((region) => !(region in fallbackRegions));
  const groups = {
    "Without a node": usable.filter((region) => !used.includes(region)),
    "With a node: both may fail together": usable.filter((region) => used.includes(region)),
    "Unsupported: the node starts elsewhere": regions.filter((region) => region in fallbackRegions),
  };
  return (
    <label>
      Region of the new node
      <select name="region">
        {Object.entries(groups)
          .filter(([, members]) => members.length > 0)
          .map(([group, members]) => (
            <optgroup key={group} label={group}>
              {members.map((region) => (
                <option key={region} value={region} selected={region === proposed}>
                  {regionNames[region]} ({region})
                </option>
              ))}
            </optgroup>
          ))}
      </select>
    </label>
  );
}
