import { useState } from "preact/hooks";
import type { ClusterStatus } from "../../client/cluster-status.ts";
import { useClusterState } from "../cluster-state.tsx";
import { apiUrl, logHref, useSession } from "../session.ts";
import { ErrorNotice, formatTimeOfDay, useSubmit } from "../widgets.tsx";

const SAMPLE_LOG = "sample";

/** Lets a newcomer append a record, crash the leader of a local cluster, and see that the record survives. */
export function FailoverDemo({ status }: { readonly status: ClusterStatus }) {
  const { client, token, allows } = useSession();
  const { shard, refetch } = useClusterState();
  const log = client.log(SAMPLE_LOG);
  const [seq, setSeq] = useState<number | null>(null);
  const [outcome, setOutcome] = useState("");
  const append = useSubmit(async () => {
    const data = `first light at ${formatTimeOfDay(Date.now())}`;
    const { start } = await log.append({ data });
    setSeq(start);
    setOutcome(`Appended record ${start}: “${data}”.`);
  });
  const crash = useSubmit(async () => {
    setOutcome("");
    const failover = failoverText(await crashLeader(shard, token));
    refetch();
    setOutcome(failover);
    if (seq === null) return;
    // The text comes from the cluster, so this shows what it really has after the crash.
    const [record] = (await log.page({ from: seq, limit: 1 })).records;
    if (record?.seq === seq) setOutcome(`${failover} Record ${seq} survived: “${record.data}”.`);
  });
  if (!allows("admin")) return null;
  const isBusy = append.isRunning || crash.isRunning;
  const hasSuccessor = (status.configuration?.faultTolerance ?? 1) > 0;
  return (
    <section class="card" aria-labelledby="failover">
      <h2 id="failover">Try a failover</h2>
      <p class="soft">
        Append a record, and then crash the leader.{" "}
        {hasSuccessor
          ? "Another node takes over."
          : "This cluster has no spare node, so it waits for a restart."}
      </p>
      <div class="row">
        {allows("append", SAMPLE_LOG) && (
          <form onSubmit={append.onSubmit}>
            <button type="submit" class={seq === null ? "primary" : ""} disabled={isBusy}>
              Append a sample record
            </button>
          </form>
        )}
        <form onSubmit={crash.onSubmit}>
          <button type="submit" class={seq === null ? "" : "primary"} disabled={isBusy}>
            Crash the leader
          </button>
        </form>
        <span role="status">{crash.isRunning && outcome === "" ? "Waiting for an election …" : outcome}</span>
        {seq !== null && !isBusy && <a href={logHref(SAMPLE_LOG)}>Open the log</a>}
      </div>
      <ErrorNotice of={append.error} />
      <ErrorNotice of={crash.error} />
    </section>
  );
}

interface Failover {
  readonly crashed: number;
  readonly leader: number;
  readonly term: number;
}

/** Resolves once the shard has a leader again. The client has no method for this local route. */
async function crashLeader(shard: string, token: string | null): Promise<Failover> {
  const response = await fetch(new URL(`v1/local/nodes/leader/abort?shard=${shard}`, apiUrl), {
    method: "POST",
    headers: token === null ? {} : { Authorization: `Bearer ${token}` },
  });
  const body = await response.json();
  if (!response.ok) throw new Error(body.detail);
  return body;
}

const failoverText = ({ crashed, leader, term }: Failover): string =>
  crashed === leader
    ? `Node ${crashed} crashed, restarted and leads again, in term ${term}.`
    : `Node ${crashed} crashed, and node ${leader} took over in term ${term}.`;
