/** Tells the handlers when a log is trimmed or ends, in the transaction of that entry (decision 43). */

import { requiredFormat } from "../../../log/format-of.ts";
import { isBeingRestored, isExpired } from "../../../log/state.ts";
import type { LogEntry } from "../../../log/types.ts";
import type { Incarnation } from "../../../log/view.ts";
import type { NewEntry, ProposeResult } from "../../../node/layer/layer.ts";
import { mayHaveData } from "../../rules/admission.ts";
import { gapLetter, type LetterChange, openLetterChange } from "../../rules/letters.ts";
import { handlesLog } from "../../rules/plan.ts";
import { cursorAfterLogEnd, firstUnseenSeq, type HandlerSource, isReadable } from "../../rules/position.ts";
import { letterBaseFields, skipGap } from "../../rules/results.ts";
import { changeDeadLetters } from "../metadata/letters.ts";
import type { HandlerStore } from "../metadata/store.ts";
import { expiredTimerLetters } from "../requests/timer-operations.ts";
import type { Cursors } from "./cursors.ts";
import { retentionWaitsFor } from "./retention.ts";

/** Changes a handler's cursor in memory. Returns the letters to open, or null if nothing has to be stored. */
type Rule = (cursors: Cursors, source: HandlerSource) => readonly LetterChange[] | null;

/** Proposes an entry together with what it means for each handler, even one that is no longer in the code. */
export function proposeWithHandlers(store: HandlerStore, proposal: NewEntry): ProposeResult {
  const { logs, propose, whyNoTransaction } = store.deps;
  const { name, entry } = proposal;
  const before = "state" in entry && store.handlers.length > 0 ? logs.incarnation(name) : null;
  const rule = before && !before.deleted && store.owns(name) ? ruleFor(entry, before) : null;
  if (rule === null) return propose(proposal);
  let result: ProposeResult = whyNoTransaction() ?? "upgrade-in-progress";
  store.transaction(() => {
    const changed = new Map<Cursors, readonly LetterChange[]>();
    for (const handler of store.handlers) {
      const source = store.source(handler, name);
      const letters = source && rule(store.cursorsOf(handler), source);
      if (letters !== null) changed.set(store.cursorsOf(handler), letters);
    }
    result = propose({ ...proposal, continues: changed.size > 0 });
    for (const [cursors, letters] of changed) changeDeadLetters(cursors, letters);
    return changed.keys();
  }, requiredFormat(entry));
  return result;
}

function ruleFor(entry: LogEntry, before: Incarnation): Rule | null {
  if (!("state" in entry)) return null;
  // A new log can replace one that has expired without an entry.
  if (entry.kind === "delete" || entry.kind === "create") return endLog;
  const { earliest } = entry.state;
  if (isBeingRestored(before) || earliest === before.state.earliest) return null;
  return (cursors, source) =>
    skipTrimmed(cursors, source, earliest) ?? keepPosition(cursors, source, earliest);
}

/**
 * Moves the cursor of a handler with state past trimmed records. Only a forced trim removes records that it
 * has not handled (`retention.ts`), so an operator has accepted the gap.
 */
function skipTrimmed(cursors: Cursors, source: HandlerSource, earliest: number): ReturnType<Rule> {
  const { store, handler } = cursors;
  const { control, incarnation } = source;
  if (!control.hasState || !retentionWaitsFor(store, handler, incarnation.name)) return null;
  if (cursors.peek(source).position >= earliest) return null;
  const item = cursors.load(incarnation.name, source);
  const { cursor, letters } = skipGap(item.cursor, incarnation, earliest, store.deps.host.now());
  cursors.move(item, cursor);
  return letters;
}

/**
 * Stores a position that the next leader could not work out after the trim. Suppose that it is only in
 * memory. That leader would report handled records as missed. Or suppose that the first pass has not reached
 * the log. The handler would then begin after the trim, and report nothing.
 */
function keepPosition(cursors: Cursors, source: HandlerSource, earliest: number): ReturnType<Rule> {
  const { id, name } = source.incarnation;
  const { isChanged, saved } = cursors.find(name, source);
  if (saved.log === id) return isChanged && saved.position < earliest ? [] : null;
  if (!isChanged && !cursors.reads(name)) return null;
  cursors.wake(cursors.load(name, source));
  return [];
}

/** Records and timers that expire get a dead letter. Those of a log that is deleted on purpose don't. */
const endLog: Rule = (cursors, source) => {
  const { logs, host } = cursors.store.deps;
  const { incarnation, control } = source;
  const { id, name, state } = incarnation;
  const now = host.now();
  const letters: LetterChange[] = [];
  // Suppose that a leader stores a new handler or pattern, and is lost before the first pass. Its successor
  // may expire a log before it begins that pass.
  const { pattern, hasState } = control;
  const isDeclared = pattern !== null && handlesLog({ pattern }, name);
  const isOwed = cursors.reads(name) || isDeclared || (hasState && mayHaveData(control, name));
  if (isOwed && isReadable(incarnation) && isExpired(state, logs.tail(id), now)) {
    const place = letterBaseFields(incarnation, firstUnseenSeq(cursors.peek(source)), now);
    if (place.seq < source.tail) letters.push(openLetterChange(gapLetter(place, source.tail, "expired")));
    letters.push(...expiredTimerLetters(cursors, incarnation));
  }
  if (!cursors.loaded.has(name) && cursors.find(name, source).pending === null)
    return letters.length > 0 ? letters : null;
  const item = cursors.load(name, source);
  cursors.move(item, cursorAfterLogEnd(item.cursor));
  return letters;
};
