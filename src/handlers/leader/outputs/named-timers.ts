/**
 * Fires a named timer (decision 67). The next tick is stored together with the record of this one. So no
 * failure of the handler, and no operator who skips a record, can end a series.
 */

import { sourceKeys } from "../../rules/keys.ts";
import { type TimerName, tickOutput } from "../../rules/named-timers.ts";
import { type DeliveryOutcome, deliveryOutcomeOf, outputAppendCommand } from "../../rules/outputs.ts";
import { type HandlerSource, isReadable } from "../../rules/position.ts";
import { type Series, type SeriesStep, seriesStepAt } from "../../rules/series.ts";
import type { Output, Repeat, Timer } from "../../rules/state.ts";
import type { HandlerStore } from "../metadata/store.ts";
import { readTimerNames } from "../metadata/timer-names.ts";
import { newTimerId, writeTimer } from "../metadata/timers.ts";
import { appendInThisShard } from "./relay.ts";

interface Firing {
  readonly store: HandlerStore;
  readonly source: HandlerSource;
  readonly timer: Timer;
  readonly listed: TimerName;
}

/** A verdict, and what changes in the list of names. */
type Fired = { readonly verdict: DeliveryOutcome } & Partial<Pick<TimerName, "timerId" | "firedSeq">>;

const DROPPED: DeliveryOutcome = { kind: "stored" };

/**
 * Appends a named timer's record to its log. Call it in a transaction that then removes the timer. If the
 * append has to wait, nothing is written.
 */
export function fireNamedTimer(store: HandlerStore, timer: Timer): DeliveryOutcome {
  const { handler, log, repeat } = timer;
  const source = store.source(handler, log);
  // A restore brings a log's timers before their names.
  if (source === null || !isReadable(source.incarnation)) return deliveryOutcomeOf("log-incomplete");
  const names = readTimerNames(store.cursorsOf(handler), log);
  const listed = names.find(({ timerId }) => timerId === timer.id);
  // The deletion of a handler removes its names before its timers.
  if (listed === undefined) return DROPPED;

  const firing = { store, source, timer, listed };
  const { verdict, ...change } = repeat ? fireTick(firing, repeat) : append(firing, timer.output);
  if (verdict.kind === "delayed") return verdict;
  const timers = names.map((one) => (one === listed ? { ...one, timerId: null, ...change } : one));
  store.put(sourceKeys.names(handler, log), { timers });
  return verdict;
}

function append({ store, source, timer }: Firing, output: Output): Fired {
  const firedSeq = source.tail;
  const verdict =
    appendInThisShard(store, outputAppendCommand(output, null), timer) ?? deliveryOutcomeOf("moved");
  return verdict.kind === "stored" ? { verdict, firedSeq } : { verdict };
}

/** A log only refuses a tick for good, as when it is closed. That ends the series, with one dead letter. */
function fireTick(firing: Firing, repeat: Repeat): Fired {
  const { store, source, timer, listed } = firing;
  const cursors = store.cursorsOf(timer.handler);
  const step = stepOrError({ at: timer.at, repeat }, store.deps.host.now());
  if (typeof step === "string") return { verdict: { kind: "refused", why: step } };

  // Suppose that the handler is paused for a day. The tick that waits in the log stands for all later ones.
  const isWaiting = listed.firedSeq !== null && cursors.peek(source).position <= listed.firedSeq;
  const fired = isWaiting ? { verdict: DROPPED } : append(firing, tickOutput(timer.output, step));
  if (fired.verdict.kind !== "stored") return fired;
  if (!isWaiting) store.deps.quotas.charge(timer.log, 1);

  const id = newTimerId(cursors, step.next.at);
  writeTimer(cursors, { ...timer, id, ...step.next });
  return { ...fired, timerId: id };
}

/** The runner has checked the schedule. But if a newer library rejects it, that must not stop the shard. */
function stepOrError(series: Series, now: number): SeriesStep | string {
  try {
    return seriesStepAt(series, now);
  } catch (error) {
    return `the timer's schedule has no next time (${error})`;
  }
}
