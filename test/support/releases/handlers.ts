/** The handlers of the application that each release runs. They only use what all releases have. */

export interface Account {
  sum: number;
  /** The records of the timers that have arrived. */
  rung: string[];
}

export type Order =
  | { readonly add: number; readonly fails?: true }
  | { readonly ring: string }
  /** Emits `{ ring }` to a log after a delay, or at once. */
  | { readonly emit: string; readonly to: string; readonly delay?: string }
  /** Sets a named timer, whose record is `{ ring }` with its name. */
  | { readonly set: string; readonly schedule: object }
  | { readonly cancel: string };

const account: Account = { sum: 0, rung: [] };

/** The options of each handler, by its name. */
export const handlerOptions = {
  ledger: { logs: "*/accounts/*", state: account },
  /** It is paused with a backlog. */
  paused: { logs: "*/backlog", state: account },
  /** It stops at a record that fails. */
  careful: { logs: "*/careful", state: account, onFailure: "stop" },
  /** It has no state. */
  billing: { logs: "*/orders" },
  /** Each of these is paused in a replay. */
  "replay-paged": { logs: "paged/events" },
  "replay-logged": { logs: "logged/events" },
} as const;
