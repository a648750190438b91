import type { Log } from "../../client/log.ts";
import { trimmedText } from "../../wording/settings.ts";
import { useAnswer } from "../hooks.ts";
import { useAllows } from "../session.ts";
import { type Change, ChangeButton, Failure, Time } from "../widgets.tsx";

/** How often the consumers are asked for, ms. Asking wakes no node. */
const everyMs = 5_000;

interface ConsumersProps {
  readonly log: Log;
  /** The log's first record. */
  readonly earliest: number;
  /** The log's next sequence number. */
  readonly tail: number;
}

/** How far the workers of a log are, and which one has the lease; nothing if the log has no consumers. */
export function Consumers({ log, earliest, tail }: ConsumersProps) {
  const { value, error, again } = useAnswer(
    (signal) => Array.fromAsync(log.consumers({ consistency: "local", signal })),
    log.name,
    everyMs,
  );
  const mayMove = useAllows()("append", log.name);
  if (!value?.length) return <Failure of={error} />;
  const warning = trimmedText(value, earliest);
  return (
    <section aria-labelledby="consumers">
      <h2 id="consumers">Consumers</h2>
      <Failure of={error} />
      {warning && <p class="state warning">{warning}</p>}
      <div class="table">
        <table>
          <thead>
            <tr>
              <th>Name</th>
              <th class="number">Next record</th>
              <th class="number">Behind</th>
              <th>Worker</th>
              <td />
            </tr>
          </thead>
          <tbody>
            {value.map(({ name, position, lease }) => (
              <tr key={name}>
                <td class="head">{name}</td>
                <td class="number" data-unit="is next">
                  {position.toLocaleString("en")}
                </td>
                <td class="number" data-unit="behind">
                  {Math.max(0, tail - position).toLocaleString("en")}
                </td>
                <td>
                  {lease === null || lease.until < Date.now() ? (
                    <span class="soft">no worker</span>
                  ) : (
                    <>
                      <code>{lease.holder}</code>, lease ends <Time at={lease.until} />
                    </>
                  )}
                </td>
                <td class="acts">{mayMove && <ChangeButton change={move(log, name, position, again)} />}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  );
}

const move = (log: Log, name: string, position: number, onDone: () => void): Change => ({
  name: "Move",
  says: `The workers of ${name} continue at another record. If it is an earlier one, they get records again. This is refused while a worker has the lease.`,
  fields: (
    <label>
      Next record
      <input name="position" type="number" required min={0} defaultValue={String(position)} />
    </label>
  ),
  run: async (fields) => {
    await log.consumer(name).move(Number(fields.get("position")));
    onDone();
  },
});
