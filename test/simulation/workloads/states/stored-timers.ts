/** Compares the timers that the shards have stored with the model. */

import { isDeepStrictEqual } from "node:util";
import { handlerKeys } from "../../../../src/handlers/rules/keys.ts";
import type { Timer } from "../../../../src/handlers/rules/state.ts";
import { continuesTransaction } from "../../../../src/log/entry-codec.ts";
import { LAYER_LOG } from "../../../../src/log/limits.ts";
import { slotOf } from "../../../../src/log/slot.ts";
import { require } from "../../checks/finding.ts";
import { decodeBatch } from "../../clients/payload.ts";
import type { Ledger } from "../../cluster/ledger.ts";
import type { Oracle } from "../../cluster/oracle.ts";
import { epochMs } from "../../world/wall-clock.ts";
import { itemsOf, valuesIn } from "../handlers/stored.ts";
import { DISTANT_MS } from "./lot-code.ts";
import { HANDLER } from "./shapes.ts";
import type { TimerModel } from "./timer-model.ts";

const family = handlerKeys.timers(HANDLER);

const isDistant = (time: number): boolean => time > epochMs + DISTANT_MS / 2;

const recordOf = ({ output }: Timer): number => decodeBatch(output.records)[0] ?? -1;

/** The records of a log's timers in all shards, or of those that `counts` selects. */
export const storedTimers = (
  { ledgers }: Oracle,
  log: string,
  counts = (_: Timer) => true,
): readonly number[] =>
  ledgers
    .flatMap((ledger) => valuesIn(ledger, family))
    .filter((timer) => timer.log === log && counts(timer))
    .map(recordOf);

/** Returns null once a log has only distant timers and dead letters left. Otherwise it says why not. */
export function unfinishedTimers(oracle: Oracle, model: TimerModel, name: string): string | null {
  const log = oracle.find(name);
  const distant: number[] = [];
  if (log?.deleted === false) {
    const timers = model.timersAtEnd(log);
    if (typeof timers === "string") return timers;
    for (const setting of timers.values()) {
      if (isDistant(setting.dueAt)) distant.push(setting.record);
      else if (setting.periodMs !== null || !model.hasFailed(log, setting))
        return `${name} waits for ${JSON.stringify(setting)}`;
    }
  }
  // Unlike an erasure, a deletion leaves a timer stored until it is due.
  const living = log?.deleted === false ? log.state.changedAt.incarnation : null;
  const stored = storedTimers(oracle, name, ({ createdAt, at }) => createdAt === living || !isDistant(at));
  const isEqual = isDeepStrictEqual(stored.toSorted(), distant.toSorted());
  return isEqual ? null : `${name} has stored the timers [${stored}], not [${distant}]`;
}

/** Checks the end of each transaction of a shard. Throws `Finding`. */
export function checkOneTimerEach(ledger: Ledger, model: TimerModel): void {
  const known = new Map<Uint8Array, string>();
  const nameOf = (timer: Timer): string =>
    `${model.settings.get(recordOf(timer))?.name} of ${timer.log} (${timer.createdAt})`;
  for (const entry of ledger.entries.values().filter((one) => !continuesTransaction(one))) {
    const names = new Set<string>();
    for (const [id, value] of itemsOf(ledger.version(LAYER_LOG, entry.index), family)) {
      const name = known.get(value) ?? nameOf(family.at(id).decode(value));
      require(!names.has(name), "a name has one stored timer", () =>
        `${name} at ${entry.index} of ${ledger.shard}`);
      known.set(value, name);
      names.add(name);
    }
  }
}

/** Whether a new shard got timers for its own logs. */
export function beganWithTimers(ledger: Ledger): boolean {
  const timers = itemsOf(ledger.version(LAYER_LOG, ledger.initializedAt), family);
  return timers.some(([id, value]) => ledger.beganWith(slotOf(family.at(id).decode(value).log)));
}
