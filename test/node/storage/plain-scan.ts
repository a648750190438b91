import { deepStrictEqual } from "node:assert";
import { type LogId, toSeq } from "../../../src/core/log/types.ts";
import { type Index, toIndex } from "../../../src/core/raft/types.ts";
import type { Storage } from "../../../src/node/storage/contract.ts";
import type { Sql } from "../../../src/node/storage/database.ts";
import { EMPTIED } from "../../../src/node/storage/schema.ts";
import { type Header, readHeaders } from "../../../src/node/storage/sqlite-header.ts";

/** One log as of an index, with its rows as a plain scan finds them. */
interface Scanned {
  readonly storage: Storage;
  readonly log: LogId;
  readonly upTo: Index;
  readonly rows: readonly Header[];
}

/** All rows, read without any index. */
export const scan = (sql: Sql): Header[] => readHeaders(sql, "NOT INDEXED ORDER BY idx");

/** Throws unless each lookup that uses a sparse index gives what a plain scan gives, as of `upTo`. */
export function compareWithScan(storage: Storage, sql: Sql, upTo: Index): void {
  const all = scan(sql).filter(({ idx, log }) => idx <= upTo && log !== null);
  for (const log of new Set(all.map((row) => row.log))) {
    const scanned = { storage, log, upTo, rows: all.filter((row) => row.log === log) };
    compareTail(scanned);
    compareBatches(scanned);
    compareProducers(scanned);
    compareMetadata(scanned);
    compareEnds(scanned);
  }
}

/** About eight of the items. Which ones changes as the list grows. */
const sample = <T>(items: readonly T[]): T[] =>
  items.filter((_, at) => (items.length - 1 - at) % Math.ceil(items.length / 8) === 0);

function compareTail({ storage, log, upTo, rows }: Scanned): void {
  const last = rows.at(-1);
  const tail = last && { seq: last.start + last.count, bytes: last.bytes, timestamp: last.timestamp };
  deepStrictEqual(storage.view(upTo).tail(log), tail);
  const names = rows.flatMap(({ name }) => name ?? []).slice(-1);
  for (const head of storage.heads(names, upTo))
    if (head.incarnation.id === log) deepStrictEqual(head.tail, tail);
}

function compareBatches({ storage, log, upTo, rows }: Scanned): void {
  const view = storage.view(upTo);
  const batches = rows.filter(({ count }) => count > 0);
  const [oldest] = batches;
  deepStrictEqual(view.oldestTombstone(log)?.index, oldest?.swept === EMPTIED ? oldest.idx : undefined);
  for (const from of [0, ...sample(batches).map(({ start }) => start + 1)].map(toSeq)) {
    const holder = batches.find(({ start, count }) => start <= from && from < start + count);
    const segment = view.segments(log, from, 1).find((archived) => archived.from <= from);
    deepStrictEqual(view.batchAt(log, from)?.start, holder?.start ?? segment?.from);
    const until = toSeq(from === 0 ? 1e6 : from + 20);
    const page = storage.batchEntries({ log, from, until, upTo, recordsMax: 1e6, bytesMax: 1e6 });
    deepStrictEqual(
      page.map(({ index }) => index),
      batches.filter(({ start, count }) => start + count > from && start < until).map(({ idx }) => idx),
    );
    for (const limits of [
      { recordsMax: 1, bytesMax: 1e6 },
      { recordsMax: 1e6, bytesMax: 1 },
    ])
      deepStrictEqual(storage.batchEntries({ log, from, until, upTo, ...limits }), page.slice(0, 1));
  }
}

function compareProducers({ storage, log, upTo, rows }: Scanned): void {
  const view = storage.view(upTo);
  for (const id of new Set(rows.flatMap(({ producer }) => producer ?? []))) {
    const byTuple = rows
      .filter(({ producer }) => producer === id)
      .sort((a, b) => a.producer_epoch - b.producer_epoch || a.producer_seq - b.producer_seq);
    const highest = (matches: (row: Header) => boolean) => byTuple.findLast(matches)?.idx;
    deepStrictEqual(view.lastBatch(log, id)?.index, byTuple.at(-1)?.idx);
    for (const { idx, timestamp, producer_epoch: epoch, producer_seq } of sample(byTuple)) {
      deepStrictEqual(
        view.lastBatch(log, id, idx)?.index,
        highest((row) => row.idx > idx),
      );
      for (const after of [toIndex(0), idx])
        deepStrictEqual(
          view.batchStoredBy(log, id, timestamp + 3, after)?.index,
          highest((row) => row.idx > after && row.timestamp <= timestamp + 3),
        );
      for (const seq of [producer_seq, producer_seq + 1])
        deepStrictEqual(
          view.batch(log, id, epoch, seq)?.index,
          highest((row) => row.producer_epoch === epoch && row.producer_seq === seq),
        );
    }
  }
}

function compareMetadata({ storage, log, upTo, rows }: Scanned): void {
  const view = storage.view(upTo);
  const lastOf = (key: string) => rows.findLast((row) => row.key === key);
  const keys = [...new Set(rows.flatMap(({ key }) => key ?? []))].sort();
  const present = keys.filter((key) => lastOf(key)?.removes === null);
  const range = { log, prefix: "", after: null, limit: 99, upTo };
  deepStrictEqual(storage.keys(range), keys);
  deepStrictEqual(storage.presentKeys(range), present);
  deepStrictEqual(
    storage.listMetadata(range).map(({ version }) => version),
    present.map((key) => lastOf(key)?.idx),
  );
  for (const key of keys) {
    deepStrictEqual(view.metadata(log, key)?.version, present.includes(key) ? lastOf(key)?.idx : undefined);
    deepStrictEqual(view.metadataChangedAt(log, key), lastOf(key)?.timestamp);
  }
  for (const { incarnation, metadataKeys } of storage.usages(range))
    if (incarnation.id === log) deepStrictEqual(metadataKeys, keys.length);
}

function compareEnds({ storage, log, rows }: Scanned): void {
  for (const { idx: upTo } of sample(rows)) {
    const last = rows.findLast(({ idx, key, run }) => idx <= upTo && key === null && run !== null);
    deepStrictEqual(storage.endAt(log, upTo), last ? last.start + last.count : 0);
  }
}
