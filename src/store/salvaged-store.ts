/**
 * Reads what is left of a store, for a salvage. It opens each table by itself, so that damage in one row
 * costs no more than that row. It writes nothing, and is only valid until the store's next write.
 */

import type { KeyRange } from "../base/map-change.ts";
import { type Entry, type Index, type Term, toIndex } from "../raft/types.ts";
import { Blobs } from "./blobs.ts";
import { queryFirstValue, type Sql } from "./database.ts";
import { DeferredRanges } from "./deferred-ranges.ts";
import type { StateMachine } from "./engine.ts";
import { nullIfDamaged } from "./errors.ts";
import type { CompactionPoint } from "./log-directory.ts";
import { LogRows } from "./log-rows.ts";
import { AFTER_KEYS, type KeyValue, keyAfter, type MapView } from "./map/keys.ts";
import { StoreMemory } from "./memory.ts";
import { readCheckpoint } from "./ordered-map.ts";
import { PageTable } from "./page-table.ts";
import { readRaftMetadata } from "./raft-state.ts";
import { decodeRow, LargeEntries, type RowData } from "./row-data.ts";
import type { RowHeader } from "./row-header.ts";

export class SalvagedStore {
  /** The map as the pages have it. Its reads throw `StorageError`. */
  readonly pages: MapView;
  readonly apply: StateMachine["apply"];
  readonly compactedIndex: Index;
  /** The pages have all changes up to this entry. */
  readonly mapIndex: Index;
  /** The end of the last whole transaction. A survivor does not know how far its log is committed. */
  readonly lastIndex: Index;
  readonly lastTerm: Term;
  /** Whether damage hides entries after `lastIndex`. */
  readonly hasDamagedEnd: boolean;
  /** Whether the node was receiving a snapshot, so that its keys do not fit together. */
  readonly isPartial: boolean;
  readonly #sql: Sql;
  readonly #table: PageTable;
  /** The pages without their deferred ranges. */
  readonly #live: DeferredRanges;
  readonly #large: LargeEntries;
  /** The log's rows, or null if they can't be used. */
  readonly #rows: LogRows | null;
  #lastRead: { readonly number: number; readonly data: RowData | null } | null = null;

  constructor(sql: Sql, machine: StateMachine) {
    const { incomingSnapshot = null, consistentIndex = 0 } = nullIfDamaged(() => readRaftMetadata(sql)) ?? {};
    this.#sql = sql;
    this.apply = machine.apply;

    const memory = new StoreMemory();
    const checkpoint = nullIfDamaged(() => readCheckpoint(sql));
    this.#large = new LargeEntries(new Blobs(sql, memory), memory);
    this.#table = new PageTable(sql, memory);
    // Once a snapshot has begun, the deferred ranges are those of the old map.
    const deferred = incomingSnapshot === null ? checkpoint?.deferred : undefined;
    this.#live = new DeferredRanges(this.#table, deferred ?? []);
    this.pages = this.#large.blobs.resolving(() => this.#live);

    // During a scan, the log is older than the pages. Its entries would bring back old values.
    this.#rows = incomingSnapshot === null ? nullIfDamaged(() => new LogRows(sql)) : null;
    const compacted = this.#rows?.compacted ?? { index: toIndex(0), term: 0 };
    const lastRow = nullIfDamaged(() => this.#rows?.last ?? null);
    const end = toIndex(lastRow === null ? compacted.index : lastRow.from + lastRow.count - 1);
    const last = this.#lastWhole(compacted, end, machine);

    this.compactedIndex = compacted.index;
    this.mapIndex = checkpoint?.complete ?? compacted.index;
    this.lastIndex = toIndex(Math.max(last.index, this.mapIndex));
    this.lastTerm = last.term;
    this.isPartial = incomingSnapshot !== null || this.lastIndex < consistentIndex;

    // Entries after `lastIndex` are half a transaction. If some of them can't be read, they may be more.
    const rest = [...this.entries(toIndex(this.lastIndex + 1), end)];
    this.hasDamagedEnd = lastRow === null ? incomingSnapshot === null : this.lastIndex + rest.length < end;
  }

  /** The entries from `from` to `to`, without those of damaged rows. */
  *entries(from: Index, to: Index): Generator<Entry> {
    for (let index: number = from; index <= to; index += 1) {
      const entry = this.#entryAt(index);
      if (entry !== null) yield entry;
    }
  }

  /** The keys from `start` on, with a range in place of each page or blob that is damaged or missing. */
  *scan(start: string): Generator<KeyValue | KeyRange> {
    for (let from = start; from < AFTER_KEYS; ) {
      const page = nullIfDamaged(() => this.#table.pageAt(from));
      const until = page?.until ?? this.#startAfter(from);
      if (page === null) yield { from, until };
      else yield* this.#scanPage(from, until);
      from = until;
    }
  }

  *#scanPage(from: string, until: string): Generator<KeyValue | KeyRange> {
    for (const [key, stored] of this.#live.scan(from, until)) {
      const value = nullIfDamaged(() => this.#large.blobs.resolve(stored));
      yield value === null ? { from: key, until: keyAfter(key) } : [key, value];
    }
  }

  #startAfter(key: string): string {
    const query = "SELECT min(start) FROM pages WHERE start > ? AND start < ?";
    return queryFirstValue<string>(this.#sql, query, key, AFTER_KEYS) ?? AFTER_KEYS;
  }

  /** The last readable entry that ends a transaction. */
  #lastWhole(compacted: CompactionPoint, end: Index, machine: StateMachine): CompactionPoint {
    for (let index: number = end; index > compacted.index; index -= 1) {
      const entry = this.#entryAt(index);
      if (entry !== null && !machine.continues(entry)) return entry;
    }
    return compacted;
  }

  #entryAt(index: number): Entry | null {
    const rows = this.#rows;
    const row = rows && nullIfDamaged(() => rows.find(index, (number) => intactFrom(rows, number)).row);
    if (rows === null || row === null) return null;

    if (this.#lastRead?.number !== row.number)
      this.#lastRead = { number: row.number, data: nullIfDamaged(() => decodeRow(rows.data(row))) };

    const { data } = this.#lastRead;
    const entry = data?.entries[index - row.from];
    return data && entry ? nullIfDamaged(() => this.#large.whole(entry, data)) : null;
  }
}

/**
 * The first intact header from `start` on. Many searches pass the same header. If its damage ended them, it
 * would cost a large part of the log.
 */
function intactFrom(rows: LogRows, start: number): RowHeader {
  for (let number = start; number < rows.last.number; number += 1) {
    const header = nullIfDamaged(() => rows.header(number));
    if (header !== null) return header;
  }
  return rows.last;
}
