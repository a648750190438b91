import { cursorDueKey } from "../../core/handlers/due.ts";
import { blockingRetry, hasWork, retryStatus, waitOf } from "../../core/handlers/plan.ts";
import {
  type Control,
  type Cursor,
  encodeValue,
  type KeyCounts,
  type StoredCursor,
  withoutBlanks,
} from "../../core/handlers/state.ts";
import type { Lane } from "./work-queue.ts";

/** Roughly the size of a cursor's outputs. */
export function carriedBytes({ outbox }: Cursor): number {
  const sizes = outbox?.outputs.map(({ log, records }) => log.length + records.length) ?? [];
  return sizes.reduce((sum, size) => sum + size, 0);
}

/**
 * A large cursor has its own key, is stored at each change, and leaves memory while it waits. Suppose that
 * 100 outboxes of 500 kB fail together. Stored later, their one transaction would not fit into a message.
 */
export const isLarge = (cursor: Cursor): boolean => carriedBytes(cursor) > 4_096;

/** A cursor in a leader's memory, with what the leader knows about its log. `Cursors` stores it. */
export class LoadedCursor {
  readonly log: string;
  cursor: Cursor;
  /** What the cursor's own key holds, or null if it has none. */
  stored: StoredCursor | null;
  /** Whether the handler's stored progress lists this cursor. */
  isListed = false;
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

  /** The commit index at which `tail` was read, or null if the log has changed since. */
  readAt: number | null = null;
  tail = 0;
  /** The last row of the log that discovery has seen. */
  lastIndex = 0;
  /** The timestamp of the last job's first record, and how long that job took for each record. */
  waitingSince: number | null = null;
  recordMs: number | null = null;
  #listing: { readonly of: Cursor; readonly fields: Partial<Cursor>; readonly bytes: number } | null = null;

  constructor(log: string, cursor: Cursor, stored: StoredCursor | null) {
    this.log = log;
    this.cursor = cursor;
    this.stored = stored;
  }

  get isIdle(): boolean {
    return this.readAt !== null && !hasWork(this.cursor, this.tail);
  }

  /** Whether the cursor's own key or its handler's progress has this position. */
  get isSaved(): boolean {
    return (this.stored !== null || this.isListed) && !this.isChanged;
  }

  get lane(): Lane {
    if (blockingRetry(this.cursor) !== null) return "retries";
    return this.cursor.outbox === null ? "backlog" : "outputs";
  }

  /** The cursor as the progress would list it, and its size there. */
  get listing(): { readonly fields: Partial<Cursor>; readonly bytes: number } {
    if (this.#listing?.of !== this.cursor) {
      const fields = withoutBlanks(this.cursor);
      this.#listing = { of: this.cursor, fields, bytes: this.log.length + encodeValue(fields).length };
    }
    return this.#listing;
  }

  /**
   * Whether `next` only counts another attempt of a failure that the cursor's own key already shows. The
   * next leader can do without that. It just retries a little early, and a few more times.
   */
  isOnlyAttempt(next: Cursor): boolean {
    const { cursor, stored } = this;
    if (isLarge(next)) return false;
    const isFailing = (one: Cursor): boolean => retryStatus(blockingRetry(one)) === "failing";
    const isSameWork =
      next.position === cursor.position &&
      next.lostCalls === cursor.lostCalls &&
      next.redrives === cursor.redrives &&
      next.outbox?.outputs.length === cursor.outbox?.outputs.length;
    return isSameWork && stored !== null && isFailing(stored.cursor) && isFailing(next);
  }

  /** What the cursor's own key should hold. Returns `stored` if that is good enough. */
  toStored(handler: string, control: Control, now: number): StoredCursor {
    const { cursor, stored, isIdle } = this;
    const wait = waitOf(cursor, control);
    const due = isIdle ? null : cursorDueKey(handler, control, wait ?? { until: now, ms: 0 });
    if (stored === null || this.isChanged || (stored.due === null) !== isIdle) return { cursor, due };
    // An early due time is fine while the cursor is in memory. Afterwards, it would bring the cursor back.
    const isExact = stored.cursor === cursor && (wait === null || stored.due === due);
    return isExact || !this.isLeaving ? stored : { cursor, due };
  }
}

/** What a cursor's own key adds to its handler's counts. */
export function countsOf(stored: StoredCursor | null): Omit<KeyCounts, "letters" | "timers"> {
  const cursor = stored?.due ? stored.cursor : null;
  const status = cursor && retryStatus(blockingRetry(cursor));
  return {
    waiting: Number(cursor !== null),
    failing: Number(status === "failing"),
    stopped: Number(status === "stopped"),
    replaying: Number(Boolean(cursor?.replay)),
  };
}
