// Do not edit: `npm run reference` generates this file from the schemas of the HTTP API.

/** A handler's progress across all its logs. */
export interface HandlerSummary {
  /** The name in the handler's declaration. */
  readonly name: string;
  /** The pattern that selects the handler's logs, or null if the handler was removed. */
  readonly pattern: string | null;
  /** Whether the handler keeps a state for each log. */
  readonly hasState: boolean;
  /**
   * `removed` if the handler is no longer in the code. `missing` if the code of a shard's leader
   * lacks it, as during a deployment. Otherwise `blocked`, `paused`, or the status of its worst
   * log.
   */
  readonly status: "active" | "failing" | "stopped" | "paused" | "blocked" | "missing" | "removed";
  /** How many records are not handled yet. */
  readonly lag: number;
  /** How long the oldest unhandled record or undelivered output has waited, or 0 if there is none. */
  readonly lagAgeMs: number;
  /** The newest failure that still blocks a log. */
  readonly lastError: HandlerError | null;
  /** Why a `blocked` handler gets no records, as after a rename, and what to do. */
  readonly blockedBy: string | null;
  /** Which states or records the deployed code can't serve, as after a rollback, and what to do. */
  readonly stranded: string | null;
  /** One of the logs whose retention waits for the handler. */
  readonly heldBack: HeldBack | null;
  /** The newest call that the handler gave up on, for a day. It has no dead letter. */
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
  /** False if the numbers may be too low. A shard has no leader, or has not counted all its logs. */
  readonly complete: boolean;
}

/** A handler's summary, and the logs in which it has work. */
export interface HandlerStatus {
  /** The name in the handler's declaration. */
  readonly name: string;
  /** The pattern that selects the handler's logs, or null if the handler was removed. */
  readonly pattern: string | null;
  /** Whether the handler keeps a state for each log. */
  readonly hasState: boolean;
  /**
   * `removed` if the handler is no longer in the code. `missing` if the code of a shard's leader
   * lacks it, as during a deployment. Otherwise `blocked`, `paused`, or the status of its worst
   * log.
   */
  readonly status: "active" | "failing" | "stopped" | "paused" | "blocked" | "missing" | "removed";
  /** How many records are not handled yet. */
  readonly lag: number;
  /** How long the oldest unhandled record or undelivered output has waited, or 0 if there is none. */
  readonly lagAgeMs: number;
  /** The newest failure that still blocks a log. */
  readonly lastError: HandlerError | null;
  /** Why a `blocked` handler gets no records, as after a rename, and what to do. */
  readonly blockedBy: string | null;
  /** Which states or records the deployed code can't serve, as after a rollback, and what to do. */
  readonly stranded: string | null;
  /** One of the logs whose retention waits for the handler. */
  readonly heldBack: HeldBack | null;
  /** The newest call that the handler gave up on, for a day. It has no dead letter. */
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
  /** False if the numbers may be too low. A shard has no leader, or has not counted all its logs. */
  readonly complete: boolean;
  /** Up to 10 of the logs that have work, the worst first. */
  readonly logs: readonly HandlerLog[];
}

/** A handler's progress in one log. */
export interface HandlerLog {
  /** The log's name. */
  readonly name: string;
  /** A `failing` log is tried again. A `stopped` one waits for a resume or a replay. */
  readonly status: "active" | "failing" | "stopped";
  /** The next record that the handler gets. */
  readonly position: number;
  /** How many records are not handled yet. */
  readonly lag: number;
  /** How long the oldest unhandled record or undelivered output has waited, or 0 if there is none. */
  readonly lagAgeMs: number;
  /** The newest failure that still blocks a log. */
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

/** A log that keeps records beyond its retention, because a handler needs them. */
export interface HeldBack {
  /** The log's name. */
  readonly log: string;
  /** How many of its records are past their retention. */
  readonly records: number;
  /** Whether that is so much that the log refuses appends, with `handler-behind`. */
  readonly refusesAppends: boolean;
}

/** A log that is behind: its records are handled in order, and each takes time. */
export interface SlowLog {
  /** The log's name. */
  readonly name: string;
  /** How many records are not handled yet. */
  readonly lag: number;
  /** How long the handler recently took for each record of this log. */
  readonly recordMs: number;
}

/** A call that ended with `call-failed`. It blocks nothing. */
export interface FailedCall {
  /** The log that was called. */
  readonly log: string;
  /** The call's record. */
  readonly seq: number;
  /** The error. Its first line is a summary, and the stack follows. */
  readonly message: string;
  /** When the error happened, in ms since the epoch. */
  readonly at: number;
}

/** The failure that blocks a handler in a log. */
export interface HandlerError {
  /** The log that is blocked. */
  readonly log: string;
  /** The record at which the log is blocked. */
  readonly seq: number;
  /** The error. Its first line is a summary, and the stack follows. */
  readonly message: string;
  /** When the error happened, in ms since the epoch. */
  readonly at: number;
  /** The failures that count against the record. */
  readonly attempts: number;
  /** The next attempt, in ms since the epoch. Null if the log has stopped. */
  readonly retryAt: number | null;
  /** Where a replay must begin to skip this failure. Null unless a record or a gap causes it. */
  readonly skipTo: number | null;
}

/** A record that a handler emitted, or a call and its outcome. */
export interface RecordActivity {
  /** The record's sequence number. */
  readonly seq: number;
  /** The handler that emitted the record, or that it calls. */
  readonly handler: string;
  /** `emitted` for an output or a timer, or else a call's outcome. `gone` is no longer known. */
  readonly status: "emitted" | "returned" | "failed" | "pending" | "gone";
  /** The result as JSON text, the error, or what holds up a pending call. Null if there is none. */
  readonly detail: string | null;
}

/** The calls and emitted records in a part of a log. */
export interface HandlerActivity {
  /** The calls and emitted records before `next`, in order. Any page may be empty. */
  readonly records: readonly RecordActivity[];
  /** Where the next page begins. It equals `from` at the end of the log. */
  readonly next: number;
}
