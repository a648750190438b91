import type { ClusterStatus, ShardSummary } from "../../client/cluster-status.ts";
import { replacementText, shardFacts } from "../../wording/health.ts";
import {
  healthClasses,
  NODE_TIMEOUT_MS,
  renderBackticks,
  ShardChoice,
  useClusterState,
} from "../cluster-state.tsx";
import { historyHook, type Polled, type QueryState, useQuery } from "../hooks.ts";
import { statusPollMs } from "../intervals.ts";
import { isLocalCluster, useSession } from "../session.ts";
import { type Column, ErrorNotice, Fact, formatTimeOfDay, Table, Time } from "../widgets.tsx";
import { changesBetween } from "./changes.ts";
import { FailoverDemo } from "./failover-demo.tsx";
import { AddMember } from "./member-actions.tsx";
import { addRateSample, MembersTable } from "./members.tsx";
import { SplitProgress, SplitShard } from "./splits.tsx";
import { WorldMap } from "./world-map.tsx";

interface Change {
  readonly text: string;
  readonly at: number;
}

/** How many of the newest changes are shown. */
const CHANGES_MAX = 50;
const useChanges = historyHook(withChanges);
const useRates = historyHook(addRateSample);

/**
 * The cluster's nodes and recent events. With several shards, it lists them all and shows the nodes of the
 * selected one.
 */
export function ClusterView() {
  const { value: whole, error, shard, health } = useClusterState();
  const chosen = useShardStatus();
  const { value: status } = chosen;
  const changes = useChanges(status, shard);
  const rates = useRates(status, shard, chosen.at);
  const actions = status && (
    <>
      <AddMember status={status} />
      <SplitShard status={status} />
    </>
  );
  return (
    <>
      <div class="row">
        <h1 class="grow">
          Cluster {whole?.name}
          {whole?.jurisdiction && `, in the ${whole.jurisdiction.toUpperCase()}`}
        </h1>
        {whole?.shards === undefined && actions}
      </div>
      <ErrorNotice of={error ?? chosen.error} />
      {health?.level === "well" && <p class="soft">{renderBackticks(health.text)}</p>}
      <SplitProgress />
      {whole?.shards && (
        <>
          <h2>{whole.shards.length} shards</h2>
          <Table columns={shardColumns(whole)} rows={whole.shards} by="id" />
          <div class="row">
            <h2 class="grow">The nodes of shard {shard}</h2>
            <ShardChoice />
            {actions}
          </div>
        </>
      )}
      {status && (
        <>
          {isLocalCluster && <FailoverDemo status={status} />}
          <div class="overview">
            <WorldMap status={status} />
            <Changes changes={changes} status={status} />
          </div>
          <MembersTable status={status} rates={rates} />
        </>
      )}
    </>
  );
}

/**
 * The status of the chosen shard. The cluster's status shows the first shard, so only another shard needs a
 * request.
 */
function useShardStatus(): Partial<QueryState<ClusterStatus | undefined>> {
  const { client } = useSession();
  const whole = useClusterState();
  const { shard } = whole;
  const { value, error } = useQuery(
    async (signal) =>
      shard === "0" ? undefined : client.cluster().status({ shard, timeoutMs: NODE_TIMEOUT_MS, signal }),
    shard,
    shard === "0" ? undefined : statusPollMs.nodes,
  );
  if (shard === "0") return whole;
  // Right after switching shards, `value` still describes the previous one. Showing it would let the user
  // remove a node from the wrong shard.
  return { value: value?.shard === shard ? value : undefined, error };
}

const shardColumns = (status: ClusterStatus): readonly Column<ShardSummary>[] => [
  { title: "Shard", isHeader: true, cell: ({ id }) => id },
  { title: "Leader", cell: (shard) => shardFacts(shard, status).leader },
  {
    title: "State",
    cell(shard) {
      const { level, state } = shardFacts(shard, status);
      return <span class={healthClasses[level]}>{state}</span>;
    },
  },
  { title: "Nodes down", cell: (shard) => shardFacts(shard, status).silent || "none" },
  { title: "Storage", class: "number", cell: (shard) => shardFacts(shard, status).storage },
];

function withChanges(
  changes: readonly Change[],
  before: Polled<ClusterStatus>,
  now: Polled<ClusterStatus>,
): readonly Change[] {
  const fresh = changesBetween(before.value, now.value).map((text) => ({ text, at: now.at }));
  return fresh.length === 0 ? changes : [...fresh.reverse(), ...changes].slice(0, CHANGES_MAX);
}

/** The reasons for a leadership transfer, in words. */
const causes = {
  sickness: "the last leader was slow or failing",
  divergence: "the last leader's data differed from the others'",
  writers: "it is closest to most writers",
  request: "someone asked for it",
} as const;

interface ChangesProps {
  readonly changes: readonly Change[];
  readonly status: ClusterStatus;
}

function Changes({ changes, status }: ChangesProps) {
  const { term, leader, commitIndex, lastTransfer } = status;
  const replacement = status.configuration?.lastReplacement;
  return (
    <section class="card changes" aria-labelledby="changes">
      <dl class="facts">
        <Fact name="Leader">{leader === null ? "none" : `node ${leader}`}</Fact>
        <Fact name="Term">{term}</Fact>
        {/* After a start, a node learns the commit index from a leader. */}
        <Fact name="Committed entries">
          {commitIndex === 0 ? "not known" : commitIndex.toLocaleString("en")}
        </Fact>
      </dl>
      <h2 id="changes">Recent events</h2>
      {changes.length === 0 && (
        <p class="soft">Elections and membership changes appear here while this page is open.</p>
      )}
      <ol>
        {changes.map(({ text, at }) => (
          <li key={`${at} ${text}`}>
            <Time at={at}>{formatTimeOfDay(at)}</Time> {text}
          </li>
        ))}
      </ol>
      {/* The transfer may have failed, or there may have been an election since. */}
      {lastTransfer !== null && lastTransfer.to === leader && (
        <p class="soft">
          Node {leader} took over <Time at={lastTransfer.at} />, because {causes[lastTransfer.cause]}.
        </p>
      )}
      {replacement && (
        <p class="soft">
          {replacementText(replacement)} <Time at={replacement.at} />.
        </p>
      )}
    </section>
  );
}
