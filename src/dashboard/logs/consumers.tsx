import type { ConsumerState } from "../../client/consumer.ts";
import type { Log } from "../../client/log.ts";
import type { LogDescription } from "../../client/log-description.ts";
import { trimmedText } from "../../client/wording/settings.ts";
import { useQuery } from "../hooks.ts";
import { useSession } from "../session.ts";
import { type Change, ChangeButton, type Column, Failure, Field, Table, Time } from "../widgets.tsx";

/** How often the consumers are asked for, ms. Asking wakes no node. */
const everyMs = 5_000;

interface ConsumersProps {
  readonly log: Log;
  readonly description: LogDescription;
}

/** How far the workers of a log are, and which one has the lease; nothing if the log has no consumers. */
export function Consumers({ log, description: { earliest, tail } }: ConsumersProps) {
  const { value, error, refetch } = useQuery(
    (signal) => Array.fromAsync(log.consumers({ consistency: "local", signal })),
    log.name,
    everyMs,
  );
  const mayMove = useSession().allows("append", log.name);
  if (!value?.length) return <Failure of={error} />;
  const warning = trimmedText(value, earliest);
  const lagOf = ({ position }: ConsumerState): string => Math.max(0, tail - position).toLocaleString("en");
  const columns: readonly Column<ConsumerState>[] = [
    { title: "Name", class: "head", cell: ({ name }) => name },
    {
      title: "Next record",
      class: "number",
      cell: ({ position }) => position.toLocaleString("en"),
      unit: () => "is next",
    },
    { title: "Behind", class: "number", cell: lagOf, unit: () => "behind" },
    { title: "Worker", cell: workerOf },
    {
      class: "acts",
      cell: (consumer) => mayMove && <ChangeButton change={move(log, consumer)} onDone={refetch} />,
    },
  ];
  return (
    <section aria-labelledby="consumers">
      <h2 id="consumers">Consumers</h2>
      <Failure of={error} />
      {warning && <p class="state warning">{warning}</p>}
      <Table columns={columns} rows={value} by="name" />
    </section>
  );
}

function workerOf({ lease }: ConsumerState) {
  if (lease === null || lease.until < Date.now()) return <span class="soft">no worker</span>;
  return (
    <>
      <code>{lease.holder}</code>, lease ends <Time at={lease.until} />
    </>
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
