/**
 * The steps that bring back what handlers had in one log. A handler's progress refers to the old cluster's
 * Raft indexes, so it is not restored. Each log gets an explicit cursor instead.
 */
import { currentCursor, type HandlerSource, withoutLog } from "../handlers/position.ts";
import { type Cursor, encodeValue, type Timer } from "../handlers/state.ts";
import { batchOf } from "../log/entry-codec.ts";
import type { HandlerStep } from "../log/types.ts";
import type { FoundLog } from "./found-logs.ts";
import type { FoundHandler } from "./handlers.ts";
import type { LogRow } from "./sections.ts";

/** What is restored: all logs, one log under its own name, or one log under another name. */
export type Extent = "cluster" | "log" | "copy";

/** Finds the positions in one log that a leader would look up in its storage, while the rows pass by. */
export class HandlerPositions implements Pick<HandlerSource, "seek" | "endAt"> {
  readonly #byIndex = new Map<number, number>();
  readonly #byTime = new Map<number, number>();

  constructor({ handlers }: FoundLog) {
    for (const { control, passes } of handlers) {
      for (const { index } of passes.watermarks) this.#byIndex.set(index, 0);
      this.#byTime.set(control.from, 0);
      const from = passes.replay?.from;
      if (from !== undefined && "timestamp" in from) this.#byTime.set(from.timestamp, 0);
    }
  }

  /** The rows may come in any order, and more than once. */
  add({ index, entry }: LogRow): void {
    const batch = batchOf(entry);
    const end = batch === null ? 0 : entry.start + batch.count;
    for (const [upTo, known] of this.#byIndex) if (index <= upTo && end > known) this.#byIndex.set(upTo, end);
    for (const [time, known] of this.#byTime)
      if (entry.timestamp < time && end > known) this.#byTime.set(time, end);
  }

  readonly endAt = (index: number): number => this.#byIndex.get(index) ?? 0;
  readonly seek = (timestamp: number): number => this.#byTime.get(timestamp) ?? 0;
}

/** A copy gets no letters, timers or outputs, because they would repeat those of the original. */
export function* handlerSteps(
  log: FoundLog,
  { seek, endAt }: HandlerPositions,
  extent: Extent,
): Generator<HandlerStep> {
  for (const found of log.handlers) {
    const { name: handler, control, incarnation, passes, appState } = found;
    const common = { handler, hasTargets: extent === "cluster" };
    const values = [...valuesOf(log, found, extent)];
    for (const [kind, value] of values) yield { kind, ...common, value: encodeValue(value) };
    if (log.deleted && found.cursor === null && values.length === 0) continue;

    const newest = currentCursor(found.cursor, { control, incarnation, tail: log.tail, seek, endAt }, passes);
    const value = encodeValue(cursorAtEnd(log, newest, extent));
    yield { kind: "cursor", ...common, value, state: log.deleted ? null : appState };
  }
}

function* valuesOf(log: FoundLog, { incarnation, results, letters, timers }: FoundHandler, extent: Extent) {
  for (const page of log.deleted ? [] : results) if (page.length > 0) yield ["results", page] as const;
  if (extent === "copy") return;
  for (const page of letters) if (page.length > 0) yield ["letters", page] as const;
  // A timer to its own log ends with the incarnation that set it.
  const hasEnded = ({ log: source, output, createdAt }: Timer): boolean =>
    output.log === source && (log.deleted || createdAt !== incarnation.state.changedAt.incarnation);
  for (const timer of timers.toSorted((a, b) => (a.id < b.id ? -1 : 1)))
    if (!hasEnded(timer)) yield ["timer", timer] as const;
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
