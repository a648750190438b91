/** The outcome of one attempt to append. Only `unknown` leaves open whether it happened. */
export type Attempt =
  | { readonly kind: "acknowledged"; readonly start: number }
  /** A retry was told that the batch is in the log, but not where: its records are archived, or trimmed. */
  | { readonly kind: "stored" }
  | { readonly kind: "refused"; readonly why: string }
  | { readonly kind: "unknown"; readonly why: string };

/** Why a session refuses a batch whose log a split has moved. No other writer may ever hear of a move. */
export const LEFT_SESSION = "moved out of the session's shard";

/** Stands for `overtaken` where `Scene.mayMisdate` explains it. No writer may hear of it otherwise. */
export const MISDATED = "overtaken after a clock jump";

/** Whether a writer knows from this that its batch is in the log. */
export const isStored = (
  attempt: Attempt,
): attempt is Extract<Attempt, { readonly kind: "acknowledged" | "stored" }> =>
  attempt.kind === "acknowledged" || attempt.kind === "stored";

/** A batch, and the answers that its writer got. */
export interface Append {
  readonly writer: string;
  readonly log: string;
  /** Each text occurs in one record only. */
  readonly records: readonly string[];
  /** Whether it has a producer's epoch and sequence number. */
  readonly isNumbered: boolean;
  /** Whether it had a condition that can't hold. */
  readonly isDoomed: boolean;
  readonly attempts: Attempt[];
  /** When it was first sent, in milliseconds since the beginning of the run, or null for never. */
  sentMs: number | null;
  /** When its writer first learned that it is in the log, or null for never. */
  acknowledgedMs: number | null;
}

/** A record as a live reader got it. */
export interface Seen {
  /** Null if the form does not tell it. */
  readonly seq: number | null;
  readonly text: string;
}

/** All that a live reader got, over all of its connections. */
export interface Follow {
  readonly reader: string;
  readonly log: string;
  /** Its first record; null before it has begun. */
  from: number | null;
  readonly seen: Seen[];
  /** Whether it heard that the log is closed. */
  isEnded: boolean;
  /** Impossible answers that it got. */
  readonly faults: string[];
}

/** The answer to a linearizable read of the end of a log. */
export interface Read {
  readonly reader: string;
  readonly log: string;
  readonly tail: number;
  /** When it began and ended, in milliseconds since the beginning of the run. */
  readonly beganMs: number;
  readonly endedMs: number;
}

/** An attempt to move a consumer under a lease. */
export interface Move {
  readonly consumer: string;
  /** Where the consumer was when the worker took the lease. */
  readonly from: number;
  readonly to: number;
  /** The consumer's version since then, or null if it was not accepted, or nobody knows. */
  readonly version: number | null;
  /** Whether it may have happened without an answer. */
  readonly isOpen: boolean;
}

/** The texts of all records of each log, from its beginning. */
export type FinalLogs = ReadonlyMap<string, readonly string[]>;

/** All that the clients of a run saw, and how its logs ended. */
export interface History {
  readonly logs: FinalLogs;
  /** The logs that were closed in the end. */
  readonly closed: readonly string[];
  readonly appends: readonly Append[];
  readonly follows: readonly Follow[];
  readonly reads: readonly Read[];
  readonly moves: readonly Move[];
  /** Impossible answers that clients got. */
  readonly faults: readonly string[];
}
