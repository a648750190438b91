import type { Refusal } from "../../log/outcome.ts";
import type { CallOutcome } from "../../protocol/transport/layer.ts";
import type { StoredState } from "../rules/app-state.ts";
import type { Letter } from "../rules/letters.ts";
import type { HandlerControl, Replay, Timer } from "../rules/state.ts";

/**
 * An operator's request about one handler. It goes to the leader of each shard, which answers for its own
 * logs. Sending it twice has the effect of sending it once.
 */
export interface HandlerRequest<O extends HandlerOperation = HandlerOperation> {
  readonly kind: "handler";
  readonly handler: string;
  readonly operation: O;
}

/**
 * What an operator asks of a handler. `at` orders the changes to a handler, and is the same for all shards.
 * It is the current time, raised if necessary above every `changedAt` that `describe` just returned. A `log`
 * of null means all logs.
 */
export type HandlerOperation =
  | { readonly kind: "describe" }
  | { readonly kind: "pause" | "resume"; readonly at: number }
  | ({ readonly kind: "replay"; readonly log: string | null } & Replay)
  /** Counts what a replay would repeat, in some of the logs whose names come after `after`. */
  | {
      readonly kind: "count";
      readonly log: string | null;
      /** Null only counts the logs. */
      readonly from: Replay["from"] | null;
      readonly after: string | null;
    }
  /** Lists open dead letters by their ids: all, those of a log, or those of one of its records. */
  | {
      readonly kind: "letters";
      readonly log: string | null;
      readonly seq: number | null;
      readonly after: string | null;
      readonly limit: number;
    }
  /**
   * The letters are named by `ids`, from one page of that list. If the request just said "all" and arrived
   * late, it could close newer letters that nobody has seen.
   */
  | { readonly kind: "redrive"; readonly ids: readonly string[] }
  | { readonly kind: "dismiss"; readonly ids: readonly string[] }
  /** Looks up the outcomes of calls in one incarnation of a log. `seqs` must be in order. */
  | {
      readonly kind: "calls";
      readonly log: string;
      readonly incarnation: number;
      readonly seqs: readonly number[];
    }
  /** Lists waiting timers by their logs and ids. */
  | {
      readonly kind: "timers";
      readonly log: string | null;
      readonly after: string | null;
      readonly limit: number;
    }
  /**
   * Makes some of the timers that are due by the time `dueBy` due now. It skips those that were set after the
   * Raft index `setBy`. Otherwise a repeat would fire the timers that the first ones have caused.
   */
  | {
      readonly kind: "fire";
      readonly log: string | null;
      readonly dueBy: number;
      readonly setBy: number;
      readonly after: string | null;
    }
  /** Lists the states of all logs or of one, by name. */
  | {
      readonly kind: "states";
      readonly log: string | null;
      readonly after: string | null;
      readonly limit: number;
    }
  /** Removes some state of a handler that is no longer in the code. */
  | { readonly kind: "delete" }
  /**
   * Removes some of its data in the logs outside `pattern`, which must be in force. Otherwise a late request
   * could meet a deployment with a mistyped pattern, and delete every state.
   */
  | { readonly kind: "delete-uncovered"; readonly pattern: string }
  /**
   * Restores the handler's `HandlerControl` from a backup, unless an earlier run of the same restore has done
   * that.
   */
  | { readonly kind: "restore"; readonly control: HandlerControl };

/** The result of each operation. Unless `next` is null, there may be more after that name or id. */
export interface HandlerResults {
  readonly describe: {
    readonly changedAt: number;
    readonly isDeclared: boolean;
    readonly hasState: boolean;
    readonly isReplaying: boolean;
    /** The leader's last Raft index, and its time in ms since the epoch. */
    readonly index: number;
    readonly clock: number;
  };
  readonly pause: null;
  readonly resume: null;
  readonly replay: null;
  /** `logs` counts the handler's logs that were looked at. */
  readonly count: { readonly logs: number; readonly records: number; readonly next: string | null };
  readonly letters: { readonly letters: readonly Letter[]; readonly next: string | null };
  readonly redrive: null;
  readonly dismiss: null;
  /** For the first of the calls, as many as fit. There are none if the shard no longer has the log. */
  readonly calls: { readonly outcomes: readonly CallOutcome[] };
  readonly timers: { readonly timers: readonly Timer[]; readonly next: string | null };
  readonly fire: { readonly count: number; readonly next: string | null };
  readonly states: { readonly states: readonly StateOfLog[]; readonly next: string | null };
  readonly delete: { readonly isDone: boolean };
  readonly "delete-uncovered": { readonly isDone: boolean };
  readonly restore: null;
}

export type HandlerAnswer<O extends HandlerOperation = HandlerOperation> =
  | { readonly kind: "handler"; readonly result: HandlerResults[O["kind"]] }
  | { readonly kind: "handler-refused"; readonly reason: HandlerRefusal };

export type HandlerRefusal =
  /**
   * The leader's code does not declare the handler, and either it has no state or the operation needs its
   * function.
   */
  | "handler-not-found"
  /** The leader's code declares the handler, so its state can't be deleted. */
  | "handler-in-use"
  /** The leader's code has another pattern than the request. */
  | "other-pattern"
  /** Too many earlier requests still wait to retry letters of the same log. */
  | "too-many-redrives"
  /** An earlier replay has not finished. */
  | "replay-in-progress"
  /** The handler looks like a renamed one, and has not begun. */
  | "handler-blocked"
  /** The handler has state, and the replay would do more than skip a failing record. */
  | "replay-with-state"
  /** A request with a later `at` came first. */
  | "overtaken";

/** A linearizable read of a handler's state in the log `name`. */
export interface StateRequest {
  readonly kind: "state";
  readonly handler: string;
  readonly name: string;
}

/** The state after the records before `position`, or null for the initial one. */
export interface StateOfLog {
  readonly log: string;
  readonly state: StoredState | null;
  readonly position: number;
  /** No other state of this handler and this name has the same one. */
  readonly revision: string;
}

export interface StateRefused {
  readonly kind: "state-refused";
  readonly refusal: Refusal;
}

interface StateRead extends Pick<StateOfLog, "state" | "position"> {
  readonly kind: "state";
  /** The position at which the state began. */
  readonly start: number;
  /** See `stateEpoch`. */
  readonly epoch: number;
  /** The Raft index as of which it was read. */
  readonly index: number;
  readonly ttlS: number | null;
  /** Whether this read has to renew the log's time to live. */
  readonly isRenewalDue: boolean;
}

export type StateAnswer = StateRead | StateRefused;

/** Replaces a state if it still has this revision. A repeat is refused, so it must not be sent twice. */
export interface SetStateRequest {
  readonly kind: "set-state";
  readonly handler: string;
  readonly name: string;
  readonly state: StoredState;
  readonly revision: string;
}

export type SetStateAnswer =
  | ({ readonly kind: "state-set" } & Pick<StateOfLog, "position" | "revision">)
  | { readonly kind: "state-changed" }
  | StateRefused;

/** Waits at a leader until its handlers have nothing left that they can do now, or for `waitMs`. */
export interface IdleRequest {
  readonly kind: "idle";
  readonly waitMs: number;
}

export type IdleAnswer = { readonly kind: "idle" } & (
  | { readonly state: "busy" }
  /** If two answers of a shard have the same `progressIndex`, its handlers had no work in between. */
  | { readonly state: "idle"; readonly progressIndex: number }
  | { readonly state: "failed"; readonly handler: string; readonly log: HandlerLogStatus }
  | { readonly state: "blocked"; readonly why: string }
);

/** What the leader of a shard reports about a handler. Times are ms since the epoch, on its clock. */
export interface ShardHandlerStatus {
  readonly name: string;
  /** Null if the handler is no longer in the code. */
  readonly pattern: string | null;
  readonly hasState: boolean;
  readonly isPaused: boolean;
  /** Why the handler gets no records at all, or null: see `handlers/rules/admission.ts`. */
  readonly blockedBy: string | null;
  /** Which stored data the code can't serve, or null: see `handlers/leader/requests/stranded.ts`. */
  readonly stranded: string | null;
  readonly heldBack: HeldBackStatus | null;
  readonly openLetters: number;
  /** The timers that have not fired yet. */
  readonly timers: number;
  readonly overdueTimer: OverdueTimerStatus | null;
  readonly lastFailedCall: FailedCallStatus | null;
  /** Unhandled records in all logs. */
  readonly lag: number;
  /** Since when the oldest unhandled record or undelivered output has waited. Null if nothing waits. */
  readonly waitingSince: number | null;
  readonly failingLogs: number;
  readonly stoppedLogs: number;
  /** A few of the logs that have work, the worst first. */
  readonly logs: readonly HandlerLogStatus[];
  /** False if more logs may have work than were counted. */
  readonly isComplete: boolean;
}

/** A timer that `log` has set, and that should have been appended to `target` a while ago. */
export interface OverdueTimerStatus {
  readonly log: string;
  readonly target: string;
  readonly lateMs: number;
}

/** A log whose retention waits for a handler. */
export interface HeldBackStatus {
  readonly log: string;
  /** How many records are past their retention. */
  readonly records: number;
  readonly refusesAppends: boolean;
}

export const worstHeldFirst = (a: HeldBackStatus, b: HeldBackStatus): number =>
  Number(b.refusesAppends) - Number(a.refusesAppends) || b.records - a.records;

export interface FailedCallStatus {
  readonly log: string;
  readonly seq: number;
  readonly at: number;
  readonly message: string;
}

export interface HandlerLogStatus {
  readonly name: string;
  readonly position: number;
  readonly lag: number;
  readonly waitingSince: number;
  /** How long the last job took for each record, or null if that is not known. */
  readonly recordMs: number | null;
  readonly status: "active" | "failing" | "stopped";
  /** Null while the log is active. `retryAt` is null once it has stopped. */
  readonly failure: {
    readonly error: string;
    readonly at: number;
    readonly attempts: number;
    readonly retryAt: number | null;
    readonly needsNewerCode?: true;
    /** Where a replay must begin to skip the failure. Null unless a record or a gap causes it. */
    readonly skipTo: number | null;
  } | null;
}
