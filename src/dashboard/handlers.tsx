import type { Handler } from "../client/handler.ts";
import type { HandlerState } from "../client/handler-state.ts";
import { count, visibleLines } from "../client/wording/text.ts";
import { useQuery } from "./hooks.ts";
import { LogLink } from "./logs/names.tsx";
import { logHref, useSession } from "./session.ts";
import { type Change, ChangeButton, Fact, Failure, Field, ReaderCard, Refresh, Time } from "./widgets.tsx";

const example = `import { handle } from "timberline";

handle("greeter", { logs: "hello" }, async (batch) => {
  for (const record of batch.records) console.log(record);
});`;

/** The view of all handlers. Their list needs the leader, so it is read only on demand. */
export function Handlers() {
  const { client } = useSession();
  const query = useQuery((signal) => client.handlers({ signal }), "");
  return (
    <>
      <div class="row">
        <h1 class="grow">Handlers</h1>
        <Refresh of={query} />
      </div>
      <Failure of={query.error} />
      {query.value?.length === 0 && (
        <div class="card stack empty">
          <h2>There are no handlers.</h2>
          <p>A handler is a function in your Worker that runs when records arrive:</p>
          <pre>{example}</pre>
        </div>
      )}
      <div class="cards">
        {query.value?.map((state) => (
          <HandlerCard key={state.name} state={state} onDone={query.refetch} />
        ))}
      </div>
    </>
  );
}

interface HandlerCardProps {
  readonly state: HandlerState;
  /** The log that `state` is about; undefined: all logs of the handler. */
  readonly log?: string;
  readonly onDone: () => void;
}

/** How many of the logs that are behind a card names. */
const namedMax = 5;

export function HandlerCard({ state, log, onDone }: HandlerCardProps) {
  const { name, pattern, status, lag, logs, logsComplete, lastError, deadLetters, deadLetterLog } = state;
  const { client, allows } = useSession();
  const handler = client.handler(name);
  const behind = log === undefined ? logs.filter(({ lag }) => lag > 0).slice(0, namedMax) : [];
  const changes = { active: [pause], failing: [pause], paused: [resume], stopped: [pause, resume] }[status];
  return (
    <ReaderCard kind="Handler" name={name} state={status}>
      <dl class="facts">
        <Fact name="Lag">{`${logsComplete ? "" : "≥ "}${lag.toLocaleString("en")}`}</Fact>
        <Fact name="Logs">{pattern}</Fact>
        <Fact name="Dead letters">
          {deadLetters === 0 ? (
            "none"
          ) : (
            <a class="warning" href={logHref(deadLetterLog)}>
              {count(deadLetters, "record")}
            </a>
          )}
        </Fact>
      </dl>
      {logs.length === 0 && logsComplete && <p>No log matches yet.</p>}
      {behind.map((one) => (
        <p key={one.name}>
          <LogLink to={one.name} /> is {count(one.lag, "record")} behind.
        </p>
      ))}
      {lastError && (
        <div>
          <p class="state">
            Last error <Time at={lastError.at} />, at record {lastError.seq.toLocaleString("en")}
            {log === undefined && [" of ", <LogLink key="log" to={lastError.log} />]}
          </p>
          <pre>{visibleLines(lastError.message)}</pre>
        </div>
      )}
      {allows("admin") && (
        <div class="row">
          {[...changes.map((of) => of(handler)), replay(handler, log)].map((change) => (
            <ChangeButton key={change.name} change={change} onDone={onDone} />
          ))}
        </div>
      )}
    </ReaderCard>
  );
}

const pause = (handler: Handler): Change => ({
  name: "Pause",
  says: `The handler ${handler.name} gets no records of any of its logs until you resume it. Appends go on.`,
  run: () => handler.pause(),
});

const resume = (handler: Handler): Change => ({
  name: "Resume",
  says: `The handler ${handler.name} goes on where it was, in all its logs. A record that stopped it is tried again.`,
  run: () => handler.resume(),
});

const replay = (handler: Handler, log: string | undefined): Change => ({
  name: "Replay",
  says: `The handler ${handler.name} gets the records of ${log ?? "all its logs"} again, with the same ids. ${log ? "A later number skips records. " : ""}An empty field means the earliest record.`,
  fields: log ? (
    <Field label="From record" name="seq" type="number" min={0} />
  ) : (
    <Field label="Since" name="time" type="datetime-local" />
  ),
  isFinal: true,
  run: ({ seq, time }) =>
    handler.replay({ from: seq ? Number(seq) : time ? new Date(time) : "earliest", ...(log && { log }) }),
});
