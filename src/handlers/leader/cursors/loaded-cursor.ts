import { cursorDueKey } from "../../rules/due.ts";
import { blockingRetry, cursorDelay, hasWork, retryStatus } from "../../rules/plan.ts";
import type { Cursor, HandlerControl, KeyCounts, PendingWork } from "../../rules/state.ts";
import type { WorkClass } from "../turns/work-queue.ts";

/** Roughly the size of a cursor's outputs. */
export function cursorOutputBytes({ outbox }: Cursor): number {
  const sizes = outbox?.outputs.map(({ log, records }) => log.length + records.length) ?? [];
  return sizes.reduce((sum, size) => sum + size, 0);
}

/**
 * Whether a cursor has so many outputs that it is stored at each change, and leaves memory while it waits.
 * Suppose that 100 outboxes of 500 kB fail together. Stored later, their one transaction would not fit into a
 * message.
 */
export const isLargeCursor = (cursor: Cursor): boolean => cursorOutputBytes(cursor) > 4_096;

/** A cursor in a leader's memory, with what the leader knows about its log. `Cursors` stores it. */
export class LoadedCursor {
  readonly log: string;
  cursor: Cursor;
  /** The cursor as it is stored. */
  saved: Cursor;
  /** What is stored for the log's name, if anything. */
  pending: PendingWork | null;
  /** Whether the cursor must be stored again. One more failed attempt does not set this. */
  isChanged = false;
  /** Whether the cursor leaves memory once it is stored. */
  isLeaving = false;
  /** What the cursor adds to the bytes of large cursors in memory. */
  weight = 0;
  /** An entry of the transaction that last stored the cursor. */
  savedAt = 0;
  /** How many records were handled since then. */
  unsavedRecords = 0;
  /** Increases when a replay or the log's end moves the cursor. That drops the result of an older job. */
  generation = 0;

  /** The applied index at which `tail` was read, or null if the log has changed since. */
  readAt: number | null = null;
  tail = 0;
  /** The timestamp of the last job's first record, and how long that job took for each record. */
  waitingSince: number | null = null;
  recordMs: number | null = null;
  /** Whether there was no memory for its last job. The log gets its next turn once there is. */
  wasTooLarge = false;
  /** Whether its last job has hung. That is not stored, so a failure counts if nobody remembers it. */
  hasHung: boolean;

  constructor(log: string, cursor: Cursor, pending: PendingWork | null) {
    this.log = log;
    this.cursor = cursor;
    this.saved = cursor;
    this.pending = pending;
    this.hasHung = cursor.retry !== null;
  }

  get isIdle(): boolean {
    return this.readAt !== null && !hasWork(this.cursor, this.tail);
  }

  get workClass(): WorkClass {
    if (blockingRetry(this.cursor) !== null) return "retries";
    if (this.cursor.outbox !== null) return "outputs";
    return this.wasTooLarge ? "large" : "backlog";
  }

  /**
   * Whether `next` only counts another attempt of a failure that is already stored. The
   * next leader can do without that. It just retries a little early, and a few more times.
   */
  isOnlyAttempt(next: Cursor): boolean {
    const { cursor, saved, pending } = this;
    if (isLargeCursor(next)) return false;
    const isFailing = (one: Cursor): boolean => retryStatus(blockingRetry(one)) === "failing";
    const isSameWork =
      next.position === cursor.position &&
      next.lostCalls === cursor.lostCalls &&
      next.redrives === cursor.redrives &&
      next.outbox?.outputs.length === cursor.outbox?.outputs.length;
    return isSameWork && pending !== null && isFailing(saved) && isFailing(next);
  }

  /** Attempts that were only counted in memory are stored when the cursor leaves it. */
  get mustSave(): boolean {
    return this.isChanged || (this.isLeaving && this.cursor !== this.saved);
  }

  /** What to store for a name with work, or null if its log only has unprocessed records. */
  toPending(handler: string, control: HandlerControl, now: number): PendingWork | null {
    const { cursor, pending, isLeaving } = this;
    if (this.isIdle) return null;
    const wait = cursorDelay(cursor, control);
    const due = cursorDueKey(handler, control, wait ?? { until: now, ms: 0 });
    // An early due time is fine while the cursor is in memory. Afterwards, it would bring the cursor back.
    if (pending !== null && !this.mustSave && (!isLeaving || wait === null || pending.due === due))
      return pending;
    const { outbox, redrives, retry, replay } = cursor;
    if (!isLeaving && (outbox ?? retry ?? replay) === null && redrives.length === 0) return null;
    const status = retryStatus(blockingRetry(cursor));
    const counts = {
      failing: Number(status === "failing"),
      stopped: Number(status === "stopped"),
      replaying: Number(replay !== null),
    };
    return { due, outbox, redrives, counts };
  }
}

/** What a name adds to its handler's counts. */
export const pendingKeyCounts = (pending: PendingWork | null): Omit<KeyCounts, "letters" | "timers"> =>
  pending === null ? { waiting: 0, failing: 0, stopped: 0, replaying: 0 } : { ...pending.counts, waiting: 1 };
