/** Implements `SweepIndex` with the column `sweep_at`. */

import type { Incarnation } from "../../core/log/view.ts";
import type { Index } from "../../core/raft/types.ts";
import { firstValue, limitTo, type Sql } from "./database.ts";
import { type Header, readHeader, readHeaders, updateRow } from "./sqlite-header.ts";
import { readNode, updateNode } from "./sqlite-node.ts";
import { isNewest } from "./sqlite-reads.ts";
import { toIncarnation } from "./sqlite-view.ts";
import type { DueRange, ScheduledLog, SweepIndex } from "./sweep-index.ts";

export class SqliteSweeps implements SweepIndex {
  readonly #sql: Sql;

  constructor(sql: Sql) {
    this.#sql = sql;
  }

  due({ at, index, until }: DueRange, limit: number, upTo: Index): readonly ScheduledLog[] {
    // With a single condition on both columns, SQLite would read all logs of the time `at` for each page.
    const read = (condition: string, bound: number, rows: number): Header[] => {
      const next = `
        AS named INDEXED BY entries_to_sweep WHERE ${condition} AND ${isNewest("?3")}
        ORDER BY sweep_at, idx ${limitTo(4)}`;
      return readHeaders(this.#sql, next, at, bound, upTo, rows);
    };
    const tied = read("sweep_at = ?1 AND idx > ?2", index, limit);
    const later = read("sweep_at > ?1 AND sweep_at <= ?2", until, limit - tied.length);
    return [...tied, ...later].map(toScheduled);
  }

  pageEnd(after: Index, limit: number, upTo: Index): Index {
    if (upTo - after <= limit) return upTo;
    const query = "SELECT idx FROM entries WHERE idx > ? AND idx <= ? ORDER BY idx LIMIT 1 OFFSET ?";
    return firstValue<Index>(this.#sql, query, after, upTo, limit - 1) ?? upTo;
  }

  changed(after: Index, until: Index, upTo: Index): readonly ScheduledLog[] {
    const states = `
      AS named WHERE idx IN (
          SELECT (SELECT max(idx) FROM entries WHERE log = it.log AND name IS NOT NULL AND idx <= ?2)
          FROM (
            SELECT DISTINCT log FROM entries NOT INDEXED WHERE idx > ?1 AND idx <= ?2 AND key IS NULL) AS it)
        AND swept = 1 AND +${isNewest("?3")}`;
    return readHeaders(this.#sql, states, after, until, upTo).map(toScheduled);
  }

  move({ index }: Incarnation, at: number): void {
    const header = readHeader(this.#sql, "WHERE idx = ?", index);
    if (header !== null) updateRow(this.#sql, header, { sweep_at: Number.isFinite(at) ? at : null });
  }

  watermark(): Index {
    return readNode(this.#sql).swept_index;
  }

  saveWatermark(index: Index): void {
    updateNode(this.#sql, { swept_index: index });
  }

  isCollected(index: Index): boolean {
    const { collected_index: collected, readable_index: readable } = readNode(this.#sql);
    const query = "SELECT 1 FROM entries WHERE frees = 1 AND idx > ? AND idx <= ? LIMIT 1";
    return collected >= readable && firstValue(this.#sql, query, collected, index) === null;
  }
}

const toScheduled = (header: Header): ScheduledLog => ({
  incarnation: toIncarnation(header),
  at: header.sweep_at ?? Number.POSITIVE_INFINITY,
});
