/** What a record asks its handler to do. Times are in ms since the epoch. */
export interface AccountCommand {
  readonly hangUntil?: number;
  /** Fills the state with this many small objects. 10,000 of them take 120 kB. */
  readonly notes?: number;
  /** Sets this many timers for `at`. With `multiplies`, each of those does the same. */
  readonly timers?: number;
  readonly at?: number;
  readonly multiplies?: boolean;
  /** Calls this log. */
  readonly relayTo?: string;
  readonly outputs?: readonly (readonly [log: string, AccountCommand])[];
  readonly padding?: string;
}
