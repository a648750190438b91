/**
 * Delivers a cursor's outbox: it stores the dead letters, and appends the outputs to their target logs.
 *
 * A leader can fail at any point, and the next one then delivers the whole outbox again. That is safe because
 * outputs are appended with a producer's numbers, so a target recognizes those that it already has. If an
 * output fails, the later ones for the same target wait, which keeps them in order.
 */
import { type HandlerSource, mustWait, unlessResumed } from "../../core/handlers/plan.ts";
import {
  appendOf,
  failedAgain,
  mayBeForgotten,
  unreachedAgain,
  whyUndelivered,
} from "../../core/handlers/results.ts";
import type { Outbox } from "../../core/handlers/state.ts";
import { decide } from "../../core/log/decide.ts";
import type { Outcome } from "../../core/log/outcome.ts";
import { hasSlot, slotOf } from "../../core/log/slot.ts";
import type { AppendCommand } from "../../core/log/types.ts";
import { DELIVERY_MS } from "../host.ts";
import { mustProposeAgain } from "../propose.ts";
import type { Coroutine, TurnContext } from "./turn-context.ts";
import type { TurnEnd } from "./work-queue.ts";

/** The most appends to other shards that one log has in flight. */
const PARALLEL_MAX = 16;

const TOO_OLD =
  "Outputs have waited for six days, so their log may no longer recognize a repeat. Resume to send them.";

/** Returns null once the whole outbox is delivered, and otherwise how the turn should end. */
export function* deliver(
  turn: TurnContext,
  source: HandlerSource,
  outbox: Outbox,
): Coroutine<TurnEnd | null> {
  const { store, handler, item } = turn;
  const now = turn.deps.host.now();
  const retry = unlessResumed(outbox.retry, source.control);
  item.isFailing ||= retry !== null;
  if (retry !== null && mustWait(retry, now)) return retry.backoff ?? "parked";

  for (const [id, letter] of outbox.letters)
    while (store.owns(item.log) && !store.writeLetter(handler.name, id, letter)) yield;

  // An operator who resumes after `TOO_OLD` accepts the risk of duplicates, so the six days start again.
  const isResumed = outbox.retry?.error === TOO_OLD && retry === null;
  const decidedAt = isResumed ? now : outbox.decidedAt;
  // An old outbox is retried instead of stopped for good, because it may only look old on this leader's
  // clock.
  const isTooOld = outbox.outputs.length > 0 && mayBeForgotten({ ...outbox, decidedAt }, now);
  const { outputs, error, isUnreached } = isTooOld
    ? { ...outbox, error: TOO_OLD, isUnreached: false }
    : yield* send(turn, outbox);
  if (error === null) {
    item.delivered = outbox.index;
    return null;
  }
  const failed = (isUnreached ? unreachedAgain : failedAgain)(retry, error, turn.resultContext(source));
  const rest = { ...outbox, decidedAt, outputs, letters: [], retry: failed };
  yield* turn.update((latest) => ({ ...latest, outbox: rest }));
  return "again";
}

/**
 * Appends the outputs, one at a time for each target. Returns the undelivered ones, the first error, and
 * whether another shard was unavailable.
 */
function* send(turn: TurnContext, outbox: Outbox) {
  const { host } = turn.deps;
  const left = new Set(outbox.outputs);
  const errors = new Map<string, string>();
  let isUnreached = false;
  const note = (output: Outbox["outputs"][number], error: string | null): void => {
    if (error === null) left.delete(output);
    else errors.set(output.log, `Earlier outputs are waiting for ${output.log} to accept them: ${error}`);
  };
  const remote: Outbox["outputs"][number][] = [];
  for (const output of outbox.outputs) {
    if (errors.has(output.log)) continue;
    const isBehind = remote.some(({ log }) => log === output.log);
    const error = isBehind ? "moved" : yield* appendHere(turn, appendOf(outbox, output));
    if (error === "moved") remote.push(output);
    else note(output, error);
  }
  // Wait for the cursor to commit. If an election undid it, the handler would run again and might emit
  // something else, but the other shard would keep the outputs of the first run.
  if (remote.length > 0) yield* turn.committed(turn.cursor.version);
  for (;;) {
    const open = remote.filter((output) => left.has(output) && !errors.has(output.log));
    const firsts = open.filter((output) => output === open.find(({ log }) => log === output.log));
    const wave = firsts.slice(0, PARALLEL_MAX);
    if (wave.length === 0) break;
    const starts = wave.map((output) => (done: (result: null) => void) => {
      host.handlers.append(appendOf(outbox, output), (answer: Outcome | string) => {
        isUnreached ||= typeof answer === "string";
        note(output, typeof answer === "string" ? answer : whyUndelivered(answer));
        done(null);
      });
    });
    yield* turn.call(DELIVERY_MS, starts);
  }
  const [error = null] = errors.values();
  return { outputs: [...left], error, isUnreached };
}

/**
 * Appends an output to a log of this shard. This need not wait for the cursor's commit: the output comes
 * later in the same Raft log, so it can't commit without the cursor. Returns null on success, `moved` if the
 * log belongs to another shard, and otherwise the reason for the refusal.
 */
function* appendHere({ deps, store }: TurnContext, command: AppendCommand): Coroutine<string | null> {
  const { logs, host, storageLimit, propose } = deps;
  for (;;) {
    const { slots } = store;
    if (!hasSlot(slots, slotOf(command.name))) return "moved";
    const now = host.now();
    const decision = decide(command, logs, now, now, { slots });
    if (decision.kind === "answer") return whyUndelivered(decision.outcome);
    if (!storageLimit.takes(decision.entry, command.records.length, logs)) return "storage-full";
    const { entry } = decision;
    const writes = entry.kind === "append" ? 1 : 0;
    if (!mustProposeAgain(propose({ by: "handler", name: command.name, entry, writes }))) return null;
    yield;
  }
}
