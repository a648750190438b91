/** A handler's progress across all its logs. */
export interface HandlerSummary extends Pick<HandlerLog, "lag" | "lagAgeMs" | "lastError"> {
  /** The name under which the handler is declared. */
  readonly name: string;
  /** The pattern that selects the handler's logs, or null if the handler has been removed. */
  readonly pattern: string | null;
  /** Whether the handler keeps a state for each log. A replay can then only skip a failing record. */
  readonly hasState: boolean;
  /**
   * `removed` if the handler is no longer in the code, and `missing` if the code of a shard's leader lacks
   * it, as during a deployment. Otherwise `blocked`, `paused`, or the status of its worst log.
   */
  readonly status: HandlerLog["status"] | "paused" | "blocked" | "missing" | "removed";
  /** Why a `blocked` handler gets no records, as after a rename, and what to do. */
  readonly blockedBy: string | null;
  /** Which states or records the deployed code can't serve, as after a rollback, and what to do. */
  readonly stranded: string | null;
  /** One of the logs whose retention waits for the handler. */
  readonly heldBack: HeldBack | null;
  /** The newest call that the handler gave up on. It is shown for a day, or until its log is deleted. */
  readonly lastFailedCall: FailedCall | null;
  /** How many dead letters are open. */
  readonly deadLetters: number;
  /** How many timers are waiting. They don't count as lag. */
  readonly timers: number;
  /** The oldest known timer that is at least 20 seconds late. */
  readonly overdueTimer: OverdueTimer | null;
  /** The healthy log whose backlog will take longest, if that is at least ten seconds. */
  readonly slowLog: SlowLog | null;
  /** How many logs wait for a retry. */
  readonly failingLogs: number;
  /** How many logs wait for an operator. */
  readonly stoppedLogs: number;
  /** False if the numbers may be too low, because a shard has no leader or has not counted all its logs. */
  readonly complete: boolean;
}

/** The status of a handler that the Worker has declared with `handle` or `handleBatch`. */
export interface HandlerStatus extends HandlerSummary {
  /** Up to 10 logs with pending work, worst first. */
  readonly logs: readonly HandlerLog[];
}

/** A handler's progress in one log. */
export interface HandlerLog {
  /** The log's name. */
  readonly name: string;
  /** A `failing` log is tried again. A `stopped` one waits for `resume` or `replay`. */
  readonly status: "active" | "failing" | "stopped";
  /** The sequence number of the next record to handle. */
  readonly position: number;
  /** How many records are not handled yet. */
  readonly lag: number;
  /** The age of the oldest unhandled record or undelivered output in milliseconds, or 0 if there is none. */
  readonly lagAgeMs: number;
  /** The newest failure that still holds up a log. */
  readonly lastError: HandlerError | null;
}

/** A timer that should have fired a while ago. */
export interface OverdueTimer {
  /** The log whose record set the timer. */
  readonly log: string;
  /** The log that the timer appends to. */
  readonly target: string;
  /** How long ago it was due, or how far ahead a wrong clock has left its series. */
  readonly lateMs: number;
}

/** A log that keeps records beyond its retention, because a handler still needs them. */
export interface HeldBack {
  /** The log's name. */
  readonly log: string;
  /** How many of its records are past their retention. */
  readonly records: number;
  /** Whether that is so much that the log refuses appends, with `handler-behind`. */
  readonly refusesAppends: boolean;
}

/** A log that is behind because its records are handled in order, and each takes time. */
export interface SlowLog extends Pick<HandlerLog, "name" | "lag"> {
  /** How long the handler recently took for each record, in milliseconds. */
  readonly recordMs: number;
}

/** A call that ended with `call-failed`. It blocks nothing, and has no dead letter. */
export interface FailedCall extends Pick<HandlerError, "log" | "message" | "at"> {
  /** The sequence number of the call's record. */
  readonly seq: number;
}

/** The failure that blocks a handler in a log. */
export interface HandlerError {
  /** The log's name. */
  readonly log: string;
  /** The sequence number of the record at which the handler is blocked. */
  readonly seq: number;
  /** A one-line summary of the error, followed by the stack trace. */
  readonly message: string;
  /** When it happened, in milliseconds since the epoch. */
  readonly at: number;
  /** The number of failed attempts that count against the record. */
  readonly attempts: number;
  /** The time of the next attempt in milliseconds since the epoch, or null if the log has stopped. */
  readonly retryAt: number | null;
  /** The `from` with which `replay` skips this failure. Null unless a record or a gap causes it. */
  readonly skipTo: number | null;
}

/** A record that a handler emitted, or a call and its outcome. */
export interface RecordActivity {
  /** The record's sequence number. */
  readonly seq: number;
  /** The handler that emitted the record, or that it calls. */
  readonly handler: string;
  /** `"emitted"` for an output or a timer, or else a call's outcome. `"gone"` is no longer known. */
  readonly status: "emitted" | "returned" | "failed" | "pending" | "gone";
  /** The result as JSON text, the error, or what holds up a pending call. Null if there is none. */
  readonly detail: string | null;
}

/** The calls and emitted records in a part of a log. */
export interface HandlerActivity {
  /** Those before `next`, in order. There may be none, even before the end of the log. */
  readonly records: readonly RecordActivity[];
  /** Where the next page begins. It equals `from` at the end of the log. */
  readonly next: number;
}
