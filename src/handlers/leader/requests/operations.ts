/**
 * Serves an operator's requests about a handler, such as a pause, a replay or a redrive (a retry of dead
 * letters).
 */

import type { Declaration } from "../../rules/invocation.ts";
import { type Letter, letterId, letterPrefix, logOfLetter } from "../../rules/letters.ts";
import { literalPrefix } from "../../rules/pattern.ts";
import { handlesLog } from "../../rules/plan.ts";
import {
  appliesOldCall,
  awaitsStart,
  countReplayed,
  cursorAfterReplay,
  type HandlerSource,
  isReadable,
  isValidStart,
  skipsFailure,
} from "../../rules/position.ts";
import type { HandlerControl, Replay } from "../../rules/state.ts";
import type {
  HandlerAnswer,
  HandlerOperation,
  HandlerRefusal,
  HandlerRequest,
  HandlerResults,
} from "../../wire/requests.ts";
import type { Cursors } from "../cursors/cursors.ts";
import { pendingKeyCounts } from "../cursors/loaded-cursor.ts";
import { acceptOldCalls } from "../metadata/accepted.ts";
import type { Cleanup } from "../metadata/cleanup.ts";
import { changeDeadLetters, scanDeadLetters } from "../metadata/letters.ts";
import type { HandlerStore } from "../metadata/store.ts";
import { listOutcomes } from "./calls.ts";
import { writeRestoredControl } from "./restore.ts";
import { pageOfStates } from "./states.ts";
import { makeTimersDue, waitingTimers } from "./timer-operations.ts";

/** The most logs that one count covers. The node can do nothing else in the meantime. */
const PAGE_MAX = 500;

/** A page of letters ends once their outputs have this size. */
const OUTPUT_BYTES_MAX = 524_288;

/** The most pending redrives in one cursor. They must fit into its entry together with an outbox. */
const REDRIVES_MAX = 64;

type Operation<Kind> = HandlerOperation & { readonly kind: Kind };

/** An answer, or null if the leader did not accept all entries. The request can then be sent again. */
type Served = HandlerAnswer | null;

const result = (given: HandlerResults[keyof HandlerResults]): Served => ({ kind: "handler", result: given });
const refused = (reason: HandlerRefusal): Served => ({ kind: "handler-refused", reason });
const written = (isWritten: boolean): Served => (isWritten ? result(null) : null);

/** Decides a request as of the leader's last entry. The caller must not answer before that is committed. */
export function serveHandlerOperation(
  store: HandlerStore,
  cleanup: Cleanup,
  request: HandlerRequest,
): Served {
  const { handler: name, operation } = request;
  const handler = store.declaration(name);
  if (handler !== undefined && !store.register(handler)) return null;
  if (operation.kind === "delete") {
    if (handler !== undefined) return refused("handler-in-use");
    const isDone = cleanup.deleteSome(name);
    return isDone === null ? null : result({ isDone });
  }
  const mustDelete = operation.kind === "restore" && store.control(name)?.value.isDeleted;
  if (mustDelete && !cleanup.deleteSome(name)) return null;
  const control = store.control(name)?.value;
  if (operation.kind === "restore") return written(writeRestoredControl(store, name, operation.control));
  if (control === undefined) return refused("handler-not-found");
  // `at` orders operators' changes. Without this check, a delayed pause could undo a later resume.
  if ("at" in operation && operation.at < control.changedAt) return refused("overtaken");
  const change = (fields: Partial<HandlerControl>) =>
    written(store.writeControl(name, { ...control, ...fields }));
  const cursors = store.cursorsOf(name);

  switch (operation.kind) {
    case "describe":
      return result({
        changedAt: control.changedAt,
        isDeclared: handler !== undefined,
        hasState: control.hasState,
        isReplaying: isReplaying(cursors),
        index: store.deps.indexes.last,
        clock: store.deps.host.now(),
      });
    case "delete-uncovered": {
      if (handler?.pattern !== operation.pattern) return refused("other-pattern");
      if (control.pattern !== operation.pattern) return refused("handler-blocked");
      const isDone = cleanup.deleteUncovered(cursors, handler);
      return isDone === null ? null : result({ isDone });
    }
    case "pause":
      return change({ isPaused: true, changedAt: operation.at });
    case "resume":
      return change({ isPaused: false, resumedAt: operation.at, changedAt: operation.at });
    case "letters":
      return result(listLetters(cursors, operation));
    case "calls":
      return result({ outcomes: listOutcomes(store, name, operation) });
    case "timers":
      return result(waitingTimers(cursors, operation));
    case "states": {
      if (store.whyNotAdmitted(name) !== null) return refused("handler-blocked");
      const page = pageOfStates(cursors, operation);
      return page && result(page);
    }
    case "fire": {
      const fired = makeTimersDue(cursors, operation);
      return fired && result(fired);
    }
    case "dismiss":
      return written(dismiss(cursors, operation.ids));
    case "redrive":
      return handler ? redrive(cursors, operation.ids) : refused("handler-not-found");
    case "count":
      return handler ? countReplay(cursors, handler, operation) : refused("handler-not-found");
    case "replay":
      return handler ? replay(cursors, handler, operation) : refused("handler-not-found");
  }
}

/** Returns null unless the log exists in this shard and matches the handler's pattern. */
function sourceOf({ store }: Cursors, handler: Declaration, log: string): HandlerSource | null {
  const source = handlesLog(handler, log) ? store.source(handler.name, log) : null;
  return source !== null && isReadable(source.incarnation) ? source : null;
}

const hasPass = ({ progress }: Cursors): boolean => typeof progress.replay?.after === "string";

function isReplaying(cursors: Cursors): boolean {
  let { replaying } = cursors.progress.counts;
  for (const { cursor, pending, isIdle } of cursors.loaded.values())
    replaying += Number(cursor.replay !== null && !isIdle) - pendingKeyCounts(pending).replaying;
  return replaying > 0 || hasPass(cursors);
}

/** Why a log can't be moved, if it can't. A failing record can always be skipped. */
function whyNot(cursors: Cursors, source: HandlerSource, from: Replay["from"]): HandlerRefusal | null {
  const cursor = cursors.peek(source);
  if (awaitsStart(cursor, source)) return isValidStart(from, cursor, source) ? null : "replay-with-state";
  if (appliesOldCall(from, cursor)) return null;
  if (source.control.hasState) return skipsFailure(from, cursor, source) ? null : "replay-with-state";
  const { replay: running, retry } = cursor;
  const movesBack = countReplayed(from, cursor, source) > 0;
  // Suppose that a replay is at record 9 of 52, and someone asks for the last two again. That is not a skip.
  return running !== null && (movesBack || retry === null) ? "replay-in-progress" : null;
}

/** Why no replay can begin in one log or in all of them, whatever their positions. */
function whyNoReplay(cursors: Cursors, log: string | null): HandlerRefusal | null {
  if (log === null && cursors.store.controlOf(cursors.handler).hasState) return "replay-with-state";
  return (log === null ? isReplaying(cursors) : hasPass(cursors)) ? "replay-in-progress" : null;
}

function countReplay(
  cursors: Cursors,
  handler: Declaration,
  { log, from, after }: Operation<"count">,
): Served {
  const { logs } = cursors.store.deps;
  const range = { prefix: literalPrefix(handler.pattern), after, limit: PAGE_MAX };
  const names = log === null ? logs.names(range) : [log];
  const sources = names.flatMap((name) => sourceOf(cursors, handler, name) ?? []);
  const page = { logs: sources.length, next: names[PAGE_MAX - 1] ?? null };
  if (from === null) return result({ ...page, records: 0 });
  const obstacle = whyNoReplay(cursors, log);
  if (obstacle !== null) return refused(obstacle);
  let records = 0;
  for (const source of sources) {
    const refusal = whyNot(cursors, source, from);
    if (refusal !== null) return refused(refusal);
    records += countReplayed(from, cursors.peek(source), source);
  }
  return result({ ...page, records });
}

/** A job in flight is dropped and runs again, so a replay repeats exactly the records that were counted. */
function replay(
  cursors: Cursors,
  handler: Declaration,
  { log, at, from, emits }: Operation<"replay">,
): Served {
  const { store, progress } = cursors;
  const asked = { at, from, emits, pattern: log ?? handler.pattern, after: log === null ? "" : null };
  const source = log === null ? null : sourceOf(cursors, handler, log);
  if (log !== null && source === null) return result(null);
  if (progress.replay?.at === at) {
    const isRepeat = JSON.stringify({ ...progress.replay, after: asked.after }) === JSON.stringify(asked);
    return isRepeat ? result(null) : refused("overtaken");
  }
  const refusal = whyNoReplay(cursors, log) ?? (source && whyNot(cursors, source, from));
  if (refusal !== null) return refused(refusal);
  const isWritten = store.save(cursors, () => {
    store.writeControl(handler.name, { ...store.controlOf(handler.name), changedAt: at });
    cursors.update({ replay: asked });
    if (source !== null) {
      const item = cursors.load(source.incarnation.name, source);
      if (appliesOldCall(from, item.cursor)) acceptOldCalls(cursors, item.log, item.cursor.position);
      cursors.move(item, cursorAfterReplay(item.cursor, asked, source));
    } else
      for (const name of cursors.loaded.keys())
        if (cursors.queue.stateOf(name) === "active") cursors.load(name);
  });
  return written(isWritten);
}

function listLetters(cursors: Cursors, { log, seq, after, limit }: Operation<"letters">) {
  const letters: Letter[] = [];
  let bytes = 0;
  for (const letter of scanDeadLetters(
    cursors,
    log === null ? "" : letterPrefix(log, seq ?? undefined),
    after,
  )) {
    if (cursors.store.owns(letter.log)) letters.push(letter);
    bytes += letter.output?.records.length ?? 0;
    if (letters.length === limit || bytes >= OUTPUT_BYTES_MAX) return { letters, next: letterId(letter) };
  }
  return { letters, next: null };
}

function redrive(cursors: Cursors, ids: readonly string[]): Served {
  const { store } = cursors;
  const byLog = [...Map.groupBy(ids, logOfLetter)].filter(([log]) => store.owns(log));
  const queues = new Map(byLog.map(([log, own]) => [log, withRedrives(cursors, log, own)]));
  if ([...queues.values()].some(({ length }) => length > REDRIVES_MAX)) return refused("too-many-redrives");
  const addSome = (): void => {
    for (const [log, redrives] of queues) {
      if (cursors.fillsTransaction) return;
      queues.delete(log);
      // The request may come again after some of its transactions. Those must not use up the room again.
      if (JSON.stringify(cursors.find(log).cursor.redrives) === JSON.stringify(redrives)) continue;
      const item = cursors.load(log);
      cursors.set(item, { ...item.cursor, redrives });
      cursors.wake(item);
    }
  };
  while (queues.size > 0) if (!store.save(cursors, addSome)) return null;
  return result(null);
}

/** Adds letters to a log's queue of ranges. A range only grows if no other letter is in between. */
function withRedrives(cursors: Cursors, log: string, ids: readonly string[]) {
  const ranges = [...cursors.find(log).cursor.redrives];
  for (const id of ids) {
    if (ranges.some(({ after, last }) => after < id && id <= last)) continue;
    const newest = ranges.at(-1);
    const [next] = newest ? scanDeadLetters(cursors, letterPrefix(log), newest.last) : [];
    if (newest && next && letterId(next) === id) ranges.splice(-1, 1, { ...newest, last: id });
    // `after` is exclusive. An id without its last character sorts just before that id.
    else ranges.push({ after: id.slice(0, -1), last: id });
  }
  return ranges;
}

function dismiss(cursors: Cursors, ids: readonly string[]): boolean {
  const closings = ids.map((id) => [id, null] as const);
  return cursors.store.save(cursors, () => changeDeadLetters(cursors, closings));
}
