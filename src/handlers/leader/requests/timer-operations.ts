/** Lists a handler's timers, reports those that an expiry ends, and makes them due early. */

import type { Incarnation } from "../../../log/view.ts";
import { dueKey, dueQueues, parseDueTime } from "../../rules/due.ts";
import { handlerKeys } from "../../rules/keys.ts";
import { expiredTimerLetter, type LetterChange, openLetterChange } from "../../rules/letters.ts";
import type { Timer } from "../../rules/state.ts";
import type { HandlerOperation, HandlerResults } from "../../wire/requests.ts";
import type { Cursors } from "../cursors/cursors.ts";
import { rescheduleTimer } from "../metadata/timers.ts";
import { isToOwnLog } from "../outputs/timers.ts";

type Fire = HandlerOperation & { readonly kind: "fire" };

/** The most timers and bytes that one step reads. */
const STEP_MAX = 200;
const STEP_BYTES_MAX = 524_288;

export function waitingTimers(
  { store, handler }: Cursors,
  { log, after, limit }: HandlerOperation & { readonly kind: "timers" },
): HandlerResults["timers"] {
  const timers: Timer[] = [];
  let count = 0;
  let bytes = 0;
  for (const [id, timer] of store.scan(handlerKeys.timers(handler), log === null ? "" : `${log} `, after)) {
    if (store.owns(timer.log)) timers.push(timer);
    count += 1;
    bytes += timer.output.records.length;
    if (count === limit || bytes >= STEP_BYTES_MAX) return { timers, next: id };
  }
  return { timers, next: null };
}

/**
 * The dead letter for a log that expires before its timers to itself, if it has any. A log can have any
 * number of timers, so they share one letter, and only one page of them is read.
 */
export function expiredTimerLetters(cursors: Cursors, { name: log, state }: Incarnation): LetterChange[] {
  const { timers, next } = waitingTimers(cursors, { kind: "timers", log, after: null, limit: STEP_MAX });
  const own = timers.find((timer) => isToOwnLog(timer) && timer.createdAt === state.changedAt.incarnation);
  const timer = own ?? (next === null ? undefined : timers.at(-1));
  if (timer === undefined) return [];
  const due = new Date(timer.at).toISOString();
  const error = own
    ? `The log expired before its timer for ${due} fired. All its timers to itself are dropped.`
    : `The log expired with many timers waiting. Any to itself from ${due} on are dropped.`;
  return [openLetterChange(expiredTimerLetter(timer, error, cursors.store.deps.host.now()))];
}

/**
 * Makes the next timers due now. They keep their order, because the index sorts entries with the same time in
 * the order of their writes. Returns null if the leader accepts no entry.
 */
export function makeTimersDue(cursors: Cursors, operation: Fire): HandlerResults["fire"] | null {
  const { store, handler } = cursors;
  const now = store.deps.host.now();
  const page = inOrderOfFiring(cursors, operation);
  const timers = handlerKeys.timers(handler);
  const chosen: Timer[] = [];
  let next = page[STEP_MAX - 1]?.position ?? null;
  let bytes = 0;
  for (const { key, position } of page) {
    const id = timers.idOf(key);
    const stored = id === null ? null : timers.at(id).get(store.deps.logs);
    if (stored === null) continue;
    const { value: timer, version } = stored;
    const isEarly = now < timer.at && timer.at <= operation.dueBy;
    if (isEarly && version <= operation.setBy && store.owns(timer.log)) chosen.push({ ...timer, at: now });
    bytes += timer.output.records.length;
    if (bytes < STEP_BYTES_MAX) continue;
    next = position;
    break;
  }
  const reschedule = (): void => {
    for (const timer of chosen) rescheduleTimer(cursors, timer, now);
  };
  return chosen.length === 0 || store.save(cursors, reschedule) ? { count: chosen.length, next } : null;
}

/** The keys of the next timers. Without a log, those of other handlers are among them. */
function inOrderOfFiring({ store, handler }: Cursors, { log, dueBy, after }: Fire) {
  const { logs, host } = store.deps;
  if (log !== null) {
    const { prefix } = handlerKeys.timers(handler);
    return store.keys(`${prefix}${log} `, STEP_MAX, after).map((key) => ({ key, position: key }));
  }
  const range = { prefix: dueQueues.timers, after: after ?? dueKey("timers", host.now()), limit: STEP_MAX };
  return logs
    .due(range)
    .filter(({ due }) => parseDueTime(due) <= dueBy)
    .map(({ key, due }) => ({ key, position: due }));
}
