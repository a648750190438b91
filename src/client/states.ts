// The types with which an operator lists and repairs states.

import type { Signalled } from "./options.ts";

/** Selects states. */
export interface StatesOptions extends Signalled {
  /** Selects only this log's state. @default all logs */
  readonly log?: string | undefined;
}

/** Where a state is, and how to refer to it. */
export interface StateSet {
  /** The state reflects the records before this sequence number. */
  readonly position: number;
  /** Pass this to `setState`. It changes with the state, and with the options `state` and `version`. */
  readonly revision: string;
}

/** A handler's state in one of its logs. */
export interface ListedState<State = unknown> extends StateSet {
  /** The log's name. */
  readonly log: string;
  /** The version of the stored state, or null if none is stored yet. It needs the steps after that. */
  readonly version: number | null;
  /** The migrated state, or null if `unmigrated` is set. */
  readonly state: State | null;
  /** Set if the state's migration fails, its version is too new, or its handler was removed. */
  readonly unmigrated: UnmigratedState | null;
}

/** A state that the deployed code can't use. */
export interface UnmigratedState {
  /** The state as it is stored. */
  readonly state: unknown;
  /** Its version. */
  readonly version: number;
  /** Why the code can't use it. */
  readonly error: string;
}

/** The conditions of `setState`. */
export interface SetStateOptions extends Signalled {
  /** The `revision` of the listed state that the new one replaces. */
  readonly revision: string;
  /** Allows a field or a type that neither the current state nor the initial one has. @default false */
  readonly force?: boolean | undefined;
}
