/**
 * Builds the folder view from the API's flat list of logs. Nodes keep no totals per folder, so this pages
 * through the logs and adds them up, within a budget of requests.
 */
import type { LogDescription } from "../../client/log-description.ts";
import type { LogsOptions, Timberline } from "../../client/timberline.ts";
import { LOG_NAME_LENGTH_MAX } from "../../log/limits.ts";

/** A log, or the sum of the logs in a folder. */
export interface ListingRow {
  /** The whole name. A folder's name ends with a slash. */
  readonly name: string;
  /** Undefined for a folder. */
  readonly log: LogDescription | undefined;
  logs: number;
  records: number;
  bytes: number;
  /** The number of records ever appended, including trimmed ones. */
  appended: number;
  /** The time of the last append or change, in milliseconds since the epoch. */
  timestamp: number;
  /** There may be more logs than were counted. */
  isPartial: boolean;
}

export interface Listing {
  /** The logs and folders, by name and in that order. */
  readonly entries: ReadonlyMap<string, ListingRow>;
  /** The sum of the entries. Its name is the prefix of their names. */
  readonly total: ListingRow;
  /** When it was counted, in milliseconds since the epoch. */
  readonly at: number;
}

const PAGE_SIZE = 500;
/**
 * How many requests a listing may send, and how many logs it counts in one folder before skipping the rest.
 * Both are multiplied by `effort`.
 */
const budget = { requests: 10, logsOfFolder: 1_000 };

/**
 * Lists the logs and folders under a prefix, without waking the cluster. A search with `contains` lists only
 * logs. `effort` grows when the user clicks "Count more".
 */
export async function fetchListing(
  client: Pick<Timberline, "logsPage">,
  filter: LogsOptions,
  effort: number,
): Promise<Listing> {
  const entries = new Map<string, ListingRow>();
  const total = emptyEntry("");
  let cursor: string | undefined;
  let last: ListingRow | undefined;
  for (let left = effort * budget.requests - 1; ; left--) {
    const page = await client.logsPage({ ...filter, cursor, limit: PAGE_SIZE, consistency: "local" });
    for (const log of page.logs) {
      const folder = filter.contains ? "" : log.name.slice(0, log.name.indexOf("/", page.prefix.length) + 1);
      last = folder === "" ? emptyEntry(log.name, log) : (entries.get(folder) ?? emptyEntry(folder));
      entries.set(last.name, last);
      add(last, log);
      add(total, log);
    }
    cursor = page.cursor ?? undefined;
    // One huge folder must not hide what comes after it.
    if (cursor && last && !last.log && (left === 0 || last.logs >= effort * budget.logsOfFolder)) {
      last.isPartial = total.isPartial = true;
      cursor = cursorAfter(last.name);
      last = undefined;
    }
    if (cursor && left > 0) continue;
    total.isPartial ||= cursor !== undefined;
    return { entries, total: { ...total, name: page.prefix }, at: Date.now() };
  }
}

function emptyEntry(name: string, log?: LogDescription): ListingRow {
  return { name, log, logs: 0, records: 0, bytes: 0, appended: 0, timestamp: 0, isPartial: false };
}

function add(sum: ListingRow, { earliest, tail, bytes, timestamp }: LogDescription): void {
  sum.logs += 1;
  sum.records += tail - earliest;
  sum.bytes += bytes;
  sum.appended += tail;
  sum.timestamp = Math.max(sum.timestamp, timestamp);
}

/**
 * A cursor that skips the rest of a folder. Cursors are opaque to other clients, but the dashboard can rely
 * on their format because it ships with the Worker. No part of a name begins with a character after `|`.
 */
const cursorAfter = (folder: string): string =>
  btoa(`${folder}|`.padEnd(LOG_NAME_LENGTH_MAX, "~")).replaceAll("+", "-").replaceAll("/", "_");
