/**
 * Finds the state of handlers in a backup, and adapts it to the restored logs. Checkpoints are left out,
 * because they refer to the old cluster's Raft indexes.
 */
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
  /** Keyed by log name, and then by handler name. */
  readonly progress: ReadonlyMap<string, ReadonlyMap<string, FoundProgress>>;
}

/** Groups the metadata of a shard's `HANDLERS_LOG` by kind. See `keys` in `../handlers/state.ts`. */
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

/**
 * Merges each handler's controls into one, because the new cluster may be sharded differently. `shards` must
 * be in slot order.
 */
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

/** The secrets for a range of slots. The first secret also covers all earlier slots, as in `secretOf`. */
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
      // Skip closed letters, and letters for records after the restore point.
      if (letter === null || (log.hasLaterChanges && letter.seq >= log.tail)) continue;
      // A letter in the outbox replaces the stored one. If that one was to emit, the record's outputs are
      // still missing, so the new letter must keep `emits`.
      const emits = letter.emits || letters.get(id)?.emits === true;
      yield { kind: "letter", handler, value: encodeValue({ ...letter, emits }) };
    }
    // If the cursor is past the restore point, its outbox may have outputs of records that are not restored.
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
 * Moves a cursor back to the restored tail. A backup only has the newest cursor, which may be past the
 * restore point. Suppose that it is at 100, and the log is restored up to 80. The next 20 records to be
 * appended would never be handled.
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

/** A cursor for an earlier incarnation only records which expired records were missed: see `expiredGap`. */
function ofEarlierIncarnation({ log, position }: Cursor, { state: { expired } }: FoundLog): Cursor {
  if (expired === undefined || log === 0) return blankCursor;
  const cursor = { ...blankCursor, log: EARLIER_INCARNATION };
  if (log > expired.log) return { ...cursor, position: expired.until };
  const isInside = log === expired.log || (expired.from <= position && position < expired.until);
  return { ...cursor, position: isInside ? position : expired.from };
}
