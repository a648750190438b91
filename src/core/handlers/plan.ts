/**
 * Decides what a handler does next in one log. These rules are pure, and `node/handlers/turn.ts` carries them
 * out.
 *
 * A handler only gets committed records, and gets them in order. If records that it should have handled were
 * trimmed or have expired, the plan reports a gap instead of skipping them silently.
 */
import { isInForce } from "../log/metadata.ts";
import { slotOfLog } from "../log/slot.ts";
import { isIncomplete } from "../log/state.ts";
import type { Incarnation } from "../log/view.ts";
import type { Declaration } from "./invocation.ts";
import { matchesGlob } from "./pattern.ts";
import { blankCursor, type Control, type Cursor, type Delay, type Replay, type RetryState } from "./state.ts";

/** A handler, and the committed part of one log that it reads. */
export interface HandlerSource {
  readonly handler: Declaration;
  readonly control: Control;
  /** The newest incarnation of the log's name, deleted or not. */
  readonly incarnation: Incarnation;
  readonly tail: number;
  /** The first record that was appended at this time or later, or the tail. */
  readonly seek: (timestamp: number) => number;
}

/** What to do next. Each step carries the cursor that it starts from, which may not be stored yet. */
export type PlannedStep = { readonly cursor: Cursor } & (
  | { readonly kind: "idle" }
  | { readonly kind: "store" }
  /** A null delay means waiting until an operator acts. */
  | { readonly kind: "wait"; readonly delay: Delay | null }
  /** The records from the cursor's position up to `until` are gone. */
  | { readonly kind: "gap"; readonly until: number; readonly error: string }
  | { readonly kind: "invoke"; readonly until: number }
);

/** Whether a handler gets the records of a log. The names of system logs begin with `_`. */
export const handles = ({ pattern }: Declaration, log: string): boolean =>
  !log.startsWith("_") && matchesGlob(pattern, log);

/**
 * How far a new handler's creation is backdated. Durable Objects get new code up to 30 seconds after the
 * Worker, so the new Worker may append records before the leader knows of the handler. A handler that starts
 * at the tail must still get those.
 */
const DEPLOYMENT_MS = 60_000;

export function firstControl({ from }: Declaration, secret: string, now: number): Control {
  const createdAt = Math.max(0, now - DEPLOYMENT_MS);
  return {
    createdAt,
    from: from === "tail" ? createdAt : from,
    secrets: [[0, secret]],
    isPaused: false,
    replay: null,
    resumedAt: 0,
    changedAt: 0,
  };
}

/** The secret from which the ids of a log's records are derived. */
export function secretOf({ control, incarnation }: HandlerSource): string {
  const slot = slotOfLog(incarnation);
  // The first secret also covers all earlier slots.
  return control.secrets.findLast(([first], at) => first <= slot || at === 0)?.[1] ?? "";
}

/** A retry state, unless an operator has resumed the handler since. */
export const unlessResumed = (retry: RetryState | null, { resumedAt }: Control): RetryState | null =>
  retry?.resumedAt === resumedAt ? retry : null;

/** Whether it is too early for the next attempt. */
export const mustWait = ({ backoff }: RetryState, now: number): boolean =>
  backoff === null || isInForce(backoff, now);

/** The next step for a log whose outbox is delivered. */
export function nextStep(stored: Cursor, source: HandlerSource, now: number): PlannedStep {
  const { control } = source;
  const step = work({ ...stored, retry: unlessResumed(stored.retry, control) }, source);
  const { kind, cursor } = step;
  if (kind === "idle" || kind === "store") return step;
  if (control.isPaused) return { kind: "wait", cursor, delay: null };
  const { retry } = cursor;
  return retry !== null && mustWait(retry, now) ? { kind: "wait", cursor, delay: retry.backoff } : step;
}

function work(stored: Cursor, source: HandlerSource): PlannedStep {
  const { handler, incarnation, tail } = source;
  // During a restore, the cursor can refer to an incarnation whose creation isn't committed yet.
  const isReady = !isIncomplete(incarnation) && stored.log <= incarnation.id;
  if (!isReady || !handles(handler, incarnation.name)) return { kind: "idle", cursor: stored };
  const expired = expiredGap(stored, source);
  if (expired !== null) return expired;
  if (incarnation.deleted) return { kind: "idle", cursor: stored };

  const cursor = positioned(stored, source);
  const { position, singlyUntil, emitsFrom } = cursor;
  const { earliest } = incarnation.state;
  if (stored.replay !== null || needsFirstCursor(stored, source)) return { kind: "store", cursor };
  if (position < earliest) return gap(cursor, earliest, "were trimmed");
  if (position >= tail) return { kind: "idle", cursor };
  const size = position < singlyUntil ? 1 : handler.maxBatchSize;
  // A batch emits as a whole or not at all, so it must not reach past the end of a replay.
  const end = position < emitsFrom ? Math.min(emitsFrom, tail) : tail;
  return { kind: "invoke", cursor, until: Math.min(position + size, end) };
}

function gap(cursor: Cursor, until: number, what: string): PlannedStep {
  const error = `Records ${cursor.position} to ${until - 1} ${what} before they were handled.`;
  return { kind: "gap", cursor, until, error };
}

/** The gap for records that expired with their log before they were handled, or null if there are none. */
function expiredGap(stored: Cursor, { incarnation, control }: HandlerSource): PlannedStep | null {
  const { expired } = incarnation.state;
  if (expired === undefined || stored.log > expired.log) return null;
  if (stored.log === 0 && expired.lastUsedAt < owedSince(control)) return null;
  // Several incarnations in a row may have expired, and the handler may have been in any of them.
  const first = stored.position < expired.until ? Math.max(stored.position, expired.from) : expired.from;
  const cursor = stored.log === expired.log ? stored : restarted(stored, expired.log, first);
  return cursor.position < expired.until ? gap(cursor, expired.until, "expired") : null;
}

/**
 * The time from which missing records count as a gap. A `from` of 0 means the earliest record that still
 * exists, so such a handler doesn't report what was lost before it was created.
 */
const owedSince = ({ from, createdAt }: Control): number => from || createdAt;

/**
 * Whether the log is new enough that the handler should get all its records. If some are already trimmed,
 * they are reported as a gap.
 */
const isOwedWhole = ({ incarnation, control }: HandlerSource): boolean =>
  incarnation.state.createdAt >= owedSince(control);

/**
 * Whether the starting position must be stored right away. In a log that is older than its handler, the
 * handler starts at a record that still exists. Suppose that a new record is then appended, and trimmed
 * before it is handled. Without a stored position, the start would simply move along and hide the loss.
 */
const needsFirstCursor = (stored: Cursor, source: HandlerSource): boolean =>
  stored.log !== source.incarnation.id && !isOwedWhole(source);

/** The cursor for the log's current incarnation, with any pending replays applied. */
export function positioned(stored: Cursor, source: HandlerSource): Cursor {
  const { incarnation, control } = source;
  const { id, state } = incarnation;
  let cursor = stored;
  if (cursor.log !== id) {
    const first = isOwedWhole(source) ? state.start : positionOf({ timestamp: control.from }, source);
    cursor = restarted(stored, id, first);
  }
  if (stored.replay?.log === id)
    cursor = replayed(cursor, stored.replay, positionOf(stored.replay.from, source));
  // A replay of all logs only moves back. It must not skip the backlog of a log that is behind.
  if (control.replay !== null && control.replay.at > cursor.replayedAt) {
    const position = Math.min(cursor.position, positionOf(control.replay.from, source));
    cursor = replayed(cursor, control.replay, position);
  }
  return { ...cursor, replay: null };
}

function restarted({ replay, redrives }: Cursor, log: number, position: number): Cursor {
  return { ...blankCursor, log, position, replay, redrives };
}

function replayed(cursor: Cursor, { at, emits }: Replay, position: number): Cursor {
  // If an earlier replay is still running, the cursor is behind the records that have already emitted.
  const emitsFrom = emits ? position : Math.max(cursor.emitsFrom, cursor.position);
  return { ...cursor, position, emitsFrom, singlyUntil: 0, lostCalls: 0, retry: null, replayedAt: at };
}

/** Where a replay begins. In a fork, a handler only gets the fork's own records, not the inherited ones. */
export function positionOf(from: Replay["from"], { incarnation, tail, seek }: HandlerSource): number {
  const { start, earliest } = incarnation.state;
  // The timestamp 0 means the earliest record, and needs no lookup.
  const wanted = "seq" in from ? from.seq : from.timestamp && seek(from.timestamp);
  return Math.min(tail, Math.max(wanted, start, earliest));
}
