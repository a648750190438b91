/**
 * The steps that bring back what handlers had in one log. A handler's progress refers to the old cluster's
 * Raft indexes, so it is not restored. Each log gets an explicit cursor instead.
 *
 * A backup has only the newest cursor and state, which may be past the restore point. The cursor then moves
 * back to the log's end, and the handler rebuilds the state from the restored records.
 */
import { handles } from "../handlers/plan.ts";
import { currentCursor, type HandlerSource, withoutLog } from "../handlers/position.ts";
import { type Cursor, encodeValue, type Timer } from "../handlers/state.ts";
import { batchOf } from "../log/entry-codec.ts";
import type { HandlerStep } from "../log/types.ts";
import type { FoundLog } from "./found-logs.ts";
import type { FoundHandler } from "./handlers.ts";
import type { LogRow } from "./sections.ts";

/** What is restored: all logs, one log under its own name, or one log under another name. */
export type Extent = "cluster" | "log" | "copy";

/** Whether a handler's state may include records after the restore point. */
export function hasLaterState(log: FoundLog, { control, cursor, stateBefore }: FoundHandler): boolean {
  const before = cursor?.replay?.isRebuild ? cursor.position : stateBefore;
  return control.hasState && !log.deleted && log.hasLaterChanges && before > log.tail;
}

/** Whether the state at the restore point is unknown, and the records to rebuild it are trimmed. */
const isStateLost = (log: FoundLog, handler: FoundHandler): boolean =>
  hasLaterState(log, handler) && Math.min(log.state.earliest, log.tail) > log.state.start;

/** A handler that would go on with a wrong state if the log were restored as `name`. */
export function handlerWithLostState(log: FoundLog, name: string): string | undefined {
  const reads = ({ passes }: FoundHandler) =>
    name === log.name || passes.watermarks.some((one) => handles(one, name));
  return log.handlers.find((handler) => isStateLost(log, handler) && reads(handler))?.name;
}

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
    if (isStateLost(log, found)) continue;
    const { name: handler, control, incarnation, passes, appState } = found;
    const common = { handler, hasTargets: extent === "cluster" };
    const values = [...valuesOf(log, found, extent)];
    for (const [kind, value] of values) yield { kind, ...common, value: encodeValue(value) };
    if (log.deleted && found.cursor === null && values.length === 0) continue;

    const newest = currentCursor(found.cursor, { control, incarnation, tail: log.tail, seek, endAt }, passes);
    const cursor = cursorAtEnd(log, newest, extent);
    const isRebuilt = hasLaterState(log, found);
    const results = appState?.results.filter(isRestoredIn(log)) ?? [];
    const state = appState && encodeValue({ state: isRebuilt ? null : appState.state, results });
    const value = encodeValue(isRebuilt ? rebuilding(log, cursor) : cursor);
    yield { kind: "cursor", ...common, value, state: log.deleted ? null : state };
  }
}

const isRestoredIn =
  ({ hasLaterChanges, tail }: FoundLog) =>
  ({ seq }: { readonly seq: number }): boolean =>
    !hasLaterChanges || seq < tail;

/** The results, letters and timers of the records up to the restore point. */
function* valuesOf(log: FoundLog, { results, letters, timers }: FoundHandler, extent: Extent) {
  const isRestored = isRestoredIn(log);
  for (const page of log.deleted ? [] : results)
    if (page.some(isRestored)) yield ["results", page.filter(isRestored)] as const;
  if (extent === "copy") return;
  for (const page of letters) if (page.some(isRestored)) yield ["letters", page.filter(isRestored)] as const;
  // A timer to its own log ends with the incarnation that set it.
  const hasEnded = ({ log: source, output, createdAt }: Timer): boolean =>
    output.log === source && (log.deleted || createdAt !== log.state.createdAt);
  for (const timer of timers.toSorted((a, b) => (a.id < b.id ? -1 : 1)))
    if (isRestored(timer.output) && !hasEnded(timer)) yield ["timer", timer] as const;
}

/**
 * Moves a cursor back to the restored tail. Suppose that it is at 100, and the log is restored up to 80. The
 * next 20 records to be appended would never be handled.
 */
function cursorAtEnd({ tail, deleted, hasLaterChanges }: FoundLog, cursor: Cursor, extent: Extent): Cursor {
  const { position, replay } = cursor;
  // If the cursor is past the restore point, its outbox may have outputs of records that are not restored.
  const outbox = extent === "copy" || (hasLaterChanges && position > tail) ? null : cursor.outbox;
  const kept = { ...cursor, outbox, redrives: extent === "cluster" ? cursor.redrives : [] };
  if (deleted) return withoutLog(kept);
  if (position > tail) return { ...withoutLog(kept), position: tail };
  const inside = { ...kept, replay: replay && { ...replay, until: Math.min(replay.until, tail) } };
  return position < tail ? inside : { ...inside, suspects: null, lostCalls: 0 };
}

function rebuilding({ state: { start } }: FoundLog, cursor: Cursor): Cursor {
  const until = cursor.replay?.until ?? cursor.position;
  const replay = { until, emits: false, state: null, isRebuild: true } as const;
  return { ...withoutLog(cursor), position: start, replay: until > start ? replay : null };
}
