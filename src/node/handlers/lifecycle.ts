/**
 * Keeps the handlers' positions right when a log loses records, ends, or is restored (decision 43).
 *
 * A position is usually derived from a log's rows. Suppose that a trim removes records that a handler has not
 * got yet. Afterwards nothing would show that they were missed. So the trim's transaction stores a cursor.
 */

import { gapLetter, type LetterChange, opening } from "../../core/handlers/letters.ts";
import { handles } from "../../core/handlers/plan.ts";
import { type HandlerSource, isReadable, reachedBy, withoutLog } from "../../core/handlers/position.ts";
import { placeOf, skipGap } from "../../core/handlers/results.ts";
import { formatOf } from "../../core/log/format-of.ts";
import { isExpired, isIncomplete } from "../../core/log/state.ts";
import type { LogEntry, LogState } from "../../core/log/types.ts";
import type { Incarnation } from "../../core/log/view.ts";
import type { NewEntry, ProposeResult } from "../propose.ts";
import type { Cursors } from "./cursors.ts";
import { changeLetters } from "./letters.ts";
import { waitsFor } from "./retention.ts";
import type { HandlerStore } from "./store.ts";
import { expiredTimers } from "./timer-operations.ts";

/** Changes a handler's cursor in memory. Returns the letters to open, or null if nothing has to be stored. */
type Rule = (cursors: Cursors, source: HandlerSource) => readonly LetterChange[] | null;

/** Proposes an entry together with what it means for each handler, even one that is no longer in the code. */
export function proposeWithHandlers(store: HandlerStore, proposal: NewEntry): ProposeResult {
  const { logs, propose, raft } = store.deps;
  const { name, entry } = proposal;
  const before = "state" in entry && store.handlers.length > 0 ? logs.incarnation(name) : null;
  const rule = before && !before.deleted && store.owns(name) ? ruleFor(entry, before) : null;
  if (rule === null) return propose(proposal);
  const { role } = raft.state;
  if (!raft.admitsTransaction)
    return role.name === "leader" && role.transfer === null ? "busy" : "not-leader";
  let result: ProposeResult = "upgrade-in-progress";
  store.transaction(() => {
    const changed = new Map<Cursors, readonly LetterChange[]>();
    for (const handler of store.handlers) {
      const source = store.source(handler, name);
      const letters = source && rule(store.cursorsOf(handler), source);
      if (letters !== null) changed.set(store.cursorsOf(handler), letters);
    }
    result = propose({ ...proposal, continues: changed.size > 0 });
    for (const [cursors, letters] of changed) changeLetters(cursors, letters);
    return changed.keys();
  }, formatOf(entry));
  return result;
}

const firstRow = ({ earliest, archived }: LogState): number => Math.max(earliest, archived);

function ruleFor(entry: LogEntry, before: Incarnation): Rule | null {
  if (!("state" in entry)) return null;
  // A new log can replace one that has expired without an entry.
  if (entry.kind === "delete" || entry.kind === "create") return endLog;
  if (isIncomplete(before)) return isIncomplete(entry) ? null : finishRestore;
  const until = firstRow(entry.state);
  const losesRows = until > firstRow(before.state) || entry.state.earliest > before.state.earliest;
  if (!losesRows) return null;
  return (cursors, source) =>
    skipTrimmed(cursors, source, entry.state.earliest) ?? keepPosition(cursors, source, until);
}

/** Only a forced trim passes a handler with state (`retention.ts`). So its operator has accepted the gap. */
function skipTrimmed(cursors: Cursors, source: HandlerSource, earliest: number): ReturnType<Rule> {
  const { store, handler } = cursors;
  const { control, incarnation } = source;
  const isTrim = earliest > incarnation.state.earliest;
  if (!isTrim || !control.hasState || !waitsFor(store, handler, incarnation.name)) return null;
  if (cursors.peek(source).position >= earliest) return null;
  const item = cursors.load(incarnation.name, source);
  const { cursor, letters } = skipGap(item.cursor, incarnation, earliest, store.deps.host.now());
  cursors.move(item, cursor);
  return letters;
}

const hasEverHandled = ({ progress }: Cursors, log: string): boolean =>
  progress.watermarks.some((watermark) => handles(watermark, log));

function keepPosition(cursors: Cursors, source: HandlerSource, until: number): ReturnType<Rule> {
  const { name } = source.incarnation;
  if (!hasEverHandled(cursors, name)) return null;
  const item = cursors.loaded.get(name);
  // If the position stayed in memory, the next leader would report these records as missed.
  if (item?.isChanged && item.cursor.position >= until) return [];
  if (cursors.peek(source).position >= until) return null;
  if (item === undefined ? cursors.explicit(name) !== null : item.isSaved) return null;
  cursors.wake(cursors.load(name, source));
  return [];
}

/** The watermark has passed the restored records. With a blank cursor, the handler starts at `from`. */
const finishRestore: Rule = (cursors, source) => {
  const { name } = source.incarnation;
  if (!hasEverHandled(cursors, name)) return null;
  cursors.wake(cursors.load(name, source));
  return [];
};

/** Records and timers that expire get a dead letter. Those of a log that is deleted on purpose don't. */
const endLog: Rule = (cursors, source) => {
  const { logs, host } = cursors.store.deps;
  const { incarnation } = source;
  const { id, name, state } = incarnation;
  const now = host.now();
  const letters: LetterChange[] = [];
  const watermark = cursors.progress.watermarks.at(-1);
  if (
    watermark &&
    handles(watermark, name) &&
    isReadable(incarnation) &&
    isExpired(state, logs.tail(id), now)
  ) {
    const place = placeOf(incarnation, reachedBy(cursors.peek(source)), now);
    if (place.seq < source.tail) letters.push(opening(gapLetter(place, source.tail, "expired")));
    letters.push(...expiredTimers(cursors, incarnation));
  }
  if (cursors.explicit(name) === null) return letters.length > 0 ? letters : null;
  const item = cursors.load(name, source);
  cursors.move(item, withoutLog(item.cursor));
  return letters;
};
