import type { SubscriptionListed } from "../client/subscription.ts";
import { wokenBy } from "../client/wording/subscriptions.ts";
import { span, visible } from "../client/wording/text.ts";
import { useClusterState, useTroubles } from "./cluster-state.tsx";
import { useQuery } from "./hooks.ts";
import { useSession } from "./session.ts";
import { type Column, Failure, Refresh, Table } from "./widgets.tsx";

/** The view of the subscriptions. Their list needs the leader, so it is read only on demand, and when their health changes. */
export function Subscriptions() {
  const { client } = useSession();
  const unhealthy = useClusterState().value?.unhealthySubscriptions ?? [];
  const query = useQuery((signal) => client.subscriptions({ signal }), useTroubles());
  const { value, error } = query;
  const stateOf = ({ id, status }: SubscriptionListed) => {
    const found = unhealthy.find((one) => one.id === id);
    const text = found && found.state !== "stopped" ? `${found.state} for ${span(found.durationMs)}` : status;
    return text === "active" ? (
      text
    ) : (
      <a class="bad" href="#/incidents">
        {text}
      </a>
    );
  };
  return (
    <>
      <div class="row">
        <h1 class="grow">Subscriptions</h1>
        <Refresh of={query} />
      </div>
      <p class="soft">
        A subscription wakes a webhook or workers when its logs have new records.{" "}
        <code>timberline subscriptions</code> creates and deletes them.
      </p>
      <Failure of={error} />
      {value?.length === 0 && <p class="card empty">There are no subscriptions.</p>}
      {value !== undefined && value.length > 0 && (
        <Table columns={[...columns, { title: "State", cell: stateOf }, lastError]} rows={value} by="id" />
      )}
    </>
  );
}

const columns: readonly Column<SubscriptionListed>[] = [
  { title: "Subscription", isHeader: true, cell: ({ id }) => visible(id) },
  { title: "Logs", cell: ({ pattern }) => visible(pattern ?? "logs by name") },
  { title: "Wakes", class: "wraps", cell: (one) => visible(wokenBy(one)) },
];

const lastError: Column<SubscriptionListed> = { title: "Last error", cell: (one) => one.lastError };
