import type { ClusterStatus } from "../../client/cluster-status.ts";
import { groupsIn } from "../../client/wording/health.ts";
import { progressIn, splitExplanation } from "../../client/wording/splits.ts";
import { useClusterNow } from "../cluster-now.tsx";
import { useSession } from "../session.ts";
import { ChangeButton } from "../widgets.tsx";

/** Splits the group whose nodes the status shows. */
export function SplitGroup({ status }: { readonly status: ClusterStatus }) {
  const { client, allows } = useSession();
  const { again } = useClusterNow();
  const { group, split, configuration } = status;
  const change = {
    name: "Split",
    says: `${group === undefined ? "The cluster's only group" : `Group ${group}`} splits in two, so that it can carry more. ${splitExplanation}`,
    isFinal: true,
    isDisabled: split !== undefined || configuration?.state !== "stable",
    run: () => client.cluster().split({ group }),
  };
  return allows("admin") ? <ChangeButton change={change} onDone={again} /> : null;
}

/** How far the splits of all groups are. It says nothing that may no longer be true. */
export function SplitProgress() {
  const { value: status, isCurrent } = useClusterNow();
  const texts = isCurrent && status !== undefined ? progressIn(groupsIn(status)) : [];
  if (texts.length === 0) return null;
  return (
    <p role="status" class="notice">
      {texts.join(" ")}
    </p>
  );
}
