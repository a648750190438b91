/**
 * How a leader restores the state of handlers from a backup.
 *
 * The controls are written first, with every handler paused, so that none runs on a half-restored cluster.
 * Each log then gets the rest before it is complete (`handlers/leader/requests/restore.ts`). Finally the
 * controls are written again, which resumes the handlers that were running.
 */

import {
  CodecError,
  listCodec,
  nullable,
  objectCodec,
  pairCodec,
  toBoolean,
  toBytes,
  toText,
} from "../../base/packed.ts";
import { type RestoredKind, restoredKinds } from "./key-table.ts";
import type { HandlerControl } from "./state.ts";

/** The value of a `LayerStep`: some of what one handler had in the log. */
export interface HandlerStep {
  readonly handler: string;
  /** Whether the targets of outputs come from the same backup, and so still know their producers. */
  readonly hasTargets: boolean;
  readonly values: readonly StepValue[];
  /** An encoded `Cursor`. Only the handler's last step has one. */
  readonly cursor: Uint8Array | null;
}

/** A key's value, as it was stored. The key follows from it. */
export type StepValue = readonly [kind: RestoredKind, value: Uint8Array];

/** The most values in one step of a restore. Each may become an entry, all in one transaction. */
export const STEP_VALUES_MAX = 100;

export const handlerStepCodec = objectCodec<HandlerStep>({
  handler: toText,
  hasTargets: toBoolean,
  values: listCodec(pairCodec(toRestoredKind, toBytes)),
  cursor: nullable(toBytes),
});

function toRestoredKind(field: unknown): RestoredKind {
  const kind = restoredKinds.find((name) => name === field);
  if (kind === undefined) throw new CodecError("expected a kind of key");
  return kind;
}

/**
 * The control to write at the beginning or the end of a restore. The end has the higher stamp, so a repeated
 * beginning can't pause the handler again.
 */
export function controlForRestorePhase(phase: "begin" | "end", control: HandlerControl): HandlerControl {
  if (phase === "begin") return { ...control, isPaused: true, changedAt: control.changedAt + 1 };
  // The logs with a backlog were parked during the pause, and only a resume brings them back.
  return { ...control, resumedAt: control.changedAt + 2, changedAt: control.changedAt + 2 };
}

/**
 * Whether two controls descend from the same one, as their secrets show. Only then can their stamps be
 * compared.
 */
export const hasSameOrigin = (a: HandlerControl, b: HandlerControl): boolean =>
  String(a.secrets) === String(b.secrets);

/** The control to store, or null to keep the current one. An operator's pause outlasts the restore. */
export function restoredControl(
  present: HandlerControl | undefined,
  given: HandlerControl,
): HandlerControl | null {
  if (present === undefined) return given;
  if (hasSameOrigin(present, given)) return present.changedAt < given.changedAt ? given : null;
  if (!present.isPaused) return given;
  // The handler was paused in this cluster before the restore began. Adding 1 to the stamp of `begin` gives
  // the stamp of `end`, so `end` doesn't count as newer, and can't resume the handler.
  return { ...given, isPaused: true, changedAt: Math.max(present.changedAt, given.changedAt + 1) };
}
