/**
 * Tells the restores of one file apart (decision 16). `RestoreCommand.from` is the text of a `RestoreId`.
 *
 * The ids have an order. Suppose that a log is restored and deleted twice, and then a step of the first
 * restore arrives. The tombstone only knows the second, so a random id would look new.
 */

import type { RestoreOrigin } from "./types.ts";

export interface RestoreId {
  /** Identifies the file, and the original name of a log that gets another one. */
  readonly source: string;
  readonly extent: "cluster" | "log";
  /**
   * When its first run began, in ms since the epoch. It is only compared with other restores, so a wrong
   * clock can hold a new restore back, but can't let an earlier one in again.
   */
  readonly beganAt: number;
}

export const formatRestoreId = ({ source, extent, beganAt }: RestoreId): string =>
  `${source} ${extent}#${beganAt}`;

/** The inverse of `formatRestoreId`. Any other text stands for the earliest restore of that source. */
export function parseRestoreId(from: string): RestoreId {
  const [, source = from, extent, beganAt = 0] = /^(.*) (cluster|log)#(\d{1,15})$/.exec(from) ?? [];
  return { source, extent: extent === "log" ? extent : "cluster", beganAt: Number(beganAt) };
}

/**
 * The least `beganAt` with which the same source can bring a deleted log back. The restore of a cluster
 * starts an incomplete log over, because it could not restore that log's forks otherwise.
 */
export function nextRestoreAt({ from, denseFrom }: RestoreOrigin): number {
  const { extent, beganAt } = parseRestoreId(from);
  return extent === "cluster" && denseFrom !== null ? beganAt : beganAt + 1;
}
