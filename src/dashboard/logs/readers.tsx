import { useEffect, useMemo } from "preact/hooks";
import type { ConsumerState } from "../../client/consumer.ts";
import { isProblem } from "../../client/errors.ts";
import type { Log } from "../../client/log.ts";
import type { LogDescription } from "../../client/log-description.ts";
import type { Timberline } from "../../client/timberline.ts";
import { shardsIn } from "../../client/wording/health.ts";
import { trimmedText } from "../../client/wording/settings.ts";
import { visible } from "../../client/wording/text.ts";
import { useClusterState } from "../cluster-state.tsx";
import { HandlerCard } from "../handlers.tsx";
import { useQuery } from "../hooks.ts";
import { useSession } from "../session.ts";
import { type Change, ChangeButton, Fact, Failure, Field, ReaderCard, Refresh, Time } from "../widgets.tsx";

/** How often the consumers are asked for, ms. Asking wakes no node. */
const everyMs = 5_000;
/** How often handlers are asked for after a change of the log. The question itself may write (decision 32). */
const refetchesMax = 4;

/** The handlers and consumers of a log, and how far they are. */
export function Readers({ of: log }: { readonly of: LogDescription }) {
  const { client, isUserActive } = useSession();
  const { value: status } = useClusterState();
  const consumers = useQuery(
    (signal) => Array.fromAsync(client.log(log.name).consumers({ consistency: "local", signal })),
    log.name,
    everyMs,
  );
  const handlers = useQuery((signal) => handlersOf(client, log.name, signal), log.name);
  const hasHandlers = (handlers.value?.length ?? 0) > 0;
  // This question wakes the cluster. So it is repeated only after a write, and only for a person who is there.
  const written = status ? shardsIn(status).reduce((sum, shard) => sum + shard.commitIndex, 0) : log.tail;
  const causes = [log.tail, log.timestamp, isUserActive, hasHandlers];
  const budget = useMemo(() => ({ left: refetchesMax }), causes);
  useEffect(() => {
    if (isUserActive && (hasHandlers || handlers.error) && budget.left-- > 0) handlers.refetch();
  }, [written, budget]);
  return (
    <>
      <Failure of={handlers.error ?? consumers.error} />
      {handlers.value?.map((state) => (
        <HandlerCard key={state.name} state={state} log={log.name} onDone={handlers.refetch} />
      ))}
      {consumers.value?.map((state) => (
        <ConsumerCard key={state.name} state={state} log={log} onDone={consumers.refetch} />
      ))}
      {!handlers.value && !handlers.error && <p class="card soft">Asking the leader for handlers …</p>}
      {handlers.value && !hasHandlers && consumers.value?.length === 0 && (
        <p class="card soft">Handlers and consumers of this log appear here.</p>
      )}
      <Refresh of={handlers} />
    </>
  );
}

/** The handlers of a log, as far as the token may know. */
const handlersOf = (client: Timberline, log: string, signal: AbortSignal) =>
  client
    .handlers({ log, signal })
    .catch((error) => (isProblem(error, "forbidden") ? [] : Promise.reject(error)));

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
  const trimmed = trimmedText([state], log.earliest);
  return (
    <ReaderCard kind="Consumer" name={name} state={trimmed ? "stopped" : isLeased ? "active" : "idle"}>
      <div class="row">
        <dl class="facts grow">
          <Fact name="Lag">{lagOf(log, position)}</Fact>
          <Fact name="Next record">{position.toLocaleString("en")}</Fact>
        </dl>
        {allows("append", log.name) && (
          <ChangeButton change={move(client.log(log.name), state)} onDone={onDone} />
        )}
      </div>
      {isLeased && (
        <p class="state">
          The lease of <code>{visible(lease.holder)}</code> ends <Time at={lease.until} />.
        </p>
      )}
      {trimmed && <p class="state bad">{trimmed}</p>}
    </ReaderCard>
  );
}

const move = (log: Log, { name, position }: ConsumerState): Change => ({
  name: "Move",
  says: `The workers of ${name} continue at another record. If it is an earlier one, they get records again. This is refused while a worker has the lease.`,
  fields: (
    <Field label="Next record" name="position" type="number" required min={0} defaultValue={position} />
  ),
  run: (fields) => log.consumer(name).move(Number(fields.position)),
});
