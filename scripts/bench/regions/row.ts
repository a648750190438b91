/** A line of the table. Its unit is ms, unless `what` names another. */
export interface Row {
  readonly what: string;
  /** Null if it can't be measured. */
  readonly measured: number | null;
  readonly limit: number;
  readonly holds: boolean;
  /** The request had no answer when the measurement ended. */
  readonly isCutOff?: boolean;
  readonly note?: string;
}

/**
 * A latency against its shortest path. `localMs`, the time of a local read, is this machine's part, and is
 * taken off.
 */
export function latencyRow(what: string, tookMs: number, localMs: number, limit: number): Row {
  const measured = tookMs - localMs;
  return { what, measured, limit, holds: measured <= 1.15 * limit + 15 };
}

export function cellsOf({ what, measured, limit, holds, isCutOff, note = "" }: Row) {
  const sign = isCutOff ? "> " : "";
  return {
    "": what,
    measured: measured === null ? "–" : sign + measured.toFixed(measured < 20 && measured % 1 !== 0 ? 1 : 0),
    limit: limit.toFixed(0),
    ratio: measured === null || limit === 0 ? "–" : sign + (measured / limit).toFixed(2),
    holds: holds ? "yes" : "NO",
    note,
  };
}
