import { appendCommand, createCommand } from "../../../src/log/state.ts";
import type { Command } from "../../../src/log/types.ts";
import type { Ground } from "../clients/client.ts";
import { logName } from "../clients/log-names.ts";
import { encodeBatch } from "../clients/payload.ts";

/** No client uses these numbers. */
const [source, fork] = [logName("forked", 105), logName("forked", 106)];

/**
 * A fork begins inside a batch, and holds records that its source then gives up. It may let go of them too.
 * Random clients rarely get that far. The final checks show whether exactly the needed records are left.
 */
export function holdRecords(
  { world, histories }: Ground,
  commit: (command: Command) => void,
  pause: () => void,
): void {
  const { random } = world;
  const append = (name: string, seq: number): void => {
    const records = histories.newRecords(2);
    histories.invoke(histories.log(name), records, null);
    const batch = { count: 2, records: encodeBatch(records, random) };
    // `commit` may send a command several times.
    commit(appendCommand(name, batch, { producer: { id: name, epoch: 0, seq } }));
  };
  const giveUp = (name: string): void =>
    commit(
      random.chance(0.6) ? { kind: "trim", name, before: random.between(2, 5) } : { kind: "delete", name },
    );

  commit(createCommand(source));
  for (const seq of [0, 1, 2]) append(source, seq);
  commit(createCommand(fork, { fork: { sourceName: source, anchor: 3, subOffset: 0, at: null } }));
  append(fork, 0);
  // Gives the archive time to take some of the records.
  pause();
  giveUp(source);
  if (random.chance(0.5)) giveUp(fork);
}
