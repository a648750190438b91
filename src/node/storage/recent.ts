/**
 * Two caches that save most appends from reading storage. `RecentEntries` holds the end of the Raft log for
 * replication, and `RecentLogs` holds the state that the leader needs to decide a command. Both are bounded,
 * and both must be notified of each change so that they agree with the rows.
 */

import { isManifestKey } from "../../core/log/manifest.ts";
import { type AppendEntry, type LogEntry, type LogId, toSeq } from "../../core/log/types.ts";
import type { Incarnation, LogView, ProducerBatch, Tail } from "../../core/log/view.ts";
import type { Persist } from "../../core/raft/ready.ts";
import type { State } from "../../core/raft/state.ts";
import type { Entry, Index, LogReader, Term } from "../../core/raft/types.ts";
import { type Storage, takeWithin } from "./contract.ts";

/** The most bytes of entries kept in memory. A peer that is further behind is served from storage. */
const BYTES_MAX = 1_048_576;

/** The higher limit for entries that a leader still has to send. Two of the largest entries fit. */
const UNSENT_BYTES_MAX = 4_194_304;

/** The newest entries, which a leader is about to send to each peer. Older ones are read from storage. */
export class RecentEntries implements LogReader {
  readonly #storage: LogReader & Pick<Storage, "steps">;
  #entries: Entry[] = [];
  #bytes = 0;

  constructor(storage: LogReader & Pick<Storage, "steps">) {
    this.#storage = storage;
  }

  /** Called with each write to storage. */
  written({ truncateFrom, snapshot, append }: Persist): void {
    if (truncateFrom !== null) this.#keep(this.#entries.filter(({ index }) => index < truncateFrom));
    // A snapshot can move the end of the log forward, and the cached entries must stay consecutive.
    if (snapshot !== null) this.#keep(this.#entries.filter(({ index }) => index > snapshot.metadata.index));
    for (const entry of append) {
      this.#entries.push(entry);
      this.#bytes += entry.data.byteLength;
    }
  }

  /**
   * Evicts old entries at the end of each cycle. Entries after the index `sent` stay longer. Otherwise the
   * leader would read each large entry back for each peer, and verify its checksum again.
   */
  shrink(sent: Index): void {
    if (this.#bytes <= BYTES_MAX) return;
    let bytes = 0;
    const cut = this.#entries.findLastIndex(({ index, data }) => {
      bytes += data.byteLength;
      return bytes > (index > sent ? UNSENT_BYTES_MAX : BYTES_MAX / 2);
    });
    if (cut !== -1) this.#keep(this.#entries.slice(cut + 1));
  }

  term(index: Index): Term | null {
    const first = this.#entries[0];
    const kept = first === undefined || index < first.index ? undefined : this.#entries[index - first.index];
    return kept?.term ?? this.#storage.term(index);
  }

  entries(from: Index, to: Index, limit: number): readonly Entry[] {
    const first = this.#entries[0];
    if (first === undefined || from < first.index) return this.#storage.entries(from, to, limit);
    const range = this.#entries.slice(from - first.index, to - first.index + 1);
    const limits = { recordsMax: Number.POSITIVE_INFINITY, bytesMax: limit };
    return takeWithin(range, limits, ({ data }) => ({ records: 0, bytes: data.byteLength }));
  }

  rows(from: Index, to: Index, limit: number, countMax: number): readonly Entry[] {
    // This throws if a step of a split is missing. Only the sender of a snapshot can check that, because the
    // receiver expects gaps between the rows.
    this.#storage.steps();
    return this.#storage.rows(from, to, limit, countMax);
  }

  configuration(upTo: Index): Entry | null {
    return this.#storage.configuration(upTo);
  }

  #keep(entries: Entry[]): void {
    this.#entries = entries;
    this.#bytes = entries.reduce((sum, { data }) => sum + data.byteLength, 0);
  }
}

/**
 * The entry as of which a view shows the logs. The leader passes its live Raft state, so its view advances.
 */
type LogEnd = Pick<State, "currentTerm" | "lastIndex">;

/**
 * A `LogView` that caches incarnations, tails and producers.
 *
 * The leader uses one to decide commands as of its last entry, committed or not. Within its term, only its
 * own proposals change a log, and `proposed` keeps the cache up to date. But if the node is deposed and
 * elected again, another leader may have changed any log in between. So a new term clears the cache.
 *
 * Readers use one that is fixed at a committed entry.
 */
export class RecentLogs implements LogView {
  readonly #at: LogEnd;
  readonly #storage: Storage;
  /** The most logs or producers to cache. At this limit, the whole cache is cleared. */
  readonly #rememberedMax: number;
  /** The term in which the cache was filled. */
  #term: Term = 0;
  readonly #incarnations = new Map<string, Incarnation>();
  readonly #tails = new Map<LogId, Tail>();
  /** The last batch of each producer, by its log and id. */
  readonly #batches = new Map<string, ProducerBatch>();
  /** The last result of `batchStoredBy` for each producer. */
  readonly #earlierBatches = new Map<string, ProducerBatch>();

  constructor(at: LogEnd, storage: Storage, rememberedMax = 2_000) {
    this.#at = at;
    this.#rememberedMax = rememberedMax;
    this.#storage = storage;
  }

  incarnation(name: string): Incarnation | null {
    return this.#recall(this.#incarnations, name, () => this.#rows.incarnation(name));
  }

  tail(log: LogId): Tail {
    return this.#recall(this.#tails, log, () => this.#rows.tail(log));
  }

  lastBatch(log: LogId, producer: string, after?: Index): ProducerBatch | null {
    if (after !== undefined) return this.#rows.lastBatch(log, producer, after);
    return this.#recall(this.#batches, keyOf(log, producer), () => this.#rows.lastBatch(log, producer));
  }

  batchStoredBy(log: LogId, producer: string, time: number, after?: Index): ProducerBatch | null {
    // The caller accepts any batch in the range, so the last result is good for as long as it is in range.
    const key = keyOf(log, producer);
    const known = this.#earlierBatches.get(key);
    const isOutOfRange = known !== undefined && (known.timestamp > time || known.index <= (after ?? 0));
    if (isOutOfRange) this.#earlierBatches.delete(key);
    return this.#recall(this.#earlierBatches, key, () =>
      this.#rows.batchStoredBy(log, producer, time, after),
    );
  }

  readonly incarnationOf: LogView["incarnationOf"] = (...args) => this.#rows.incarnationOf(...args);
  readonly forksOf: LogView["forksOf"] = (...args) => this.#rows.forksOf(...args);
  readonly batchAt: LogView["batchAt"] = (...args) => this.#rows.batchAt(...args);
  readonly segments: LogView["segments"] = (...args) => this.#rows.segments(...args);
  readonly batch: LogView["batch"] = (...args) => this.#rows.batch(...args);
  readonly oldestTombstone: LogView["oldestTombstone"] = (...args) => this.#rows.oldestTombstone(...args);
  readonly metadata: LogView["metadata"] = (...args) => this.#rows.metadata(...args);
  readonly metadataChangedAt: LogView["metadataChangedAt"] = (...args) =>
    this.#rows.metadataChangedAt(...args);

  /**
   * Call this for each proposed entry. Appends and metadata update the cache, and other entries evict what
   * they change.
   */
  proposed(entry: LogEntry, index: Index, term: Term): void {
    if (entry.kind === "append") this.#appended(entry, index, term);
    else if (entry.kind === "metadata")
      this.#tails.set(entry.log, { seq: entry.start, bytes: entry.bytes, timestamp: entry.timestamp });
    else this.#changed(entry);
    // A page of the manifest may drop the tombstone of any name.
    if (entry.kind === "metadata" && isManifestKey(entry.key)) this.#incarnations.clear();
  }

  #appended(
    { log, start, count, timestamp, producer, ...entry }: AppendEntry,
    index: Index,
    term: Term,
  ): void {
    const bytes = entry.bytes + entry.records.length;
    this.#tails.set(log, { seq: toSeq(start + count), bytes, timestamp });
    if (producer === null) return;
    const { id, ...tuple } = producer;
    this.#batches.set(keyOf(log, id), { index, term, start, count, timestamp, ...tuple });
  }

  #changed(entry: Exclude<LogEntry, AppendEntry>): void {
    if ("name" in entry) this.#incarnations.delete(entry.name);
    if ("log" in entry) this.#tails.delete(entry.log);
    if ("log" in entry && "producer" in entry && entry.producer !== null)
      this.#batches.delete(keyOf(entry.log, entry.producer.id));
  }

  /** Call this when rows were removed, or changed without a call of `proposed`. */
  forget(): void {
    this.#incarnations.clear();
    this.#tails.clear();
    this.#batches.clear();
    this.#earlierBatches.clear();
  }

  get #rows(): LogView {
    return this.#storage.view(this.#at.lastIndex);
  }

  #recall<K, V>(known: Map<K, V>, key: K, read: () => V): V {
    const { currentTerm } = this.#at;
    if (currentTerm !== this.#term) this.forget();
    this.#term = currentTerm;
    const before = known.get(key);
    if (before !== undefined) return before;
    const found = read();
    if (known.size >= this.#rememberedMax) this.forget();
    if (found !== null) known.set(key, found);
    return found;
  }
}

const keyOf = (log: LogId, producer: string): string => `${log}:${producer}`;
