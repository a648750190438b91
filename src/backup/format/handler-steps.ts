/** The steps that bring back what handlers had in one log. */
import { currentCursor, type HandlerSource, withoutLog } from "../../handlers/rules/position.ts";
import type { Cursor, Timer } from "../../handlers/rules/state.ts";
import { encodeValue } from "../../handlers/rules/typed-metadata.ts";
import type { HandlerStep, StoredBatch } from "../../log/types.ts";
import type { FoundHandler, FoundLog } from "./found-logs.ts";

/** What is restored: all logs, one log under its own name, or one log under another name. */
export type Extent = "cluster" | "log" | "copy";

/** Finds the positions that a leader would look up in its storage, while the batches pass by. */
export class HandlerPositions implements Pick<HandlerSource, "seek"> {
  readonly #byTime = new Map<number, number>();

  constructor({ handlers }: FoundLog) {
    for (const { control, passes } of handlers) {
      this.#byTime.set(control.from, 0);
      const from = passes.replay?.from;
      if (from !== undefined && "timestamp" in from) this.#byTime.set(from.timestamp, 0);
    }
  }

  /** The batches must come in order. */
  add({ start, count, timestamp }: StoredBatch): void {
    for (const time of this.#byTime.keys()) if (timestamp < time) this.#byTime.set(time, start + count);
  }

  readonly seek = (timestamp: number): number => this.#byTime.get(timestamp) ?? 0;
}

/** A copy gets no letters, timers or outputs, because they would repeat those of the original. */
export function* handlerSteps(
  log: FoundLog,
  { seek }: HandlerPositions,
  extent: Extent,
): Generator<HandlerStep> {
  for (const found of log.handlers) {
    const { name: handler, control, incarnation, passes, appState } = found;
    const common = { handler, hasTargets: extent === "cluster" };
    for (const [kind, value] of valuesOf(log, found, extent))
      yield { kind, ...common, value: encodeValue(value) };
    const newest = currentCursor(found.cursor, { control, incarnation, tail: log.tail, seek }, passes);
    const value = encodeValue(cursorAtEnd(log, newest, extent));
    yield { kind: "cursor", ...common, value, state: log.deleted ? null : appState };
  }
}

function* valuesOf(log: FoundLog, { incarnation, results, letters, timers }: FoundHandler, extent: Extent) {
  for (const group of inGroups(results)) yield ["results", group] as const;
  if (extent === "copy") return;
  for (const group of inGroups(letters)) yield ["letters", group] as const;
  // A timer to its own log ends with the incarnation that set it.
  const hasEnded = ({ log: source, output, createdAt }: Timer): boolean =>
    output.log === source && (log.deleted || createdAt !== incarnation.state.changedAt.incarnation);
  for (const timer of timers) if (!hasEnded(timer)) yield ["timer", timer] as const;
}

/** What one step takes. A larger value goes alone. */
const GROUP_MAX = { values: 100, bytes: 65_536 };

function* inGroups<Value extends object>(values: Iterable<Value>): Generator<readonly Value[]> {
  let group: Value[] = [];
  let bytes = 0;
  for (const value of values) {
    const { length } = encodeValue(value);
    if (group.length === GROUP_MAX.values || (group.length > 0 && bytes + length > GROUP_MAX.bytes)) {
      yield group;
      group = [];
      bytes = 0;
    }
    group.push(value);
    bytes += length;
  }
  if (group.length > 0) yield group;
}

/**
 * Moves a cursor back to the restored tail. Suppose that it is at 100, and a salvage has the log up to 80.
 * The next 20 records to be appended would never be handled.
 */
function cursorAtEnd({ tail, deleted }: FoundLog, cursor: Cursor, extent: Extent): Cursor {
  const { position, replay } = cursor;
  const outbox = extent === "copy" ? null : cursor.outbox;
  const kept = { ...cursor, outbox, redrives: extent === "cluster" ? cursor.redrives : [] };
  if (deleted) return withoutLog(kept);
  if (position > tail) return { ...withoutLog(kept), position: tail };
  const inside = { ...kept, replay: replay && { ...replay, until: Math.min(replay.until, tail) } };
  return position < tail ? inside : { ...inside, suspects: null, lostCalls: 0 };
}
