import type { ConsumerState } from "../../client/consumer.ts";
import type { Log } from "../../client/log.ts";
import type { LogDescription } from "../../client/log-description.ts";
import { matchesGlob } from "../../handlers/rules/pattern.ts";
import { trimmedConsumersWarning } from "../../wording/settings.ts";
import { sanitizeText } from "../../wording/text.ts";
import { worstFirst } from "../../wording/verdicts/handlers.ts";
import { useClusterState } from "../cluster-state.tsx";
import { HandlerCard } from "../handlers/handler-card.tsx";
import { useQuery } from "../hooks.ts";
import { useSession } from "../session.ts";
import {
  ChangeButton,
  type ConfirmedAction,
  ErrorNotice,
  Fact,
  Field,
  ReaderCard,
  Time,
} from "../widgets.tsx";

/** The polling interval for consumers. Polling does not wake the cluster. */
const EVERY_MS = 5_000;

/** The handlers and consumers of a log, and their progress. */
export function ReadersPanel({ of: log }: { readonly of: LogDescription }) {
  const { client } = useSession();
  const { value: status, refetch } = useClusterState();
  const consumers = useQuery(
    (signal) => Array.fromAsync(client.log(log.name).consumers({ consistency: "local", signal })),
    log.name,
    EVERY_MS,
  );
  const handlers = worstFirst(status?.handlers ?? []).filter(
    ({ pattern }) => pattern && matchesGlob(pattern, log.name),
  );
  return (
    <>
      <ErrorNotice of={consumers.error} />
      {handlers.map((handler) => (
        <HandlerCard key={handler.name} of={handler} log={log.name} onDone={refetch} />
      ))}
      {consumers.value?.map((state) => (
        <ConsumerCard key={state.name} state={state} log={log} onDone={consumers.refetch} />
      ))}
      {handlers.length === 0 && consumers.value?.length === 0 && (
        <p class="card soft">Handlers and consumers of this log appear here.</p>
      )}
    </>
  );
}

interface ConsumerCardProps {
  readonly state: ConsumerState;
  readonly log: LogDescription;
  readonly onDone: () => void;
}

const lagOf = ({ tail }: LogDescription, next: number): string =>
  Math.max(0, tail - next).toLocaleString("en");

function ConsumerCard({ state, log, onDone }: ConsumerCardProps) {
  const { client, allows } = useSession();
  const { name, position, lease } = state;
  const isLeased = lease !== null && lease.until > Date.now();
  const trimmed = trimmedConsumersWarning([state], log.earliest);
  return (
    <ReaderCard kind="Consumer" name={name} state={trimmed ? "stopped" : isLeased ? "active" : "idle"}>
      <div class="row">
        <dl class="facts grow">
          <Fact name="Lag">{lagOf(log, position)}</Fact>
          <Fact name="Next record">{position.toLocaleString("en")}</Fact>
        </dl>
        {allows("consume", log.name) && (
          <ChangeButton change={move(client.log(log.name), state)} onDone={onDone} />
        )}
      </div>
      {isLeased && (
        <p class="state">
          The lease of <code>{sanitizeText(lease.holder)}</code> ends <Time at={lease.until} />.
        </p>
      )}
      {trimmed && <p class="state bad">{trimmed}</p>}
    </ReaderCard>
  );
}

const move = (log: Log, { name, position }: ConsumerState): ConfirmedAction => ({
  name: "Move",
  says:
    `The workers of ${name} continue at another record. If it is an earlier one, they get records again. ` +
    "This is refused while a worker has the lease.",
  fields: (
    <Field
      label="Next record, or earliest"
      name="position"
      required
      pattern="[0-9]+|earliest"
      defaultValue={position}
    />
  ),
  run: (fields) =>
    log.consumer(name).move(fields.position === "earliest" ? "earliest" : Number(fields.position)),
});
