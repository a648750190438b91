import type { Handler } from "../../client/handler.ts";
import type { HandlerLog } from "../../client/handler-status.ts";
import { errorSummary } from "../../wording/handlers.ts";
import { formatDuration } from "../../wording/text.ts";
import { worstFirst } from "../../wording/verdicts/handlers.ts";
import { useClusterState } from "../cluster-state.tsx";
import { useQuery } from "../hooks.ts";
import { statusPollMs } from "../intervals.ts";
import { LogLink } from "../logs/names.tsx";
import { useSession } from "../session.ts";
import { ChangeButton, type Column, ErrorNotice, Table } from "../widgets.tsx";
import { DeadLetters } from "./dead-letters.tsx";
import { HandlerCard } from "./handler-card.tsx";
import { LagChart } from "./lag.tsx";
import { skipFailureAction } from "./replay.tsx";
import { States } from "./states.tsx";

const EXAMPLE = `import { handle } from "timberline";

handle("greeter", { logs: "hello" }, (record, { emit }) => {
  emit("greetings", { json: { to: record.json } });
});`;

/** A log is listed once it is this far behind. With less, rows would flicker and shift the buttons below. */
const BEHIND_MS = 1_000;

/** Shows all handlers, or the one that `rest` names. Polling their status does not wake the cluster. */
export function HandlersView({ rest: name }: { readonly rest: string }) {
  const { client, allows } = useSession();
  const cluster = useClusterState();
  const { value, error, refetch } = useQuery(
    (signal) => client.handlers({ signal }),
    "",
    statusPollMs.others,
  );
  const chosen = value?.find((handler) => handler.name === name);
  const behind = chosen?.logs.filter(({ lagAgeMs, lastError }) => lagAgeMs >= BEHIND_MS || lastError) ?? [];
  const onDone = (): void => {
    refetch();
    cluster.refetch();
  };
  const actions = chosen?.hasState && allows("admin") ? [skipColumn(client.handler(name), onDone)] : [];
  if (chosen !== undefined)
    return (
      <>
        <div class="title">
          <h1>
            <span>
              <a href="#/handlers">Handlers</a> /
            </span>{" "}
            {name}
          </h1>
        </div>
        <ErrorNotice of={error} />
        <div class="pair">
          <HandlerCard of={chosen} onDone={onDone} />
          {chosen.status !== "removed" && <LagChart of={name} samples={cluster.lags} />}
        </div>
        {behind.length > 0 && (
          <section>
            <h2>Logs that are behind</h2>
            <Table columns={[...logColumns, ...actions]} rows={behind} by="name" />
          </section>
        )}
        {chosen.deadLetters > 0 && <DeadLetters key={name} of={chosen} onDone={onDone} />}
        {chosen.hasState && <States key={`states of ${name}`} of={name} />}
      </>
    );
  return (
    <>
      <h1>Handlers</h1>
      <ErrorNotice of={error} />
      {value && name !== "" && <p class="notice">There is no handler {name}.</p>}
      {value?.length === 0 && (
        <div class="card stack empty">
          <h2>There are no handlers.</h2>
          <p>A handler is a function in your Worker that runs when records arrive:</p>
          <pre>{EXAMPLE}</pre>
        </div>
      )}
      <div class="cards">
        {worstFirst(value ?? []).map((handler) => (
          <HandlerCard key={handler.name} of={handler} onDone={onDone} />
        ))}
      </div>
    </>
  );
}

const logColumns: readonly Column<HandlerLog>[] = [
  { title: "Log", class: "head", cell: ({ name }) => <LogLink to={name} /> },
  { title: "Next record", class: "number", cell: ({ position }) => position.toLocaleString("en") },
  { title: "Lag", class: "number", cell: ({ lag }) => lag.toLocaleString("en") },
  { title: "Lag age", class: "number", cell: ({ lagAgeMs }) => formatDuration(lagAgeMs) },
  {
    title: "Error",
    class: "wraps",
    cell: ({ status, lastError }) =>
      lastError && (
        <>
          <span class="badge bad">{status}</span> {errorSummary(lastError.message)}
        </>
      ),
  },
];

const skipColumn = (handler: Handler, onDone: () => void): Column<HandlerLog> => ({
  class: "acts",
  cell({ lastError }) {
    const change = skipFailureAction(handler, lastError);
    return change && <ChangeButton change={change} onDone={onDone} />;
  },
});
