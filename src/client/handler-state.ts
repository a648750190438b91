/** A handler's numbers, over all its logs. */
export interface HandlerSummary extends Pick<HandlerLog, "lag" | "lagAgeMs" | "lastError"> {
  /** The name in its declaration. */
  readonly name: string;
  /** The names of its logs. Null: it is removed. */
  readonly pattern: string | null;
  /** `removed`: it is no longer in the code. Otherwise `paused`, or the status of its worst log. */
  readonly status: HandlerLog["status"] | "paused" | "removed";
  /** How many dead letters are open. */
  readonly deadLetters: number;
  /** How many logs wait for a retry. */
  readonly failingLogs: number;
  /** How many logs wait for an operator. */
  readonly stoppedLogs: number;
  /** False: the numbers may be too low. A shard has no leader, or has not counted all its logs. */
  readonly complete: boolean;
}

/** A function that the Worker has declared with `handle` or `handleBatch`, and how far it is. */
export interface HandlerState extends HandlerSummary {
  /** Up to 20 of the logs that have work, the worst first. */
  readonly logs: readonly HandlerLog[];
}

/** How far a handler is in one log. */
export interface HandlerLog {
  /** The log's name. */
  readonly name: string;
  /** A `failing` log is tried again. A `stopped` one waits for `resume` or `replay`. */
  readonly status: "active" | "failing" | "stopped";
  /** The next record that the handler gets. */
  readonly position: number;
  /** How many records are not handled yet. */
  readonly lag: number;
  /** How long the oldest unhandled record or undelivered output has waited, ms. 0: nothing waits. */
  readonly lagAgeMs: number;
  /** The newest failure that still holds up a log. */
  readonly lastError: HandlerError | null;
}

/** Why a handler does not get on in a log. */
export interface HandlerError {
  /** The log's name. */
  readonly log: string;
  /** The record at which it waits. */
  readonly seq: number;
  /** Its first line is a summary, and the stack follows. */
  readonly message: string;
  /** When it happened, ms since the epoch. */
  readonly at: number;
  /** The failures that count against the record. */
  readonly attempts: number;
  /** The next attempt, ms since the epoch. Null: the log has stopped. */
  readonly retryAt: number | null;
}
