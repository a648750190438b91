import type { ClusterStatus, GroupSummary } from "../../client/cluster-status.ts";
import { groupFacts, replacementText } from "../../client/wording/health.ts";
import { GroupChoice, nodeMs, useClusterNow, Verdict } from "../cluster-now.tsx";
import { type Asked, historyHook, type Look, useAnswer } from "../hooks.ts";
import { watchMs } from "../paces.ts";
import { useSession } from "../session.ts";
import { type Column, clockOf, Fact, Failure, Table, Time } from "../widgets.tsx";
import { changesBetween, withElections } from "./changes.ts";
import { AddMember } from "./member-actions.tsx";
import { Members, withPaces } from "./members.tsx";
import { SplitGroup, SplitProgress } from "./splits.tsx";
import { WorldMap } from "./world-map.tsx";

interface Change {
  readonly text: string;
  readonly at: number;
}

/** How many of the newest changes are shown. */
const changesMax = 50;
const useChanges = historyHook(withChanges);
const useElections = historyHook(withElections);
const usePaces = historyHook(withPaces);

/** The nodes of the cluster, and what happens to them. Of several groups it shows a summary, and the nodes of the chosen group. */
export function ClusterView() {
  const { value: whole, error, group } = useClusterNow();
  const chosen = useGroupStatus();
  const { value: status } = chosen;
  const changes = useChanges(status, group);
  const elections = useElections(status, group);
  const paces = usePaces(status, group);
  const actions = status && (
    <>
      <AddMember status={status} />
      <SplitGroup status={status} />
    </>
  );
  return (
    <>
      <div class="row">
        <h1 class="grow">
          Cluster {whole?.name}
          {whole?.jurisdiction && `, in the ${whole.jurisdiction.toUpperCase()}`}
        </h1>
        {whole?.groups === undefined && actions}
      </div>
      <Failure of={error ?? chosen.error} />
      <Verdict elections={elections.length} />
      <SplitProgress />
      {whole?.groups && (
        <>
          <h2>{whole.groups.length} groups</h2>
          <Table columns={groupColumns} rows={whole.groups} by="id" />
          <div class="row">
            <h2 class="grow">The nodes of group {group}</h2>
            <GroupChoice />
            {actions}
          </div>
        </>
      )}
      {status && (
        <>
          <div class="overview">
            <WorldMap status={status} />
            <Changes changes={changes} status={status} />
          </div>
          <Members status={status} paces={paces} />
        </>
      )}
    </>
  );
}

/** The status of the chosen group. The cluster's status shows the first group, so only another group needs a request. */
function useGroupStatus(): Partial<Asked<ClusterStatus | undefined>> {
  const { client } = useSession();
  const { value: whole, group } = useClusterNow();
  const { value, error } = useAnswer(
    async (signal) =>
      group === "0" ? undefined : client.cluster().status({ group, timeoutMs: nodeMs, signal }),
    group,
    group === "0" ? undefined : watchMs.nodes,
  );
  if (group === "0") return { value: whole };
  // The answer about the group that was chosen before must not be shown, or acted on.
  return { value: value?.group === group ? value : undefined, error };
}

const stateClasses = { well: "well", warning: "warning", down: "bad" } as const;

const groupColumns: readonly Column<GroupSummary>[] = [
  { title: "Group", isHeader: true, cell: ({ id }) => id },
  { title: "Leader", class: "head", cell: (group) => groupFacts(group).leader },
  {
    title: "State",
    cell(group) {
      const { level, state } = groupFacts(group);
      return <span class={stateClasses[level]}>{state}</span>;
    },
  },
  { title: "Nodes down", cell: (group) => groupFacts(group).silent },
  { title: "Storage", class: "number", cell: (group) => groupFacts(group).storage },
];

function withChanges(
  changes: readonly Change[],
  before: Look<ClusterStatus>,
  now: Look<ClusterStatus>,
): readonly Change[] {
  const news = changesBetween(before.value, now.value).map((text) => ({ text, at: now.at }));
  return news.length === 0 ? changes : [...news.reverse(), ...changes].slice(0, changesMax);
}

/** The reasons for a hand-over, in words. */
const causes = { writers: "most appends enter near it", request: "someone asked for it" } as const;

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
      <h2 id="changes">Since you opened this</h2>
      {changes.length === 0 && <p class="soft">Elections and changes of members appear here.</p>}
      <ol>
        {changes.map(({ text, at }) => (
          <li key={`${at} ${text}`}>
            <Time at={at}>{clockOf(at)}</Time> {text}
          </li>
        ))}
      </ol>
      {/* The hand-over may have failed, or there may have been an election since. */}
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
