/**
 * The reads of the state machine. There are two views to read from: the committed one is `StorageEngine.map`,
 * and the leader's is a `LatestMap`. Nothing reads as of an older index.
 */

import type { KeyRange } from "../../base/map-change.ts";
import { invariant, toIndex } from "../../raft/types.ts";
import type { MapView } from "../../store/map/keys.ts";
import { SHARDS_LOG } from "../limits.ts";
import { STEP_PREFIX } from "../splits.ts";
import type { LoggedBatch, LogId, Segment } from "../types.ts";
import {
  type BatchPosition,
  type Incarnation,
  type LogView,
  liveIncarnation,
  type MetadataEntry,
  type ProducerBatch,
  type Tail,
} from "../view.ts";
import { findProducerBatch, lastProducerBatch } from "./producers.ts";
import {
  type BatchRange,
  type DueEntry,
  type LogHead,
  type MetadataRange,
  type NameRange,
  pageOfBatches,
} from "./ranges.ts";
import { keyRanges, type NameUsage, schema } from "./schema.ts";
import { type KeyFamily, prefixRange, rangeFrom, take } from "./typed-keys.ts";

/**
 * Typed reads of a map. Nothing is cached, so they always see its current content. `LogView` explains the
 * lookups in one log, which come first. Reads throw `StorageError` if they meet damage. Bytes in a result may
 * share the memory of their whole map page.
 */
export class MapReads implements LogView {
  readonly map: MapView;

  constructor(map: MapView) {
    this.map = map;
  }

  incarnation(name: string): Incarnation | null {
    const log = schema.names().at(name).get(this.map);
    return log === null ? null : this.incarnationOf(log);
  }

  incarnationOf(log: LogId): Incarnation | null {
    return schema.incarnation(log).get(this.map);
  }

  *forksOf(log: LogId): Generator<LogId> {
    for (const id of schema.forks(log).ids(this.map)) yield toIndex(id);
  }

  tail(log: LogId): Tail {
    const tail = schema.tail(log).get(this.map);
    invariant(tail !== null, "a log has no tail");
    return tail;
  }

  batchAt(log: LogId, seq: number): BatchPosition | null {
    const [batch] = this.#batches(log, seq, seq + 1);
    if (batch !== undefined) {
      const { start, count, timestamp, bytes } = batch;
      return { start, count, timestamp, bytes };
    }
    const [segment] = this.segments(log, seq, 1);
    if (segment === undefined || segment.from > seq) return null;
    const { from, until, timestamp, bytes } = segment;
    return { start: from, count: until - from, timestamp, bytes };
  }

  segments(log: LogId, from: number, limit: number): readonly Segment[] {
    const segments = schema.segments(log);
    return take(segments.values(this.map, segments.after(Math.max(0, from))), limit);
  }

  lastBatch(log: LogId, producer: string): ProducerBatch | null {
    return lastProducerBatch(this.map, log, producer);
  }

  batchStoredBy(log: LogId, producer: string, time: number): ProducerBatch | null {
    return findProducerBatch(this.map, log, producer, ({ timestamp }) => timestamp <= time);
  }

  batch(log: LogId, producer: string, epoch: number, seq: number): ProducerBatch | null {
    const isNotHigher = (one: ProducerBatch) => one.epoch < epoch || (one.epoch === epoch && one.seq <= seq);
    const found = findProducerBatch(this.map, log, producer, isNotHigher);
    return found?.epoch === epoch && found.seq === seq ? found : null;
  }

  metadata(log: LogId, key: string): MetadataEntry | null {
    const stored = schema.metadata(log).at(key).get(this.map);
    return stored && toMetadataEntry([key, stored]);
  }

  metadataChangedAt(log: LogId, key: string): number {
    return this.metadata(log, key)?.timestamp ?? schema.removals(log).at(key).get(this.map) ?? 0;
  }

  /** A page of one log's own batches, in order. Those in segments are left out. */
  batches(range: BatchRange): readonly LoggedBatch[] {
    return pageOfBatches(this.#batches(range.log, range.from, range.until), range);
  }

  *#batches(log: LogId, from: number, until: number): Generator<LoggedBatch> {
    const batches = schema.batches(log);
    for (const batch of batches.values(this.map, batches.after(Math.max(0, from)))) {
      if (Math.max(from, batch.start) < until) yield batch;
      // The next batch may be a map page of a megabyte, so don't read it just to see where it starts.
      if (batch.start + batch.count >= until) return;
    }
  }

  /** Whether any log has segments. */
  hasSegments(): boolean {
    const [first] = this.map.scan(keyRanges.segments.from, keyRanges.segments.until);
    return first !== undefined;
  }

  /** Names of the logs that exist. */
  names(listing: NameRange): readonly string[] {
    return this.#ids(schema.existingNames(), listing);
  }

  /** Like `names`, but only for the newest `limit` forks of a log. */
  forkNames(source: LogId, limit: number): readonly string[] {
    const forks = take(this.forksOf(source), limit);
    return forks.flatMap((fork) => liveIncarnation(fork, this)?.name ?? []).sort();
  }

  /** The newest incarnation of each name, deleted or not, with its tail. Unknown names are left out. */
  heads(names: readonly string[]): readonly LogHead[] {
    const incarnations = names.flatMap((name) => this.incarnation(name) ?? []);
    return incarnations.map((incarnation) => ({ incarnation, tail: this.tail(incarnation.id) }));
  }

  /** Like `names`, with those of deleted logs. */
  knownNames(listing: NameRange): readonly string[] {
    return this.#ids(schema.names(), listing);
  }

  usages(listing: NameRange): readonly (readonly [name: string, usage: NameUsage])[] {
    return [...this.#items(schema.usage(), listing)];
  }

  listMetadata(listing: MetadataRange): readonly MetadataEntry[] {
    return Array.from(this.#items(schema.metadata(listing.log), listing), toMetadataEntry);
  }

  /** The keys of one log's metadata entries. */
  presentKeys(listing: MetadataRange): readonly string[] {
    return this.#ids(schema.metadata(listing.log), listing);
  }

  /** A page of the index by due time. An entry's log may have been deleted. */
  due(listing: NameRange): readonly DueEntry[] {
    return Array.from(this.#items(schema.due(), listing), ([due, target]) => ({ due, ...target }));
  }

  /** The steps of all splits. */
  steps(): readonly MetadataEntry[] {
    const log = this.incarnation(SHARDS_LOG)?.id;
    if (log === undefined) return [];
    return this.listMetadata({ log, prefix: STEP_PREFIX, after: null, limit: Number.POSITIVE_INFINITY });
  }

  #ids<Value>(family: KeyFamily<string, Value>, listing: NameRange): readonly string[] {
    return take(family.ids(this.map, rangeOf(family, listing)), listing.limit);
  }

  #items<Value>(family: KeyFamily<string, Value>, listing: NameRange): Iterable<readonly [string, Value]> {
    return take(family.scan(this.map, rangeOf(family, listing)), listing.limit);
  }
}

function rangeOf<Value>(family: KeyFamily<string, Value>, { prefix, after }: NameRange): KeyRange {
  const range = prefixRange(family.at(prefix).key);
  return after === null ? range : rangeFrom(family.after(after).from, range);
}

function toMetadataEntry([key, stored]: readonly [string, Omit<MetadataEntry, "key">]): MetadataEntry {
  const { value, version, timestamp } = stored;
  return { key, value, version, timestamp };
}
