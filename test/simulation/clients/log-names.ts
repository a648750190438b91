/** A log's name shows how it is used and how it is judged. */
const prefixes = { churned: "churn-", forked: "fork-", timed: "timed-", filled: "fill-" } as const;

export const logName = (kind: keyof typeof prefixes, i: number): string => `${prefixes[kind]}${i}`;

/** The only log whose retention is changed. */
export const LATE_LOG = `${prefixes.churned}late`;

const isOf = (kind: keyof typeof prefixes, name: string): boolean => name.startsWith(prefixes[kind]);

/** Clients delete, trim and make these again. Of other logs only time and retention take anything. */
export const isDeletable = (name: string): boolean =>
  isOf("churned", name) || isOf("forked", name) || isOf("filled", name);

/** Each sequence number means one record for ever, over all incarnations of the log. */
export const isLinear = (name: string): boolean =>
  !isOf("forked", name) && !isOf("timed", name) && !isOf("filled", name);
