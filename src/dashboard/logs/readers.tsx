import { useEffect, useMemo } from "preact/hooks";
import type { ConsumerState } from "../../client/consumer.ts";
import { isProblem } from "../../client/errors.ts";
import type { Log } from "../../client/log.ts";
import type { LogDescription } from "../../client/log-description.ts";
import type { SubscriptionState } from "../../client/subscription.ts";
import type { Timberline } from "../../client/timberline.ts";
import { shardsIn } from "../../client/wording/health.ts";
import { trimmedText } from "../../client/wording/settings.ts";
import { wokenBy } from "../../client/wording/subscriptions.ts";
import { count, visible } from "../../client/wording/text.ts";
import { useClusterState, useTroubles } from "../cluster-state.tsx";
import { HandlerCard } from "../handlers.tsx";
import { useQuery } from "../hooks.ts";
import { useSession } from "../session.ts";
import { type Change, ChangeButton, Fact, Failure, Field, ReaderCard, Refresh, Time } from "../widgets.tsx";

/** How often the consumers are asked for, ms. Asking wakes no node. */
const everyMs = 5_000;
/** The most subscriptions beside a log. Each takes a request. */
const subscriptionsMax = 10;
/** How often handlers and subscriptions are asked for after a change of the log. The question itself may write (decision 32). */
const refetchesMax = 4;

/** The handlers, subscriptions and consumers of a log, and how far they are. */
export function Readers({ of: log }: { readonly of: LogDescription }) {
  const { client, isUserActive } = useSession();
  const { value: status } = useClusterState();
  const consumers = useQuery(
    (signal) => Array.fromAsync(client.log(log.name).consumers({ consistency: "local", signal })),
    log.name,
    everyMs,
  );
  const woken = useQuery((signal) => wokenFor(client, log.name, signal), log.name);
  const { handlers = [], subscriptions = [], more = 0, tail = 0 } = woken.value ?? {};
  const hasWoken = handlers.length + subscriptions.length > 0;
  // This question wakes the cluster. So it is repeated only after a write, and only for a person who is there.
  const written = status ? shardsIn(status).reduce((sum, shard) => sum + shard.commitIndex, 0) : log.tail;
  const causes = [log.tail, log.timestamp, useTroubles(), isUserActive, hasWoken];
  const budget = useMemo(() => ({ left: refetchesMax }), causes);
  useEffect(() => {
    if (isUserActive && (hasWoken || woken.error) && budget.left-- > 0) woken.refetch();
  }, [written, budget]);
  return (
    <>
      <Failure of={woken.error ?? consumers.error} />
      {handlers.map((state) => (
        <HandlerCard key={state.name} state={state} log={log.name} onDone={woken.refetch} />
      ))}
      {subscriptions.map((state) => (
        <SubscriptionCard key={state.id} state={state} log={{ ...log, tail }} />
      ))}
      {more > 0 && <a href="#/subscriptions">{count(more, "more subscription")}</a>}
      {consumers.value?.map((state) => (
        <ConsumerCard key={state.name} state={state} log={log} onDone={consumers.refetch} />
      ))}
      {!woken.value && !woken.error && (
        <p class="card soft">Asking the leader for handlers and subscriptions …</p>
      )}
      {woken.value && !hasWoken && consumers.value?.length === 0 && (
        <p class="card soft">Handlers, subscriptions and consumers of this log appear here.</p>
      )}
      <Refresh of={woken} />
    </>
  );
}

/** Whom a log wakes, as far as the token may know. The tail of this moment is kept, because a later tail would feign a lag. */
async function wokenFor(client: Timberline, log: string, signal: AbortSignal) {
  const [handlers, listed, { tail }] = await Promise.all([
    client
      .handlers({ log, signal })
      .catch((error) => (isProblem(error, "forbidden") ? [] : Promise.reject(error))),
    client.subscriptions({ log, signal }),
    client.log(log).describe({ signal }),
  ]);
  const asked = listed.slice(0, subscriptionsMax).map(({ id }) => client.subscription(id).get({ signal }));
  return { handlers, subscriptions: await Promise.all(asked), more: listed.length - asked.length, tail };
}

interface CardProps<State> {
  readonly state: State;
  readonly log: LogDescription;
}

const lagOf = ({ tail }: LogDescription, next: number): string =>
  Math.max(0, tail - next).toLocaleString("en");

function SubscriptionCard({ state, log }: CardProps<SubscriptionState>) {
  const link = state.logs.find(({ name }) => name === log.name);
  const trouble = useClusterState().value?.unhealthySubscriptions?.find(({ id }) => id === state.id);
  return (
    <ReaderCard kind="Subscription" name={visible(state.id)} state={trouble?.state ?? state.status}>
      <dl class="facts">
        <Fact name="Lag">{link ? lagOf(log, link.from) : "not linked yet"}</Fact>
        <Fact name="Wakes">{visible(wokenBy(state))}</Fact>
      </dl>
      {state.lastError && <pre>{state.lastError}</pre>}
    </ReaderCard>
  );
}

function ConsumerCard({ state, log, onDone }: CardProps<ConsumerState> & { readonly onDone: () => void }) {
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
