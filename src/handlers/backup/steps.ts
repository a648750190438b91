/** The steps that bring back what a handler had in one log. `../leader/requests/restore.ts` takes them. */

import type { RestoredRecords } from "../../backup/layer.ts";
import { decodeWith, encodeWith } from "../../base/packed.ts";
import * as codecs from "../rules/codecs.ts";
import { keyKindNamed, restoreRulesOf } from "../rules/key-table.ts";
import { currentCursor, cursorAfterLogEnd } from "../rules/position.ts";
import { handlerStepCodec, STEP_VALUES_MAX, type StepValue } from "../rules/restore.ts";
import type { Cursor } from "../rules/state.ts";
import type { FoundHandler, UnseenHandler } from "./found-handlers.ts";

/** The times at which a cursor may have to start, if no pass or replay has reached its log yet. */
export function possibleStartTimes({ control, passes }: FoundHandler): readonly number[] {
  const from = passes.replay?.from;
  return from !== undefined && "timestamp" in from ? [control.from, from.timestamp] : [control.from];
}

/** Yields each `HandlerStep`, encoded. */
export function* handlerSteps(found: FoundHandler, records: RestoredRecords): Generator<Uint8Array> {
  const { name: handler, control, incarnation, passes } = found;
  const { extent, tail, seek } = records;
  const step = (values: readonly StepValue[], cursor: Uint8Array | null): Uint8Array =>
    encodeWith(handlerStepCodec, { handler, hasTargets: extent === "cluster", values, cursor });

  const source = { incarnation, isCopy: extent === "copy" };
  const isTaken = ([kind, bytes]: StepValue): boolean =>
    restoreRulesOf(kind).backup.takes(decodeWith(keyKindNamed(kind).codec, bytes), source);
  const taken = Map.groupBy(found.values.filter(isTaken), ([kind]) => restoreRulesOf(kind).restore.when);
  for (const group of inGroups(taken.get("before-cursor") ?? [])) yield step(group, null);

  const newest = currentCursor(found.cursor, { control, incarnation, tail, seek }, passes);
  const cursor = cursorAtEnd(newest, records, incarnation.deleted);
  yield step(taken.get("with-cursor") ?? [], encodeWith(codecs.cursor, cursor));
}

/** Keeps newer records from older code. No outcomes come with it, so all calls count as old ones. */
export function versionsStep({ name: handler, versions }: UnseenHandler): Uint8Array {
  const accepted: StepValue = ["accepted", encodeWith(codecs.accepted, { versions, firstCall: null })];
  return encodeWith(handlerStepCodec, { handler, hasTargets: false, values: [accepted], cursor: null });
}

/** What one step takes. A larger value goes alone. */
const GROUP_BYTES_MAX = 65_536;

function* inGroups(values: readonly StepValue[]): Generator<readonly StepValue[]> {
  let group: StepValue[] = [];
  let bytes = 0;
  for (const value of values) {
    const [, { length }] = value;
    if (group.length === STEP_VALUES_MAX || (group.length > 0 && bytes + length > GROUP_BYTES_MAX)) {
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
function cursorAtEnd(cursor: Cursor, { tail, extent }: RestoredRecords, isDeleted: boolean): Cursor {
  const { position, replay } = cursor;
  const outbox = extent === "copy" ? null : cursor.outbox;
  const kept = { ...cursor, outbox, redrives: extent === "cluster" ? cursor.redrives : [] };
  if (isDeleted) return cursorAfterLogEnd(kept);
  if (position > tail) return { ...cursorAfterLogEnd(kept), position: tail };
  const inside = { ...kept, replay: replay && { ...replay, until: Math.min(replay.until, tail) } };
  return position < tail ? inside : { ...inside, suspects: null, lostCalls: 0 };
}
