/**
 * The reads of the state machine. There are two views to read from: the committed one is `Store.map`, and
 * the leader's is a `LatestMap`. Nothing reads as of an older index.
 */

import { appKeys } from "../../core/handlers/app-state.ts";
import { compareUtf8 } from "../../core/log/bytes.ts";
import { SHARDS_LOG, systemLogs } from "../../core/log/limits.ts";
import { APP_SNAPSHOT_KEY } from "../../core/log/metadata.ts";
import { STEP_PREFIX } from "../../core/log/splits.ts";
import type { KeyRange, LogId, Segment } from "../../core/log/types.ts";
import {
  type BatchPosition,
  type Incarnation,
  type LogView,
  type MetadataEntry,
  type ProducerBatch,
  presentIncarnation,
  type Tail,
} from "../../core/log/view.ts";
import { toIndex } from "../../core/raft/types.ts";
import {
  type BatchRange,
  type DueEntry,
  type KeySize,
  type LogHead,
  type LogUsage,
  type NameRange,
  recordsFrom,
  StorageError,
  takeWithin,
} from "../storage/contract.ts";
import type { MapView } from "../store/keys.ts";
import { findProducerBatch, lastProducerBatch } from "./producers.ts";
import { keyRanges, type LoggedBatch, schema } from "./schema.ts";
import { type KeyFamily, prefixRange, rangeFrom, take } from "./typed-keys.ts";

/** A page of names or keys, in code point order. */
type Listing = Omit<NameRange, "upTo">;

interface MetadataListing extends Listing {
  readonly log: LogId;
}

/** About what a batch takes besides its records. Without it, a page of tiny batches would be very long. */
const BATCH_OVERHEAD_BYTES = 32;

/**
 * It caches nothing, so it follows its map. `LogView` explains the lookups in one log, which come first.
 * Reads throw `StorageError` if they meet damage. Bytes in a result may share the memory of their whole page.
 */
export class MapReads implements LogView {
  readonly #map: MapView;

  constructor(map: MapView) {
    this.#map = map;
  }

  incarnation(name: string): Incarnation | null {
    const log = schema.names().at(name).get(this.#map);
    return log === null ? null : this.incarnationOf(log);
  }

  incarnationOf(log: LogId): Incarnation | null {
    return schema.incarnation(log).get(this.#map);
  }

  forksOf(log: LogId): readonly LogId[] {
    return this.#newestForks(log, Number.POSITIVE_INFINITY).reverse();
  }

  #newestForks(log: LogId, limit: number): LogId[] {
    return take(schema.forks(log).ids(this.#map), limit).map(toIndex);
  }

  tail(log: LogId): Tail {
    const tail = schema.tail(log).get(this.#map);
    if (tail === null) throw new StorageError("misuse", `log ${log} does not exist`);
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
    return take(segments.values(this.#map, segments.after(Math.max(0, from))), limit);
  }

  lastBatch(log: LogId, producer: string, after = 0): ProducerBatch | null {
    return ifAfter(after, lastProducerBatch(this.#map, log, producer));
  }

  batchStoredBy(log: LogId, producer: string, time: number, after = 0): ProducerBatch | null {
    const found = findProducerBatch(this.#map, log, producer, ({ timestamp }) => timestamp <= time);
    return ifAfter(after, found);
  }

  batch(log: LogId, producer: string, epoch: number, seq: number): ProducerBatch | null {
    const isNotHigher = (one: ProducerBatch) => one.epoch < epoch || (one.epoch === epoch && one.seq <= seq);
    const found = findProducerBatch(this.#map, log, producer, isNotHigher);
    return found?.epoch === epoch && found.seq === seq ? found : null;
  }

  /** The map keeps no batch for the sake of its producer, so no trim is needed to remove one. */
  oldestTombstone(): null {
    return null;
  }

  metadata(log: LogId, key: string): MetadataEntry | null {
    const stored = schema.metadata(log).at(key).get(this.#map);
    return stored && toMetadataEntry([key, stored]);
  }

  metadataChangedAt(log: LogId, key: string): number {
    return this.metadata(log, key)?.timestamp ?? schema.removals(log).at(key).get(this.#map) ?? 0;
  }

  /** A page of one log's own batches, in order. Those in segments are left out. */
  batches(range: Omit<BatchRange, "upTo">): readonly LoggedBatch[] {
    return takeWithin(this.#batches(range.log, range.from, range.until), range, (batch) => ({
      records: recordsFrom(range.from, batch),
      bytes: batch.records.length + BATCH_OVERHEAD_BYTES,
    }));
  }

  *#batches(log: LogId, from: number, until: number): Generator<LoggedBatch> {
    const batches = schema.batches(log);
    for (const batch of batches.values(this.#map, batches.after(Math.max(0, from)))) {
      if (Math.max(from, batch.start) < until) yield batch;
      // The next batch may be a page of a megabyte, so don't read it just to see where it starts.
      if (batch.start + batch.count >= until) return;
    }
  }

  /** Whether any log has segments. */
  hasSegments(): boolean {
    const [first] = this.#map.scan(keyRanges.segments.from, keyRanges.segments.until);
    return first !== undefined;
  }

  /** Names of the logs that exist. */
  names(listing: Listing): readonly string[] {
    return this.#ids(schema.existingNames(), listing);
  }

  /** Like `names`, but only for the newest `limit` forks of a log. */
  forkNames(source: LogId, limit: number): readonly string[] {
    const forks = this.#newestForks(source, limit);
    return forks.flatMap((fork) => presentIncarnation(fork, this)?.name ?? []).sort();
  }

  /** The newest incarnation of each name, deleted or not, with its tail. Unknown names are left out. */
  heads(names: readonly string[]): readonly LogHead[] {
    const incarnations = names.flatMap((name) => this.incarnation(name) ?? []);
    return incarnations.map((incarnation) => ({ incarnation, tail: this.tail(incarnation.id) }));
  }

  /** The newest incarnations of all names in a range, deleted or not. */
  usages(listing: Listing): readonly Omit<LogUsage, "producerBytes">[] {
    return this.heads(this.#ids(schema.names(), listing)).map((head) => {
      const { id: log, name } = head.incarnation;
      return {
        ...head,
        hasAppKeys: this.presentKeys({ log, prefix: appKeys.prefix, after: null, limit: 1 }).length > 0,
        metadataKeys: systemLogs.includes(name) ? 0 : this.#countClientKeys(log),
        appSnapshotBytes: this.metadata(log, APP_SNAPSHOT_KEY)?.value.length ?? 0,
        hasForks: this.#newestForks(log, 1).length > 0,
      };
    });
  }

  /** It jumps over the keys of handlers, which may have a result for each record. */
  #countClientKeys(log: LogId): number {
    const metadata = schema.metadata(log);
    const ofHandlers = prefixRange(metadata.at(appKeys.prefix).key);
    const parts = [
      metadata.ids(this.#map, { ...metadata.all, until: ofHandlers.from }),
      metadata.ids(this.#map, { ...metadata.all, from: ofHandlers.until }),
      schema.removals(log).ids(this.#map),
    ];
    return parts.flatMap((keys) => [...keys]).length;
  }

  listMetadata(listing: MetadataListing): readonly MetadataEntry[] {
    return Array.from(this.#items(schema.metadata(listing.log), listing), toMetadataEntry);
  }

  /** The keys of one log's metadata entries. */
  presentKeys(listing: MetadataListing): readonly string[] {
    return this.#ids(schema.metadata(listing.log), listing);
  }

  /** Like `presentKeys`, with the keys that a client has removed. */
  keys(listing: MetadataListing): readonly string[] {
    const removed = this.#ids(schema.removals(listing.log), listing);
    return [...this.presentKeys(listing), ...removed].sort(compareUtf8).slice(0, listing.limit);
  }

  /** Like `presentKeys`, with the length of each key plus that of its value. */
  keySizes(listing: MetadataListing): readonly KeySize[] {
    const metadata = schema.metadata(listing.log);
    // One value at a time, because a thousand of them may not fit into memory.
    const sizeOf = (key: string): number => key.length + (metadata.at(key).get(this.#map)?.value.length ?? 0);
    return this.presentKeys(listing).map((key) => ({ key, bytes: sizeOf(key) }));
  }

  /** A page of the index by due time. An entry's log may have been deleted. */
  due(listing: Listing): readonly DueEntry[] {
    return Array.from(this.#items(schema.due(), listing), ([due, target]) => ({ due, ...target }));
  }

  /** The steps of all splits. */
  steps(): readonly MetadataEntry[] {
    const log = this.incarnation(SHARDS_LOG)?.id;
    if (log === undefined) return [];
    return this.listMetadata({ log, prefix: STEP_PREFIX, after: null, limit: Number.POSITIVE_INFINITY });
  }

  #ids<Value>(family: KeyFamily<string, Value>, listing: Listing): readonly string[] {
    return take(family.ids(this.#map, rangeOf(family, listing)), listing.limit);
  }

  #items<Value>(family: KeyFamily<string, Value>, listing: Listing): Iterable<readonly [string, Value]> {
    return take(family.scan(this.#map, rangeOf(family, listing)), listing.limit);
  }
}

function rangeOf<Value>(family: KeyFamily<string, Value>, { prefix, after }: Listing): KeyRange {
  const range = prefixRange(family.at(prefix).key);
  return after === null ? range : rangeFrom(family.after(after).from, range);
}

const ifAfter = (index: number, batch: ProducerBatch | null): ProducerBatch | null =>
  batch !== null && batch.index > index ? batch : null;

function toMetadataEntry([key, stored]: readonly [string, Omit<MetadataEntry, "key">]): MetadataEntry {
  const { value, version, timestamp } = stored;
  return { key, value, version, timestamp };
}
