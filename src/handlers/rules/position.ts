/** Where a handler is in one log: at its cursor, at its first record, or where a replay has moved it. */

import { isImported } from "../../log/epochs.ts";
import { isBeingRestored } from "../../log/state.ts";
import type { Incarnation } from "../../log/view.ts";
import { handlesLog } from "./plan.ts";
import {
  blankCursor,
  type Cursor,
  type HandlerControl,
  type HandlerProgress,
  type LogCursor,
  type LogScan,
  type PendingWork,
  type Replay,
} from "./state.ts";

/** One log, as a handler sees it. */
export interface HandlerSource {
  readonly control: HandlerControl;
  /** The newest incarnation of the log's name, deleted or not. */
  readonly incarnation: Incarnation;
  readonly tail: number;
  /** The first record of this time or later, or the tail. In the archive, it only finds a segment's start. */
  readonly seek: (timestamp: number) => number;
}

type Passes = Pick<HandlerProgress, "scans" | "replay">;

/** Whether a handler can get records from this incarnation. */
export const isReadable = (log: Incarnation): boolean => !log.deleted && !isBeingRestored(log);

const hasScanned = ({ after }: LogScan, name: string): boolean => after === null || name <= after;

/** Joins what is stored for the incarnation `log` and for its name. */
export function joinCursor(log: number, stored: LogCursor | null, pending: PendingWork | null): Cursor {
  const { outbox, redrives } = pending ?? blankCursor;
  return stored === null ? { ...blankCursor, outbox, redrives } : { ...stored, log, outbox, redrives };
}

/**
 * Where a handler starts in a log that it has not seen before. It is owed all records of a log that is new
 * enough, and reports those that are already trimmed. A `from` of 0 means the earliest record that still
 * exists, so such a handler doesn't report what was lost before it was created. A state would lack those
 * records, so a handler with state always meets the gap: see `effectsOfGap`.
 */
function firstPosition(source: HandlerSource, { scans }: Passes): Pick<Cursor, "position" | "notBefore"> {
  const { name, state } = source.incarnation;
  const { from, createdAt, hasState } = source.control;
  if (hasState && isImported(state)) return { position: state.start, notBefore: 0 };
  // A pass gives a cursor to each log that it finds. If one has passed this name and left none, the log was
  // created after that, even if a slow clock dates it earlier.
  const isNew =
    state.restored === null && scans.some((one) => handlesLog(one, name) && hasScanned(one, name));
  const isOwedWhole = isNew || state.createdAt >= (from || (hasState ? 0 : createdAt));
  return isOwedWhole ? { position: state.start, notBefore: 0 } : startOf({ timestamp: from }, source);
}

/** Where `from` is. In a fork, a handler only gets the fork's own records, not the inherited ones. */
function startOf(from: Replay["from"], source: HandlerSource): Pick<Cursor, "position" | "notBefore"> {
  const { start, earliest, archived } = source.incarnation.state;
  // The timestamp 0 means the earliest record, and needs no lookup.
  const wanted = "seq" in from ? from.seq : from.timestamp && source.seek(from.timestamp);
  const position = Math.min(source.tail, Math.max(wanted, start, earliest));
  return { position, notBefore: "timestamp" in from && position < archived ? from.timestamp : 0 };
}

/** What is left of a cursor when its log has ended. */
export const cursorAfterLogEnd = ({ outbox, redrives }: Cursor): Cursor => ({
  ...blankCursor,
  outbox,
  redrives,
});

/** Whether a replay of all logs has still to scan this one. */
const awaitsReplay = ({ replay }: Passes, name: string): boolean =>
  replay !== null && !hasScanned(replay, name) && handlesLog(replay, name);

/** A log's cursor, for its current incarnation and with any pending replay. Returns `stored` if it can. */
export function currentCursor(stored: Cursor, source: HandlerSource, passes: Passes): Cursor {
  const { id, name } = source.incarnation;
  if (!isReadable(source.incarnation)) return stored;
  const cursor =
    stored.log === id ? stored : { ...cursorAfterLogEnd(stored), log: id, ...firstPosition(source, passes) };
  if (awaitsStart(cursor, source)) return withoutReplay(cursor);
  if (source.control.hasState) return withStateStart(withoutReplay(cursor));
  const { replay } = passes;
  if (replay === null || cursor.replayedAt >= replay.at || !awaitsReplay(passes, name)) return cursor;
  // A replay of all logs only moves back. It must not skip the backlog of a log that is behind.
  const movesBack = countReplayed(replay.from, cursor, source) > 0;
  return movesBack ? cursorAfterReplay(cursor, replay, source) : { ...cursor, replayedAt: replay.at };
}

/**
 * Whether a state waits for an operator to say where it starts. Suppose that ten deposits are trimmed to the
 * last, exported and imported. The balance would be that of one. Even a whole log would count a named timer
 * twice: once as an imported record, and once when the handler sets it again.
 */
export const awaitsStart = ({ stateStart }: Cursor, { control, incarnation }: HandlerSource): boolean =>
  stateStart === null && control.hasState && isImported(incarnation.state);

const firstStart = ({ position }: Cursor, { incarnation }: HandlerSource): number =>
  Math.max(position, incarnation.state.earliest);

/** Whether a replay gives a state that `awaitsStart` a position that it can start at. */
export const isValidStart = (from: Replay["from"], cursor: Cursor, source: HandlerSource): boolean =>
  "seq" in from && firstStart(cursor, source) <= from.seq && from.seq <= source.tail;

export const importError = (cursor: Cursor, source: HandlerSource): string =>
  "This log was imported without its state. Set the state, and replay the log from the first record that " +
  `the state lacks. Or replay it from ${firstStart(cursor, source)} to compute a new state, which misses ` +
  "any earlier records, and repeats outputs and timers.";

const withStateStart = (cursor: Cursor): Cursor =>
  cursor.stateStart === null ? { ...cursor, stateStart: cursor.position } : cursor;

/**
 * Ends a replay, for a handler that has gained state in the middle of it. Otherwise the state would reflect
 * only some of the old records.
 */
function withoutReplay(cursor: Cursor): Cursor {
  if (cursor.replay === null) return cursor;
  return { ...cursorAfterLogEnd(cursor), log: cursor.log, position: firstUnseenSeq(cursor) };
}

/** The first record that the handler has never got. */
export const firstUnseenSeq = ({ position, replay }: Cursor): number =>
  Math.max(position, replay?.until ?? 0);

/** How many records a replay would repeat. */
export const countReplayed = (from: Replay["from"], { position }: Cursor, source: HandlerSource): number =>
  Math.max(0, position - startOf(from, source).position);

/**
 * The position just after what a log fails at: one record, or a gap. Null if neither fails. If a log waits
 * for a migration or a runner, a skip would lose a good record, and repair nothing.
 */
export function positionAfterFailure(cursor: Cursor, source: HandlerSource): number | null {
  if (awaitsStart(cursor, source)) return null;
  const { position, retry } = cursor;
  const isAtFault = retry !== null && (retry.attempts > 0 || retry.backoff === null);
  return isAtFault ? Math.max(position + 1, source.incarnation.state.earliest) : null;
}

/** Whether a move passes just what a log fails at. A running state allows this and `appliesOldCall`. */
export const skipsFailure = (from: Replay["from"], cursor: Cursor, source: HandlerSource): boolean =>
  "seq" in from && from.seq === positionAfterFailure(cursor, source);

/** Whether an operator asks for the call at which a log has stopped: see `AcceptedVersions.firstCall`. */
export const appliesOldCall = (from: Replay["from"], { position, retry }: Cursor): boolean =>
  "seq" in from && from.seq === position && retry?.reason === "old-call";

/** Moves a cursor back, or forward past some records. Only a move forward is allowed during a replay. */
export function cursorAfterReplay(
  cursor: Cursor,
  { at, from, emits }: Replay,
  source: HandlerSource,
): Cursor {
  const start = startOf(from, source);
  const until = cursor.position;
  const replay = start.position < until ? { at, until, emits } : cursor.replay;
  const moved = { ...cursor, ...start, suspects: null, lostCalls: 0, retry: null, replay, replayedAt: at };
  return awaitsStart(cursor, source) ? withStateStart(moved) : moved;
}
