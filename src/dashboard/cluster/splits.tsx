import type { ClusterStatus } from "../../client/cluster-status.ts";
import { reportedShards } from "../../wording/members.ts";
import { SPLIT_EXPLANATION, splitProgressLines } from "../../wording/splits.ts";
import { useClusterState } from "../cluster-state.tsx";
import { useSession } from "../session.ts";
import { ChangeButton } from "../widgets.tsx";

/** Splits the shard whose nodes the status shows. */
export function SplitShard({ status }: { readonly status: ClusterStatus }) {
  const { client, allows } = useSession();
  const { refetch } = useClusterState();
  const { shard, split, configuration } = status;
  const change = {
    name: "Split",
    says:
      `${shard === undefined ? "The cluster's only shard" : `Shard ${shard}`} splits in two to add ` +
      `capacity. ${SPLIT_EXPLANATION}`,
    isFinal: true,
    isDisabled: split !== undefined || configuration?.state !== "stable",
    run: () => client.cluster().split({ shard }),
  };
  return allows("admin") ? <ChangeButton change={change} onDone={refetch} /> : null;
}

/** The progress of all splits. Hidden while the status is stale. */
export function SplitProgress() {
  const { value: status, isCurrent } = useClusterState();
  const texts = isCurrent && status !== undefined ? splitProgressLines(reportedShards(status)) : [];
  if (texts.length === 0) return null;
  return (
    <p role="status" class="notice">
      {texts.join(" ")}
    </p>
  );
}
