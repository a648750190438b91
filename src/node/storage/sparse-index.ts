/**
 * The sparse indexes of the table `entries` (decision 38). Cloudflare bills each index entry as a row
 * written, and a row read costs a thousandth of that. So rows that come close together share one index entry.
 *
 * A series is what a lookup searches: the batches of a log, the batches of a producer, or the versions of a
 * metadata key. A run is a stretch of one series. Only its first row, the anchor, is indexed. A lookup finds
 * the anchor, and scans the table from there. The columns `run` and `producer_run` say where a row belongs:
 *
 * | value | the row is                                                        | indexed |
 * | ----- | ----------------------------------------------------------------- | ------- |
 * | 0     | an anchor with no other rows, so a lookup scans nothing           | yes     |
 * | n     | the anchor of run n, whose rows have Raft indexes of at most n    | yes     |
 * | -n    | a later row of run n                                              | no      |
 *
 * Invariants:
 * - The first row of each run is its anchor. Truncation removes the last rows, so it keeps this true. When
 *   garbage collection removes an anchor, it promotes the next row in the same transaction.
 * - The runs of a series don't interleave.
 * - Over all rows of a producer that are in runs, (epoch, seq) increases with the Raft index.
 *
 * Runs are local to a node. A snapshot carries only entries, and its receiver forms its own runs.
 */

import type { LogId } from "../../core/log/types.ts";
import type { Index } from "../../core/raft/types.ts";
import type { Binding, Sql } from "./database.ts";
import { type Columns, HEADER_COLUMNS, type Header, readHeader, readHeaders } from "./sqlite-header.ts";

/** How many Raft indexes a run covers after its first row. It bounds each scan, and is part of the format. */
export const RUN_SPAN = 64;

/**
 * A row is in a run only if its series had a row at most this many indexes before. Suppose that 1,000 logs
 * take turns. No run would ever get a second row, but each lookup would scan for one.
 */
export const RUN_GAP_MAX = 32;

type RunColumn = "run" | "producer_run";

/** The `run` of a new row. `recent` has the rows of the last `RUN_GAP_MAX` indexes, oldest first. */
export function chooseRun(row: Header, recent: readonly Header[]): number | null {
  // A row with nothing but a state is found through `entries_by_state`.
  if (row.name !== null && row.count === 0 && row.producer === null) return null;
  const previous = recent.findLast(
    ({ log, key, removes, run }) =>
      log === row.log && key === row.key && removes === row.removes && run !== null,
  );
  return previous === undefined ? 0 : runAfter(previous.run, row.idx);
}

/**
 * The `producer_run` of a new row. A producer that the log has forgotten starts again at 0, and its old rows
 * may still be here. If an old run held 10 to 20 and a new one 5 to 60, a lookup of 30 would scan the wrong
 * one. So the new rows are indexed one by one, until they have passed the old runs.
 */
export function chooseProducerRun(sql: Sql, row: Header, recent: readonly Header[]): number | null {
  if (row.producer === null) return null;
  const previous = recent.findLast(({ log, producer }) => log === row.log && producer === row.producer);
  if (previous === undefined) return 0;
  const highest =
    previous.producer_run === 0
      ? readHeader(sql, `WHERE idx = ${highestOfProducer(true, ANY_ROW)}`, row.log, row.producer, 0, row.idx)
      : previous;
  if (highest !== null && compareTuples(row, highest) <= 0) return 0;
  return runAfter(previous.producer_run, row.idx);
}

/** Joins the run of the previous row if that run covers `index`. Otherwise starts a run. */
function runAfter(previous: number | null, index: Index): number {
  const end = Math.abs(previous ?? 0);
  return index <= end ? -end : index + RUN_SPAN;
}

/** Orders the batches of one producer by (epoch, seq). */
export const compareTuples = (a: Header, b: Header): number =>
  a.producer_epoch - b.producer_epoch || a.producer_seq - b.producer_seq;

/** The change that makes a row the anchor of one of its runs, or of both. */
export interface Promotion {
  readonly header: Header;
  readonly changes: Columns;
}

/** The rows that must become anchors, now that the rows in `removed` are gone. */
export function promotionsAfter(sql: Sql, removed: readonly Header[]): Map<Index, Promotion> {
  const promotions = new Map<Index, Promotion>();
  for (const column of ["run", "producer_run"] as const) {
    // Each row of the same log is checked. A damaged one could be missed otherwise, and left without an
    // anchor.
    const rest = `NOT INDEXED WHERE idx > ?1 AND idx <= ?2 AND (${column} = -?2 OR log = ?3) ORDER BY idx`;
    for (const anchor of removed) {
      const run = anchor[column] ?? 0;
      if (run <= 0) continue;
      const header = readHeaders(sql, rest, anchor.idx, run, anchor.log).find((row) => row[column] === -run);
      if (header === undefined) continue;
      promotions.set(header.idx, {
        header,
        changes: { ...promotions.get(header.idx)?.changes, [column]: run },
      });
    }
  }
  return promotions;
}

/**
 * Checks the row at `index` and the later rows of its runs. Call this when a search with a bound ended at
 * that row. A flipped bit in `start`, for example, may have made it pass over the right row.
 */
export function checkRunsFrom(sql: Sql, index: Index): void {
  const row = readHeader(sql, "WHERE idx = ?", index);
  const end = Math.max(Math.abs(row?.run ?? 0), Math.abs(row?.producer_run ?? 0));
  if (row !== null && end > index)
    readHeaders(sql, "NOT INDEXED WHERE idx > ? AND idx <= ? AND log = ?", index, end, row.log);
}

// The rest of this file builds SQL, and its string parameters are SQL expressions. SQLite uses a partial
// index only if a query repeats the index's conditions word for word. A unary plus, as in `+idx`, keeps
// SQLite from choosing an index for that condition, and `CROSS JOIN` fixes the order of a join.

/** A condition for the anchors of a log's batches, which `entries_by_log` orders by `start`. */
export const isBatchAnchor = (log: string): string =>
  `anchor.log = ${log} AND anchor.run >= 0 AND anchor.key IS NULL`;

/** A condition for the anchors of a log's metadata, which `entries_by_metadata` orders by `idx`. */
export const isMetadataAnchor = (log: string): string =>
  `anchor.log = ${log} AND anchor.run >= 0 AND anchor.key IS NOT NULL`;

/** What a row does to its metadata entry. */
export type KeyChange = "sets" | "removes";

/**
 * A condition for the anchors that set metadata, or that remove it. `entries_by_key` orders them by `key`.
 */
export const isKeyAnchor = (log: string, change: KeyChange): string =>
  `${isMetadataAnchor(log)} AND (anchor.removes IS NULL) = ${Number(change === "sets")}`;

/**
 * A condition for a producer's anchors with a run, or without. `entries_by_producer` orders them by tuple.
 */
export const isProducerAnchor = (log: string, producer: string, hasRun: boolean): string =>
  `anchor.log = ${log} AND anchor.producer = ${producer} AND anchor.producer_run >= 0
   AND (anchor.producer_run > 0) = ${Number(hasRun)}`;

/** A table that pairs each `anchor` with every row `it` of its run, itself included. */
export const runRows = (column: RunColumn, indexedBy = ""): string => `
  entries AS anchor ${indexedBy} CROSS JOIN entries AS it NOT INDEXED
    ON it.idx BETWEEN anchor.idx AND max(anchor.idx, anchor.${column})
      AND abs(it.${column}) = +anchor.${column}`;

/**
 * The clauses from `FROM` to `ORDER BY` for the batches `it` of a log that meet `condition`, oldest first.
 * They begin with the run that holds the record `from`.
 */
export const batchesFrom = (log: string, from: string, condition: string): string => `
  FROM ${runRows("run")}
  WHERE ${isBatchAnchor(log)} AND ${condition} AND anchor.start >= coalesce((
    SELECT start FROM entries AS anchor WHERE ${isBatchAnchor(log)} AND start <= ${from}
    ORDER BY start DESC LIMIT 1), 0)
  ORDER BY anchor.start, anchor.idx, it.idx`;

const ANY_ROW = "true";

const isSameSeries = {
  run: "log = anchor.log AND key IS anchor.key AND removes IS anchor.removes",
  producer_run: "log = anchor.log AND producer = anchor.producer",
};

/**
 * The index of the last row in the run of `anchor` that meets `condition`.
 *
 * Suppose that a bit has flipped in the last batch of a log, in a column that the scan compares. If the scan
 * passed over that row, no checksum would be checked, and the leader would assign its positions again. So a
 * row matches by its run or by its series, and the scan's length does not depend on the stored number either.
 */
const lastInRun = (column: RunColumn, upTo: string, condition: string): string => `
  CASE WHEN anchor.${column} = 0 THEN anchor.idx ELSE (
    SELECT idx FROM entries NOT INDEXED
    WHERE idx BETWEEN anchor.idx AND min(anchor.idx + ${RUN_SPAN}, ${upTo})
      AND (abs(${column}) = anchor.${column} OR (${isSameSeries[column]} AND ${column} <> 0)) AND ${condition}
    ORDER BY idx DESC LIMIT 1) END`;

/** The index of a log's last batch up to `upTo`, or 0. `condition` may put an upper bound on its `start`. */
export const lastBatchOf = (log: string, upTo: string, condition = ANY_ROW): string => `
  coalesce((
    SELECT coalesce(${lastInRun("run", upTo, condition)}, idx) FROM entries AS anchor
    WHERE ${isBatchAnchor(log)} AND +idx <= ${upTo} AND ${condition}
    ORDER BY start DESC, idx DESC LIMIT 1), 0)`;

/** The index of the last row up to `upTo` that sets a metadata key, or of the last that removes it; or 0. */
export const lastChangeOfKey = (log: string, key: string, upTo: string, change: KeyChange): string => `
  coalesce((
    SELECT ${lastInRun("run", upTo, ANY_ROW)} FROM entries AS anchor
    WHERE ${isKeyAnchor(log, change)} AND key = ${key} AND idx <= ${upTo} ORDER BY idx DESC LIMIT 1), 0)`;

/** The index of a metadata key's last row up to `upTo`, or 0. */
export const lastRowOfKey = (log: string, key: string, upTo: string): string =>
  `max(${lastChangeOfKey(log, key, upTo, "sets")}, ${lastChangeOfKey(log, key, upTo, "removes")})`;

/** The index of a log's last row up to `upTo`, or 0. That row holds a batch, a state or metadata. */
export function lastRowOf(log: string, upTo: string): string {
  const lastState = `SELECT max(idx) FROM entries WHERE log = ${log} AND name IS NOT NULL AND idx <= ${upTo}`;
  // The last anchor may have no run, while the run of another key goes on behind it. So this always scans.
  const lastMetadata = `
    SELECT (
      SELECT idx FROM entries NOT INDEXED
      WHERE idx BETWEEN anchor.idx AND min(anchor.idx + ${RUN_SPAN}, ${upTo})
        AND log = anchor.log AND key IS NOT NULL
      ORDER BY idx DESC LIMIT 1)
    FROM entries AS anchor WHERE ${isMetadataAnchor(log)} AND idx <= ${upTo} ORDER BY idx DESC LIMIT 1`;
  return `max(${lastBatchOf(log, upTo)}, coalesce((${lastState}), 0), coalesce((${lastMetadata}), 0))`;
}

/** The index of the highest batch of the producer ?2 in the log ?1, in (?3, ?4]. */
const highestOfProducer = (hasRun: boolean, condition: string): string => `(
  SELECT ${lastInRun("producer_run", "?4", `+idx > ?3 AND ${condition}`)} FROM entries AS anchor
  WHERE ${isProducerAnchor("?1", "?2", hasRun)}
    AND max(idx, producer_run) > ?3 AND +idx <= ?4 AND ${condition}
  ORDER BY producer_epoch DESC, producer_seq DESC, idx DESC LIMIT 1)`;

/** The rows of one producer in (after, upTo]. */
export interface ProducerRange {
  readonly log: LogId;
  readonly producer: string;
  readonly after: number;
  readonly upTo: Index;
}

/**
 * A producer's batch with the highest (epoch, seq), and the newest one if several have it. `condition` may
 * put an upper bound on the tuple or on the timestamp. Its parameters start at ?5.
 */
export function readHighestBatch(
  sql: Sql,
  { log, producer, after, upTo }: ProducerRange,
  condition = ANY_ROW,
  ...bindings: readonly Binding[]
): Header | null {
  const both = `
    WHERE idx = ${highestOfProducer(true, condition)}
    UNION ALL SELECT ${HEADER_COLUMNS} FROM entries WHERE idx = ${highestOfProducer(false, condition)}`;
  const candidates = readHeaders(sql, both, log, producer, after, upTo, ...bindings);
  if (condition !== ANY_ROW) for (const { idx } of candidates) checkRunsFrom(sql, idx);
  return candidates.sort((a, b) => compareTuples(a, b) || a.idx - b.idx).at(-1) ?? null;
}
