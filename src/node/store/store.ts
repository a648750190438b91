/**
 * A Raft log and the state that its committed entries lead to (paper §5.3 and §7, decision 50). The store
 * knows nothing of records or handlers: a pure function says what each entry changes in an ordered map.
 *
 * An entry passes three stages:
 * 1. `write` makes it durable in the write-ahead log.
 * 2. `commit` applies it to the map, in memory. After a crash, that happens again.
 * 3. `step` writes its changes to pages in a checkpoint, and then drops it from the log.
 *
 * If a write throws, as on a full disk, the rows are consistent but the memory is not. Open the store again.
 */

import { type Entry, type Index, invariant, toIndex } from "../../core/raft/types.ts";
import { type Database, withFixedPlans } from "../storage/database.ts";
import { damage } from "./checksums.ts";
import type { MapChange, MapView } from "./keys.ts";
import type { StoreMemory } from "./memory.ts";
import { type MapOptions, OrderedMap } from "./ordered-map.ts";
import { type LogSize, type LogWrite, type WalOptions, WriteAheadLog } from "./write-ahead-log.ts";

/** The state machine. It must depend on nothing but the entry. */
export type ApplyEntry = (entry: Entry) => Iterable<MapChange>;

export interface StoreOptions extends MapOptions, WalOptions {
  /** A checkpoint begins once a restart would replay this much. */
  readonly replayMax: LogSize;
  /** The same before a sleep. It is less, because a request waits for each wake. */
  readonly replayAsleepMax: LogSize;
  /** How much the log keeps beyond a checkpoint for a member that is behind. */
  readonly catchUpMax: LogSize;
}

export const defaultStoreOptions: StoreOptions = {
  pageBytes: 32_768,
  stepBytes: 524_288,
  rowBytes: 1_950_000,
  spareRows: 5_120,
  replayMax: { rows: 4_096, bytes: 8_388_608 },
  replayAsleepMax: { rows: 128, bytes: 262_144 },
  catchUpMax: { rows: 16_384, bytes: 67_108_864 },
};

/** Who still needs the entries after an index. */
export interface LogPins {
  /** Where the oldest running copy began. The log always waits for it, so the copy must limit itself. */
  readonly copy?: Index;
  /** The last entry that each other member has. One that is too far behind needs a copy instead. */
  readonly members?: readonly Index[];
}

const reaches = (size: LogSize, max: LogSize): boolean => size.rows >= max.rows || size.bytes >= max.bytes;

export class Store {
  readonly #log: WriteAheadLog;
  readonly #map: OrderedMap;
  readonly #apply: ApplyEntry;
  readonly #memory: StoreMemory;
  readonly #options: StoreOptions;
  readonly #id = Symbol();
  #appliedIndex: Index;
  /** A checkpoint must reach this index, even if it is not due. */
  #wantedIndex: Index;
  /** The index of the running erasure, and of the next. If requests moved the first, it might never end. */
  #erasures: readonly Index[] = [];

  /** Opens a store without writing, so a node with a full disk can still read. Throws `StorageError`. */
  constructor(database: Database, apply: ApplyEntry, memory: StoreMemory, options = defaultStoreOptions) {
    const tables = {
      sql: withFixedPlans(database.sql),
      transactionSync: database.transactionSync.bind(database),
    };
    this.#log = new WriteAheadLog(tables, memory, options);
    this.#map = new OrderedMap(tables, memory, options);
    this.#apply = apply;
    this.#memory = memory;
    this.#options = options;
    const { complete, begun } = this.#map.indexes;
    if (complete < this.#log.compacted.index || begun > this.#log.lastIndex)
      throw damage("the checkpoint does not fit the log");
    this.#appliedIndex = complete;
    this.#wantedIndex = begun;
    // Suppose that a transfer changes two pages, and a crash comes between their writes. A read would show
    // half of it. A checkpoint only takes committed entries, so we can apply all of its entries now.
    this.commit(begun);
  }

  /** Creates the tables of an empty store. `state` is the first `LogWrite.state`. */
  static create(database: Database, state: Uint8Array): void {
    database.transactionSync(() => {
      WriteAheadLog.create(database.sql, state);
      OrderedMap.create(database.sql);
    });
  }

  get log(): Pick<WriteAheadLog, "state" | "compacted" | "lastIndex" | "term" | "entries"> {
    return this.#log;
  }

  /** The state as of `appliedIndex`. */
  get map(): MapView {
    return this.#map;
  }

  /** After a restart, this goes back to the last checkpoint. */
  get appliedIndex(): Index {
    return this.#appliedIndex;
  }

  /** Whether the changes wait for a checkpoint to make room. Until then, new entries must wait. */
  get lacksMemory(): boolean {
    return this.#map.recentBytes > 0 && !this.#memory.hasRoom(this.#id);
  }

  get isErasing(): boolean {
    return this.#erasures.length > 0;
  }

  write(write: LogWrite): void {
    invariant((write.truncateFrom ?? Infinity) > this.#appliedIndex, "a write replaces a committed entry");
    this.#log.write(write);
  }

  /** Applies the entries up to `index`, which must be committed. A checkpoint may end at any such index. */
  commit(index: Index): void {
    if (index <= this.#appliedIndex) return;
    for (const entry of this.#log.entries(toIndex(this.#appliedIndex + 1), index))
      for (const change of this.#apply(entry)) this.#map.apply(change);
    this.#appliedIndex = index;
    this.#memory.reserve(this.#id, this.#map.recentBytes);
  }

  /** Makes the next steps write all changes so far. Deleted keys only free their space that way. */
  requestCheckpoint(): void {
    this.#wantedIndex = this.#appliedIndex;
  }

  /** Requests a checkpoint only if the next wake would replay too much. So a lone append pays for none. */
  prepareSleep(): void {
    if (reaches(this.#replaySize, this.#options.replayAsleepMax)) this.requestCheckpoint();
  }

  /**
   * Makes the next steps remove all that is deleted or overwritten so far from every row. That waits for a
   * running copy, but not for a member. A restart before `isErasing` has ended forgets the request.
   */
  requestErasure(): void {
    this.requestCheckpoint();
    this.#erasures = [...this.#erasures.slice(0, 1), this.#appliedIndex];
  }

  /** Does a bounded part of the background work. Returns false if there was nothing that it could do. */
  step(pins: LogPins = {}): boolean {
    if (this.#map.isCheckpointing) {
      this.#map.continueCheckpoint();
      return true;
    }
    // The log comes first. If checkpoints followed each other under load, it would never be compacted.
    if (this.#eraseSome(pins) || this.#log.compact(this.#unneededIndex(pins))) return true;
    if (!this.#isCheckpointDue) return false;
    this.#map.beginCheckpoint(this.#appliedIndex);
    this.#memory.reserve(this.#id, 0);
    return true;
  }

  get #replaySize(): LogSize {
    return this.#log.sizeOf(this.#map.indexes.begun, this.#appliedIndex);
  }

  get #isCheckpointDue(): boolean {
    const { complete } = this.#map.indexes;
    if (complete === this.#appliedIndex) return false;
    return (
      complete < this.#wantedIndex || this.lacksMemory || reaches(this.#replaySize, this.#options.replayMax)
    );
  }

  /** The last entry that the pages have, and that nobody waits for. */
  #unneededIndex({ copy, members = [] }: LogPins): Index {
    const { complete } = this.#map.indexes;
    const canCatchUp = (index: Index): boolean =>
      index >= this.#log.compacted.index &&
      !reaches(this.#log.sizeOf(index, complete), this.#options.catchUpMax);
    const behind = members.filter((index) => index < complete && canCatchUp(index));
    return toIndex(Math.min(complete, copy ?? complete, ...behind));
  }

  /** Returns false if there is no erasure, or it has to wait. */
  #eraseSome(pins: LogPins): boolean {
    const [requested] = this.#erasures;
    if (requested === undefined) return false;
    // A row is freed as a whole, so a checkpoint must also pass the later entries in it.
    const index = this.#log.endOfRow(requested);
    if (index > this.#wantedIndex && index <= this.#appliedIndex) this.#wantedIndex = index;
    if (this.#unneededIndex({ ...pins, members: [] }) < index) return false;
    if (this.#log.erase(index)) this.#erasures = this.#erasures.slice(1);
    return true;
  }
}
