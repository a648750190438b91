import type { MembersChange } from "../../client/cluster.ts";
import type { ClusterMember, ClusterStatus, Region } from "../../client/cluster-status.ts";
import { toleranceText } from "../../client/wording/health.ts";
import { elsewhere, regionNames } from "../../client/wording/settings.ts";
import { count } from "../../client/wording/text.ts";
import { regionsWithin } from "../../protocol/platform/regions.ts";
import { useClusterState } from "../cluster-state.tsx";
import { useSession } from "../session.ts";
import { ChangeButton, type FormValues, Menu } from "../widgets.tsx";

interface ChangeProps {
  readonly status: ClusterStatus;
}

/** What can be done to a node. */
export function MemberActions({ member, status }: ChangeProps & { readonly member: ClusterMember }) {
  const { id, region, state, role, suffrage } = member;
  const { client, allows } = useSession();
  const { refetch } = useClusterState();
  const change = useChange(status);
  const isChanging = status.configuration?.state !== "stable";
  const others = status.members.filter((other) => other !== member);
  const makeLeader = {
    name: "Make leader",
    says: `Node ${id} (${region}) becomes the leader. Nothing is lost; appends wait for a moment.`,
    isDisabled: state !== "started" || role === "leader" || suffrage !== "voter",
    run: () => client.cluster().transfer(id, { shard: status.shard }),
  };
  const replace = {
    name: "Replace",
    says: `A new node receives the log. Once it has all of it, it takes the place of node ${id}, which is removed for good. The cluster serves meanwhile.`,
    fields: <RegionField others={others} proposed={region} />,
    isDisabled: isChanging,
    run: (fields: FormValues) => change({ add: [{ region: fields.region as Region }], remove: [id] }),
  };
  const remove = {
    name: "Remove",
    says: `Node ${id} (${region}) leaves for good. ${suffrage === "learner" ? "It does not count yet." : toleranceWith(others)}`,
    isFinal: true,
    // A change that is stuck ends when its new nodes are removed.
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
    says: `A new node receives the log, and counts once it has all of it. ${toleranceWith(status.members, 1)}`,
    fields: <RegionField others={status.members} />,
    isDisabled: status.configuration?.state !== "stable",
    run: (fields: FormValues) => change({ add: [{ region: fields.region as Region }] }),
  };
  return useSession().allows("admin") ? <ChangeButton change={add} onDone={refetch} /> : null;
}

/** Changes the members, but only if the configuration is still the one that the person has seen. */
function useChange({ configuration, shard }: ClusterStatus): (change: MembersChange) => Promise<unknown> {
  const cluster = useSession().client.cluster();
  const expected = configuration === null ? {} : { expectedIndex: configuration.index };
  return (change) => cluster.changeMembers({ ...change, ...expected }, { shard });
}

function toleranceWith(staying: readonly ClusterMember[], added = 0): string {
  return `Then there are ${count(staying.length + added, "node")}, and ${toleranceText(staying, added)}.`;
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
  const regions = jurisdiction ? regionsWithin[jurisdiction] : (Object.keys(regionNames) as Region[]);
  const used = others.map(({ region }) => elsewhere[region] ?? region);
  const usable = regions.filter((region) => !(region in elsewhere));
  const groups = {
    "Without a node": usable.filter((region) => !used.includes(region)),
    "With a node: both may fail together": usable.filter((region) => used.includes(region)),
    "No objects there: it starts elsewhere": regions.filter((region) => region in elsewhere),
  };
  return (
    <label>
      Where the new node lives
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
