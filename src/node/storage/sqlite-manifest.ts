/**
 * The SQL behind the manifest (`core/log/manifest.ts`): which rows a leader lists, and what a node removes
 * when a page reaches it as a part of a snapshot.
 */

import { isManifestKey, type ManifestPage, unlistedIn } from "../../core/log/manifest.ts";
import type { LogId } from "../../core/log/types.ts";
import { type Index, toIndex } from "../../core/raft/types.ts";
import type { Inventory, Tombstone } from "./contract.ts";
import { column, firstValue, limitTo, type Sql } from "./database.ts";
import { lastRowOf, RUN_SPAN, runRows } from "./sparse-index.ts";
import { CompactedRows } from "./sqlite-garbage.ts";
import { type Header, readHeadersAt, rowsOf } from "./sqlite-header.ts";
import { readNode, updateNode } from "./sqlite-node.ts";
import { toIncarnation } from "./sqlite-view.ts";

/**
 * Implements `Storage.scan`. Copies would drop a row that this missed. So it uses no secondary index, and
 * checks two columns for each kind of row: one damaged column can't hide it.
 */
export function scanRows(sql: Sql, after: Index, upTo: Index, limit: number) {
  const query = `
    SELECT idx, name IS NOT NULL OR state IS NOT NULL OR key IS NOT NULL OR kind = 'metadata'
    FROM entries NOT INDEXED WHERE idx > ?1 AND idx <= ?2 ORDER BY idx ${limitTo(3)}`;
  const all = rowsOf(sql, query, after, upTo, limit) as [index: Index, isWanted: number][];
  const rows = all.flatMap(([index, isWanted]) => (isWanted ? index : []));
  return { rows, upTo: all[limit - 1]?.[0] ?? upTo };
}

/** Implements `Storage.inventory`. */
export function readInventory(sql: Sql, indexes: readonly Index[], upTo: Index): Inventory {
  const headers = readHeadersAt(sql, indexes).filter(({ name, key }) => name !== null || key !== null);
  const logs = new Set<LogId>(headers.flatMap(({ log, removes }) => (removes === 1 ? log : [])));
  const lastRow = `SELECT ${lastRowOf("?1", "?2")}`;
  const lastRows = new Set(Array.from(logs, (log) => firstValue<Index>(sql, lastRow, log, upTo)));
  const tombstones = headers.flatMap((header): Tombstone[] => {
    const { idx: index, kind, log, key, removes, timestamp } = header;
    if (kind === "delete") return [{ index, incarnation: toIncarnation(header) }];
    // The last row of a log holds its time. Without it, timestamps could go back, and the log expire early.
    return key === null || removes === null || lastRows.has(index) ? [] : [{ index, log, key, timestamp }];
  });
  return { rows: headers.map(({ idx }) => idx), tombstones };
}

/** How many headers are in memory at once. */
const SLICE_ROWS = 500;

/**
 * Applies the page in the entry at `index`, if a snapshot may have left out a tombstone before it. This can't
 * wait for garbage collection, because the node serves reads as soon as it has reached `readableIndex`.
 */
export function reconcile(sql: Sql, page: ManifestPage, index: Index): void {
  const node = readNode(sql);
  if (index > node.readable_index) return;
  const rows = new CompactedRows(sql, node.snapshot_index);
  // The entries after the snapshot index lack no tombstone, and must stay without gaps.
  const upTo = toIndex(Math.min(page.upTo, node.snapshot_index));
  const obsolete = unlistedIn(page, rowsIn(sql, page.after, upTo));
  let collected: number = node.collected_index;
  while (obsolete.length > 0) {
    const headers = readHeadersAt(sql, obsolete.splice(-SLICE_ROWS));
    for (const header of headers) {
      if (header.idx > node.collected_index) obsolete.push(...replacedBy(header, rows));
      // Only a fork's state leads to the records that it held, so its source has to be scanned again.
      if (header.source !== null) collected = Math.min(collected, header.source - 1);
    }
    rows.discard(headers);
  }
  if (collected < node.collected_index) updateNode(sql, { collected_index: toIndex(collected) });
}

/**
 * What garbage collection would have removed on scanning a row. Suppose that this node has a value and its
 * tombstone, and only the tombstone's page is in the snapshot. Removing just that row would revive the value.
 */
function replacedBy(header: Header, rows: CompactedRows): readonly Index[] {
  const earlier = rows.versionBefore(header);
  const dropped = isManifestKey(header.key) ? rows.droppedBy(header.idx) : [];
  return earlier === null ? dropped : [earlier, ...dropped];
}

const FIRST_SCAN_ROWS = 1_024;

/**
 * The rows in (after, upTo] with a state or metadata, in order. A scan of the range may have to pass millions
 * of batches. The index of metadata is ordered by log, so each page would read all of it. This scans in
 * growing steps, and changes to the index once that turns out to be the smaller of the two.
 */
function rowsIn(sql: Sql, after: Index, upTo: Index, limit = FIRST_SCAN_ROWS): Index[] {
  const { rows, upTo: reached } = scanRows(sql, after, upTo, limit);
  if (reached === upTo) return rows;
  const beyondLimit = `
    SELECT 1 FROM entries INDEXED BY entries_by_metadata WHERE run >= 0 AND key IS NOT NULL LIMIT 1 OFFSET ?`;
  const isIndexSmall = firstValue(sql, beyondLimit, limit) === null;
  return rows.concat(isIndexSmall ? indexedRows(sql, reached, upTo) : rowsIn(sql, reached, upTo, 2 * limit));
}

function indexedRows(sql: Sql, after: number, upTo: number): Index[] {
  const query = `
    SELECT idx FROM entries INDEXED BY entries_with_states WHERE name IS NOT NULL AND idx > ?1 AND idx <= ?2
    UNION ALL
    SELECT it.idx FROM ${runRows("run", "INDEXED BY entries_by_metadata")}
    WHERE anchor.run >= 0 AND anchor.key IS NOT NULL AND +anchor.idx BETWEEN ?1 - ${RUN_SPAN} AND ?2
      AND +it.idx > ?1 AND +it.idx <= ?2`;
  return column<Index>(sql, query, after, upTo).sort((a, b) => a - b);
}
