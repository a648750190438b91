/**
 * Decides what a handler does next in one log. These rules are pure, and `handlers/leader/turns/turn.ts`
 * carries them out.
 *
 * A handler only gets committed records, and gets them in order. If records that it should have handled were
 * trimmed, the plan reports a gap instead of skipping them silently.
 */
import { isLeaseValid } from "../../log/metadata.ts";
import { slotOfLog } from "../../log/slot.ts";
import type { Incarnation } from "../../log/view.ts";
import { PARKED } from "./due.ts";
import type { Declaration } from "./invocation.ts";
import { matchesGlob } from "./pattern.ts";
import type { Cursor, Delay, HandlerControl, RetryState } from "./state.ts";

export type PlannedStep =
  | { readonly kind: "idle" | "deliver" | "redrive" | "seek" | "end-replay" | "gap" }
  | { readonly kind: "wait"; readonly delay: Delay }
  | { readonly kind: "invoke"; readonly until: number };

/** The records that a handler can get now. */
export interface AvailableRecords {
  readonly earliest: number;
  /** 0 if the log is deleted, is being restored, or no longer matches the pattern. */
  readonly tail: number;
}

/** Whether a handler gets the records of a log. The names of system logs begin with `_`. */
export const handlesLog = ({ pattern }: Pick<Declaration, "pattern">, log: string): boolean =>
  !log.startsWith("_") && matchesGlob(pattern, log);

/**
 * How far a new handler's creation is backdated. Durable Objects get new code up to 30 seconds after the
 * Worker, so the new Worker may append records before the leader knows of the handler. A handler that starts
 * at the tail must still get those.
 */
const DEPLOYMENT_MS = 60_000;

/** The timestamp from which a new handler gets records: see `HandlerControl.from`. */
export const startTime = ({ from }: Declaration, createdAt: number): number =>
  from === "tail" ? createdAt : (from ?? 0);

export function initialControl(handler: Declaration, secret: string, now: number): HandlerControl {
  const createdAt = Math.max(0, now - DEPLOYMENT_MS);
  return {
    createdAt,
    from: startTime(handler, createdAt),
    secrets: [[0, secret]],
    pattern: null,
    formerPatterns: [],
    hasState: handler.hasState,
    isPaused: false,
    resumedAt: 0,
    changedAt: 0,
  };
}

/** The secret from which the ids of a log's records are derived. */
export function recordIdSecret(control: HandlerControl, incarnation: Incarnation): string {
  const slot = slotOfLog(incarnation);
  // The first secret also covers all earlier slots.
  return control.secrets.findLast(([first], at) => first <= slot || at === 0)?.[1] ?? "";
}

/** A retry state, unless an operator has resumed the handler since. */
export const retryUnlessResumed = (
  retry: RetryState | null,
  { resumedAt }: HandlerControl,
): RetryState | null => (retry?.resumedAt === resumedAt ? retry : null);

/** The failure that holds a log up, if any. */
export const blockingRetry = ({ outbox, retry }: Cursor): RetryState | null => outbox?.retry ?? retry;

export function retryStatus(retry: RetryState | null): "active" | "failing" | "stopped" {
  if (retry === null) return "active";
  return retry.backoff === null ? "stopped" : "failing";
}

/** Whether anything is left to do in a log, now or later. */
export function hasWork({ position, replay, outbox, redrives }: Cursor, tail: number): boolean {
  return position < tail || (replay !== null && tail > 0) || outbox !== null || redrives.length > 0;
}

/** How long the work in a log must wait, or null. Outputs are delivered even while the handler is paused. */
export function cursorDelay(cursor: Cursor, control: HandlerControl): Delay | null {
  if (cursor.outbox !== null) return retryUnlessResumed(cursor.outbox.retry, control)?.backoff ?? null;
  if (control.isPaused) return PARKED;
  const retry = cursor.redrives.length > 0 ? null : retryUnlessResumed(cursor.retry, control);
  return retry && (retry.backoff ?? PARKED);
}

export function nextStep(
  cursor: Cursor,
  control: HandlerControl,
  records: AvailableRecords,
  now: number,
): PlannedStep {
  const { position, notBefore, suspects, replay } = cursor;
  if (!hasWork(cursor, records.tail)) return { kind: "idle" };
  const delay = cursorDelay(cursor, control);
  if (delay !== null && isLeaseValid(delay, now)) return { kind: "wait", delay };
  if (cursor.outbox !== null) return { kind: "deliver" };
  if (cursor.redrives.length > 0) return { kind: "redrive" };
  if (replay !== null && position >= replay.until) return { kind: "end-replay" };
  if (position >= records.tail) return { kind: "wait", delay: PARKED };
  if (position < records.earliest) return { kind: "gap" };
  if (notBefore > 0) return { kind: "seek" };
  // A job emits as a whole or not at all, so it must not reach past the end of a replay.
  const end = Math.min(records.tail, replay?.until ?? Infinity, suspects?.until ?? Infinity);
  return { kind: "invoke", until: Math.min(end, position + (suspects?.size ?? Infinity)) };
}
