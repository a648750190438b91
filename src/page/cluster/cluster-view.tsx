import type { ClusterStatus } from "../../client/cluster-status.ts";
import { useClusterNow, Verdict } from "../cluster-now.tsx";
import { historyHook, type Look } from "../hooks.ts";
import { clockOf, Fact, Failure, Time } from "../widgets.tsx";
import { changesBetween, withElections } from "./changes.ts";
import { AddMember } from "./member-actions.tsx";
import { Members, withPaces } from "./members.tsx";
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

/** The nodes of the cluster, and what happens to them. */
export function ClusterView() {
  const { value: status, error } = useClusterNow();
  const changes = useChanges(status);
  const elections = useElections(status);
  const paces = usePaces(status);
  return (
    <>
      <div class="row">
        <h1 class="grow">Cluster {status?.name}</h1>
        {status && <AddMember status={status} />}
      </div>
      <Failure of={error} />
      <Verdict elections={elections.length} />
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
    </section>
  );
}
