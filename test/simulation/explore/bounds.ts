/** The bounds of the exploration. Each is a count over one whole history. */
export interface Bounds {
  readonly nodes: number;
  /** The highest term that any node enters. */
  readonly terms: number;
  /** Election timeouts: a node campaigns, or a leader steps down. */
  readonly timeouts: number;
  /** Rounds that a leader sends because a heartbeat is due. */
  readonly heartbeats: number;
  readonly proposals: number;
  /** Proposals of three entries that must commit all or none. */
  readonly transactions: number;
  readonly reads: number;
  readonly crashes: number;
  /** Messages delivered once more than they were sent. */
  readonly duplicates: number;
  /**
   * Times that a leader has been idle for long: it gives up on the peers that are silent, or else begins to
   * fall asleep.
   */
  readonly rests: number;
  /** Times that a leader lets its followers count its copy. */
  readonly delegations: number;
  /** Reads for which the leader appends a no-op at once. */
  readonly writingReads: number;
  /** Times that a leader compacts its log as far as it may. */
  readonly compactions: number;
  /** Times that a leader learns that its calls to its peers have failed. */
  readonly failedCalls: number;
}

/** The bounds that a history uses up, in the order in which a state lists them. */
export const budgets = [
  "timeouts",
  "heartbeats",
  "proposals",
  "transactions",
  "reads",
  "crashes",
  "duplicates",
  "rests",
  "delegations",
  "writingReads",
  "compactions",
  "failedCalls",
] as const;
export type Budget = (typeof budgets)[number];

export const boundNames = ["nodes", "terms", ...budgets] as const;

/** Three nodes, and no events but elections. */
export const none = {
  nodes: 3,
  heartbeats: 0,
  proposals: 0,
  transactions: 0,
  reads: 0,
  crashes: 0,
  duplicates: 0,
  rests: 0,
  delegations: 0,
  writingReads: 0,
  compactions: 0,
  failedCalls: 0,
};
