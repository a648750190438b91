import type { Histories, LogHistory } from "../clients/history.ts";
import { isDeletable, isLinear } from "../clients/log-names.ts";
import type { Coverage } from "../world/trace.ts";
import { judgeObservation, judgeWrite } from "./consumers.ts";
import { Finding, require } from "./finding.ts";
import { checkHistory } from "./linearizability.ts";
import { checkObservation } from "./observations.ts";
import type { Replay } from "./replay.ts";

/** Checks all answers that were given about one log. */
export function judgeHistory(replay: Replay, history: LogHistory): void {
  const { name } = history;
  for (const { record, appended } of history.acknowledgements) {
    const batch = replay.batches.get(appended.index);
    const isThere = batch?.term === appended.term && batch.records[appended.start - batch.start] === record;
    require(isThere, "acknowledged for ever", () => `record ${record} is not at entry ${appended.index}`);
    const closed = replay.incarnation(name, appended.index)?.at(appended.index)?.closed;
    require(closed === appended.closed, "closed for ever", () =>
      `entry ${appended.index} left ${name} ${closed === true ? "closed" : "open"}`);
  }
  for (const { index, tail } of history.tails) {
    const was = replay.tailAt(name, index);
    require(was === tail, "reads are prefixes", () =>
      `${name} had tail ${was} at entry ${index}, not ${tail}`);
  }
  for (const observation of history.logObservations) checkObservation(replay, observation);
  judgeConsumers(replay, history);
  const incarnations = replay.names.get(name)?.length ?? 0;
  if (isLinear(name)) {
    // The records of a deletable log still are in one order, over all of its incarnations.
    const problem = checkHistory(history, replay.incarnation(name)?.records ?? []);
    if (problem !== null) throw new Finding("linearizability", `${name}: ${problem}`);
    require(isDeletable(name) || incarnations <= 1, "replay", () =>
      `${name} has ${incarnations} incarnations`);
  }
}

function judgeConsumers(replay: Replay, { name, consumerWrites, consumerObservations }: LogHistory): void {
  const incarnation = replay.incarnation(name);
  if (incarnation === null) return;
  for (const write of consumerWrites) judgeWrite(incarnation, write);
  for (const observation of consumerObservations) judgeObservation(incarnation, observation);
}

/**
 * Every batch was asked for by a client, or by several that share an entry. It is there once, and was not
 * refused.
 */
export function judgeBatches(replay: Replay, histories: readonly LogHistory[], coverage: Coverage): void {
  const asked = new Map(
    histories.flatMap(({ appends }) => appends).map((append) => [append.records[0], append]),
  );
  for (const [index, { records }] of replay.batches) {
    let left = records;
    while (left.length > 0) {
      const append = asked.get(left[0]);
      const part = left.slice(0, append?.records.length);
      const isRight =
        append !== undefined && append.outcome !== "failed" && String(append.records) === String(part);
      require(isRight, "appends", () =>
        `entry ${index} holds ${left}, which no client asked for, or not any more`);
      asked.delete(left[0]);
      left = left.slice(part.length);
      if (left.length > 0) coverage.count("reached: appends shared an entry");
    }
  }
}

/**
 * No command takes effect on an incarnation of a log, nor undoes a change of it, that is newer than the
 * command.
 */
export function judgeLateness(replay: Replay, { began }: Histories): void {
  for (const incarnation of [...replay.names.values()].flat()) {
    const requireNewer = (key: number | string | null, changedAt = incarnation.madeAt): void => {
      const beganAt = key === null ? undefined : began.get(key);
      require(beganAt === undefined || beganAt >= changedAt, "nothing comes back", () =>
        `${key} of ${beganAt} came to ${incarnation.name} after a change of ${changedAt}`);
    };
    const records = incarnation.batches.flatMap(({ index }) => replay.batches.get(index)?.records ?? []);
    // An append to the first log of a name was meant for no other one.
    if (replay.names.get(incarnation.name)?.[0] !== incarnation)
      for (const record of records) requireNewer(record);
    for (const changes of [incarnation.fences, incarnation.retentions])
      for (const [at, { value }] of changes.entries()) requireNewer(value, changes[at - 1]?.madeAt);
  }
}
