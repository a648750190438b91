import { encodeValue } from "../../../src/core/handlers/state.ts";
import { encodeLogEntry } from "../../../src/core/log/entry-codec.ts";
import { HANDLERS_LOG } from "../../../src/core/log/limits.ts";
import { pack } from "../../../src/core/log/packed.ts";
import { type LogEntry, type LogId, type StoredBatch, toSeq } from "../../../src/core/log/types.ts";
import { createEntry } from "../../../src/core/raft/messages.ts";
import { type Entry, type Index, toIndex } from "../../../src/core/raft/types.ts";
import { cleanupStep } from "../../../src/node/state-machine/cleanup.ts";
import { withFrees } from "../../../src/node/state-machine/frees.ts";
import { MapReads } from "../../../src/node/state-machine/reads.ts";
import type { Database } from "../../../src/node/storage/database.ts";
import { StoreMemory } from "../../../src/node/store/memory.ts";
import { Memtable } from "../../../src/node/store/memtable.ts";
import { Store } from "../../../src/node/store/store.ts";
import { type Engine, entryAt, type Handler, type Log } from "./engine.ts";
import { applyEntry, changesOf, type KeyWrite, TERM } from "./keys.ts";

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
    const [head] = this.#view.heads([name]);
    if (head === undefined) throw new Error(`There is no log ${name}.`);
    return { id: head.incarnation.id, name, state: head.incarnation.state, tail: head.tail };
  }

  nextBatch(log: LogId, producer: string): number {
    return (this.#view.lastBatch(log, producer)?.seq ?? -1) + 1;
  }

  bytesBefore(log: LogId, seq: number): number {
    return this.#view.batchAt(log, seq - 1)?.bytes ?? 0;
  }

  read(log: LogId, from: number, count: number): readonly StoredBatch[] {
    const range = { log, from: toSeq(from), until: toSeq(from + count) };
    return this.#view.batches({ ...range, recordsMax: count, bytesMax: 1_048_576 });
  }

  propose(decided: LogEntry): Index {
    const entry = withFrees(decided, { index: this.#nextIndex, term: TERM }, this.#latest);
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
    this.#view.metadata(log.id, handler);
    const value = encodeValue({ log: log.id, position });
    this.propose({ kind: "metadata", ...entryAt(log, log.tail.timestamp), key: handler, value });
  }

  /** Lets the cleanup's pass go on until it has freed `count` ids that are over a week old. */
  expireIds(now: number, count: number): void {
    const frees = [];
    while (frees.length < count) {
      const step = cleanupStep(this.#latest, this.#passed, count);
      if (step.next === null) throw new Error("The shop has run out of old ids.");
      this.#passed = step.next;
      frees.push(...step.frees);
    }
    this.propose({ kind: "metadata", ...entryAt(this.log(HANDLERS_LOG), now), key: "", value: null, frees });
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
    const index = this.#nextIndex;
    this.#proposed.push(createEntry(index, TERM, "command", data));
    return index;
  }

  get #nextIndex(): Index {
    return toIndex(this.store.log.lastIndex + this.#proposed.length + 1);
  }

  get #view(): MapReads {
    return new MapReads(this.#latest);
  }
}
