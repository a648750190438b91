/** The state of handlers in a backup, and what a restore makes of it. Checkpoints are left out. */
import { EARLIER_INCARNATION } from "../handlers/restore.ts";
import {
  blankCursor,
  type Control,
  type Cursor,
  decodeValue,
  encodeValue,
  type Letter,
} from "../handlers/state.ts";
import type { Slots } from "../log/slot.ts";
import type { HandlerStep } from "../log/types.ts";
import type { FoundLog, FoundProgress } from "./found-logs.ts";

/** What one shard has stored. After a split, that includes stale copies for the logs of the other half. */
export interface FoundHandlers {
  readonly slots: Slots;
  readonly controls: ReadonlyMap<string, Control>;
  /** By the name of the log, and then by that of the handler. */
  readonly progress: ReadonlyMap<string, ReadonlyMap<string, FoundProgress>>;
}

/** Sorts the metadata entries of a shard's `HANDLERS_LOG`. See `keys` in `../handlers/state.ts`. */
export function handlersIn(metadata: ReadonlyMap<string, Uint8Array>, slots: Slots): FoundHandlers {
  const controls = new Map<string, Control>();
  const progress = new Map<string, Map<string, FoundProgress>>();
  for (const [key, value] of metadata) {
    const [kind, handler = "", log = "", ...rest] = key.split(" ");
    if (kind === "control") controls.set(handler, decodeValue(value));
    if (kind !== "cursor" && kind !== "letter") continue;
    const ofLog = progress.get(log) ?? new Map<string, FoundProgress>();
    const found = ofLog.get(handler) ?? { cursor: blankCursor, letters: new Map() };
    progress.set(log, ofLog.set(handler, found));
    if (kind === "cursor") found.cursor = decodeValue(value);
    else found.letters.set([log, ...rest].join(" "), decodeValue<Letter>(value));
  }
  return { slots, controls, progress };
}

/** One control for each handler, which fits any number of shards. `shards` is in the order of the slots. */
export function mergedControls(shards: Iterable<FoundHandlers>): ReadonlyMap<string, Control> {
  const merged = new Map<string, Control>();
  for (const { slots, controls } of shards)
    for (const [handler, control] of controls) {
      const other = merged.get(handler) ?? { ...control, secrets: [] };
      merged.set(handler, {
        createdAt: Math.min(control.createdAt, other.createdAt),
        from: Math.min(control.from, other.from),
        secrets: [...other.secrets, ...secretsWithin(control, slots)],
        isPaused: (control.changedAt > other.changedAt ? control : other).isPaused,
        replay: (control.replay?.at ?? 0) > (other.replay?.at ?? 0) ? control.replay : other.replay,
        resumedAt: Math.max(control.resumedAt, other.resumedAt),
        changedAt: Math.max(control.changedAt, other.changedAt),
      });
    }
  return merged;
}

/** The first key also counts for the slots before it: see `secretOf`. */
function secretsWithin({ secrets }: Control, { from, until }: Slots): Control["secrets"] {
  const first = secrets.findLastIndex(([slot], at) => slot <= from || at === 0);
  return secrets
    .slice(first)
    .map(([slot, secret], at) => [at === 0 ? from : slot, secret] as const)
    .filter(([slot]) => slot < until);
}

/** What is restored: all logs, one log under its own name, or one log under another name. */
export type Extent = "cluster" | "log" | "copy";

/**
 * The steps that bring back the letters and cursors of a log. A copy gets only the positions, because its
 * letters and outputs would repeat those of the original.
 */
export function* handlerSteps(log: FoundLog, extent: Extent): Generator<HandlerStep> {
  for (const [handler, { cursor: stored, letters }] of log.handlers) {
    const isCurrent = stored.log === log.id && !log.deleted;
    const all = extent === "copy" ? [] : [...letters, ...(stored.outbox?.letters ?? [])];
    for (const [id, letter] of new Map(all)) {
      if (letter === null || (log.hasLaterChanges && letter.seq >= log.tail)) continue;
      const emits = letter.emits || letters.get(id)?.emits === true;
      yield { kind: "letter", handler, value: encodeValue({ ...letter, emits }) };
    }
    const isAfterPoint = stored.log === log.id && log.hasLaterChanges && stored.position > log.tail;
    const outbox = extent === "copy" || isAfterPoint ? null : stored.outbox;
    const cursor: Cursor = {
      ...(isCurrent ? clamped(stored, log) : ofEarlierIncarnation(stored, log)),
      outbox: outbox && { ...outbox, letters: [] },
      replay: stored.replay?.log === log.id ? stored.replay : null,
      redrives: extent === "cluster" ? stored.redrives : [],
    };
    yield {
      kind: "cursor",
      handler,
      value: encodeValue(cursor),
      isCurrent,
      hasTargets: extent === "cluster",
    };
  }
}

/**
 * A backup has only the newest cursor, which may be past the restore point. New records will get those
 * positions, and must not be skipped or taken for a replay.
 */
function clamped(cursor: Cursor, { tail }: FoundLog): Cursor {
  const isAtEnd = cursor.position >= tail;
  return {
    ...cursor,
    position: Math.min(cursor.position, tail),
    emitsFrom: Math.min(cursor.emitsFrom, tail),
    singlyUntil: Math.min(cursor.singlyUntil, tail),
    lostCalls: isAtEnd ? 0 : cursor.lostCalls,
    retry: isAtEnd ? null : cursor.retry,
  };
}

/** Such a cursor only says which expired records the handler has missed: see `expiredGap`. */
function ofEarlierIncarnation({ log, position }: Cursor, { state: { expired } }: FoundLog): Cursor {
  if (expired === undefined || log === 0) return blankCursor;
  const cursor = { ...blankCursor, log: EARLIER_INCARNATION };
  if (log > expired.log) return { ...cursor, position: expired.until };
  const isInside = log === expired.log || (expired.from <= position && position < expired.until);
  return { ...cursor, position: isInside ? position : expired.from };
}
