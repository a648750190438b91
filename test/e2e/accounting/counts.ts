/** What a Worker and all its objects have asked of the runtime. */
export const noCounts = {
  /** Also reads of a key, and of the database's size. */
  statements: 0,
  transactions: 0,
  timers: 0,
  /** New signals, and uses of a request's own. */
  signals: 0,
  /** Calls to objects, and other new `Request` objects. */
  requests: 0,
  responses: 0,
  /** Calls of built-in functions that copy or convert at least `payloadBytes`. */
  copies: 0,
};

export type Counts = typeof noCounts;

/** Nothing else in a request is this long. */
export const payloadBytes = 1_000;

/** Gives the counts since it was last asked. */
export const countsPath = "/counts";
