/** What all billed loads share. */

import { timeSortedId } from "../../../../src/client/appending.ts";
import {
  defineHandler,
  type HandlerContext,
  type HandlerOptions,
  type HandlerRecord,
} from "../../../../src/handlers/runner/definition.ts";
import { reportedHandlers } from "../../../../src/handlers/wire/envelope.ts";
import { encodeRecords, type RawRecord } from "../../../../src/log/records.ts";
import type { Command } from "../../../../src/log/types.ts";
import type { BilledShard } from "../billed-shard.ts";
import { options } from "./machine.ts";
import { type Bill, mapBill } from "./world.ts";

export const DAY_MS = 86_400_000;

export type Run = (record: HandlerRecord, context: HandlerContext) => unknown;

export const handler = (
  run: Run,
  terms: Partial<HandlerOptions> & { readonly state?: object } = {},
  name = "h",
) => defineHandler(name, { logs: "in/*", ...terms }, { form: "record", run });

const utf8 = new TextEncoder();

export const recordOf = (json: unknown, rest: Partial<RawRecord> = {}) => ({
  count: 1,
  records: encodeRecords([
    { format: "json", headers: [], value: utf8.encode(JSON.stringify(json)), ...rest },
  ]),
});

/** An id with the length of a UUID. Ids sort by `share`, which is in [0, 1). */
export const idAt = (share: number): string =>
  Math.floor(share * 2 ** 48)
    .toString(16)
    .padStart(12, "0")
    .repeat(3);

/** An id as the client makes it, but with a random part that each run repeats. */
export const clientId = (at: number, share: number): string =>
  timeSortedId(at).slice(0, -24) + idAt(share).slice(0, 24);

/** Runs any number of commands, and waits for all that follows from them. */
export async function runAll(shard: BilledShard, commands: readonly Command[]): Promise<void> {
  for (let at = 0; at < commands.length; at += 500) {
    shard.send(commands.slice(at, at + 500));
    await shard.rest();
  }
}

/** Throws unless the handlers have done all their work. A handler that hangs would be cheap. */
export function checkHandled({ leader }: BilledShard): void {
  const handlers = reportedHandlers(leader.report());
  if (handlers === null || handlers.some(({ lag, openLetters, timers }) => lag + openLetters + timers > 0))
    throw new Error(`Work is left: ${JSON.stringify(handlers)}`);
}

/** A bill has at least this many actions, since a shard that often sleeps has small checkpoints. */
const ACTIONS_MIN = 1_000;

/**
 * The mean bill of an action, from the end of one checkpoint on all nodes to the end of a later one. It
 * begins after two checkpoints, once the write-ahead log reuses its rows.
 */
export async function steadyBill(
  shard: BilledShard,
  checkpoints: number,
  act: (at: number) => Promise<void>,
): Promise<Bill> {
  const { sums } = shard.world;
  let actions = 0;
  let goal = sums.checkpoints;
  const run = async (count: number): Promise<void> => {
    for (let left = count, end = actions + ACTIONS_MIN; left > 0 || actions < end; left -= 1) {
      goal += 3;
      const overdueAt = actions + 2 * options.store.replayMax.rows;
      while (sums.checkpoints < goal && actions < overdueAt) await act(actions++);
      if (sums.checkpoints < goal) throw new Error("A checkpoint is overdue.");
    }
  };
  await run(2);
  const before = actions;
  const bill = await shard.billOf(() => run(checkpoints));
  await shard.rest();
  checkHandled(shard);
  return mapBill((item) => bill[item] / (actions - before));
}
