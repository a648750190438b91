import { encodeValue } from "../../../src/core/handlers/state.ts";
import { encodeLogEntry } from "../../../src/core/log/entry-codec.ts";
import { PRODUCER_MEMORY_MS } from "../../../src/core/log/limits.ts";
import { pack, toBytes, toNatural, toPosition, toRaftIndex, unpack } from "../../../src/core/log/packed.ts";
import { decodeLogState } from "../../../src/core/log/state-codec.ts";
import type { LogEntry, LogId, StoredBatch } from "../../../src/core/log/types.ts";
import { createEntry } from "../../../src/core/raft/messages.ts";
import { type Entry, type Index, toIndex } from "../../../src/core/raft/types.ts";
import type { Database } from "../../../src/node/storage/database.ts";
import { AFTER_KEYS } from "../../../src/node/store/keys.ts";
import { StoreMemory } from "../../../src/node/store/memory.ts";
import { Memtable } from "../../../src/node/store/memtable.ts";
import { Store } from "../../../src/node/store/store.ts";
import { type Engine, entryAt, type Handler, type Log } from "./engine.ts";
import { applyEntry, changesOf, type KeyWrite, keys, TERM } from "./keys.ts";

const machine = { apply: applyEntry, continues: () => false };

/** The shop on the store, with its default options. Nothing is cached outside of the store. */
export class StoreEngine implements Engine {
  store: Store;
  readonly #database: Database;
  /** The leader's view, which has the proposed entries too. */
  #latest: Memtable;
  #proposed: Entry[] = [];
  #tenantBytes = 0;
  /** How far the pass of `expireIds` has come. */
  #passed = "";

  constructor(database: Database) {
    Store.create(database, pack([TERM, 1, null]));
    this.#database = database;
    this.store = new Store(database, machine, new StoreMemory());
    this.#latest = new Memtable(this.store.map);
  }

  /** Opens the store again with an empty cache, and replays its log. */
  restart(): void {
    this.store = new Store(this.#database, machine, new StoreMemory());
    this.#commit();
  }

  log(name: string): Log {
    const id = toRaftIndex(this.#fields(keys.name(name))[0]);
    const [seq, bytes, timestamp] = this.#fields(keys.head(id));
    const tail = { seq: toPosition(seq), bytes: toNatural(bytes), timestamp: toNatural(timestamp) };
    return { id, name, tail, state: decodeLogState(toBytes(this.#latest.get(keys.state(id)))) };
  }

  nextBatch(log: LogId, producer: string): number {
    const value = this.#latest.get(keys.producer(log, producer));
    return value === null ? 0 : toNatural(unpack(value)[1]) + 1;
  }

  bytesBefore(log: LogId, seq: number): number {
    return toNatural(this.#fields(keys.batch(log, seq + 1))[4]);
  }

  read(log: LogId, from: number, count: number): readonly StoredBatch[] {
    const items = this.#latest.scan(keys.batch(log, from + 1), keys.batch(log, from + count + 1));
    return Array.from(items, ([, value]) => toBatch(unpack(value)));
  }

  propose(entry: LogEntry): Index {
    if (entry.kind === "append") this.#tenantBytes += entry.records.length;
    const index = this.#push(pack([encodeLogEntry(entry), this.#tenantBytes]));
    for (const change of changesOf(entry, index, this.#tenantBytes)) this.#latest.apply(change);
    return index;
  }

  /** Reads only see these after the cycle. */
  proposeKeys(writes: readonly KeyWrite[]): void {
    this.#push(pack([writes]));
  }

  moveCursor(handler: Handler, log: Log, position: number): void {
    // A leader reads the cursor for each job.
    this.#latest.get(keys.cursor(log.id, handler));
    const value = encodeValue({ log: log.id, position });
    this.propose({ kind: "metadata", ...entryAt(log, log.tail.timestamp), key: handler, value });
  }

  /**
   * Deletes the next `count` ids that are over a week old, in the order of their keys. In the order of their
   * times, each would change a page of its own.
   */
  expireIds(now: number, count: number): void {
    const expired: KeyWrite[] = [];
    for (const [key, value] of this.#latest.scan(this.#passed, AFTER_KEYS)) {
      this.#passed = key;
      if (expired.length === count) break;
      if (key.includes("/p/") && toNatural(unpack(value)[0]) < now - PRODUCER_MEMORY_MS)
        expired.push([key, null]);
    }
    if (expired.length < count) throw new Error("The shop has run out of old ids.");
    this.proposeKeys(expired);
  }

  cycle(_now: number, decide: () => void): void {
    decide();
    if (this.#proposed.length === 0) return;
    this.store.write({ entries: this.#proposed });
    this.#proposed = [];
    this.#commit();
  }

  step(): boolean {
    return this.store.step();
  }

  #commit(): void {
    this.store.commit(this.store.log.lastIndex);
    if (this.store.appliedIndex === this.store.log.lastIndex) this.#latest = new Memtable(this.store.map);
  }

  #push(data: Uint8Array): Index {
    const index = toIndex(this.store.log.lastIndex + this.#proposed.length + 1);
    this.#proposed.push(createEntry(index, TERM, "command", data));
    return index;
  }

  #fields(key: string): readonly unknown[] {
    return unpack(toBytes(this.#latest.get(key)));
  }
}

const toBatch = ([start, count, timestamp, records]: readonly unknown[]): StoredBatch => ({
  start: toPosition(start),
  count: toNatural(count),
  timestamp: toNatural(timestamp),
  records: toBytes(records),
});
