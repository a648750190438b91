/** The measurements of one store alone, on keys that look like batches. This runs in a Durable Object. */

import { decodeChanges, encodeChanges } from "../../../src/backup/changes.ts";
import { deleteRange, type MapChange } from "../../../src/base/map-change.ts";
import { defaultStoreOptions } from "../../../src/base/store-options.ts";
import { schema } from "../../../src/log/state-machine/schema.ts";
import { createEntry } from "../../../src/raft/messages.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { type StateMachine, StorageEngine } from "../../../src/store/engine.ts";
import { AFTER_KEYS } from "../../../src/store/map/keys.ts";
import { StoreMemory } from "../../../src/store/memory.ts";
import { Random } from "../../../test/simulation/world/random.ts";
import { Meter, type ObjectStorage } from "./meter.ts";

const LOAD_BYTES = 200_000;
const PROBE_EVERY_STEPS = 16;

/** The logs that `run` appends to, and the batches that each keeps. That is the size of the shop. */
const LOGS = 2_000;
const KEPT = 400;
const BATCH_BYTES = 90;

/** Needs V8's flag `--expose-gc`. */
declare const gc: () => void;

const machine: StateMachine = {
  apply: ({ data }) => decodeChanges(data),
  continues: () => false,
  payloadOf: () => null,
};

const batchesOf = (log: number) => schema.batches(toIndex(log));

export class StoreTrial {
  readonly #storage: ObjectStorage;
  readonly #meter: Meter;
  readonly #random = new Random(1);
  readonly #tails = new Map<number, number>();
  #store: StorageEngine;
  #stepsMs: number[] = [];
  #isProbing = false;

  constructor(storage: ObjectStorage) {
    this.#storage = storage;
    this.#meter = new Meter(storage);
    StorageEngine.create(storage, new Uint8Array(8));
    this.#store = this.#open();
  }

  async age(): Promise<void> {
    await this.#load(this.#past());
  }

  /** Appends and trims until this many checkpoints have ended. */
  async run(checkpoints: number) {
    const end = Math.floor(this.#meter.sums.checkpoints) + checkpoints;
    this.#stepsMs = [];
    while (this.#meter.sums.checkpoints < end) {
      this.#appendAndTrim();
      await this.#step();
    }
    return { stepsMs: this.#stepsMs, bytes: this.#storage.sql.databaseSize };
  }

  /** Fills a further log as fast as the store takes its batches, and returns its id. */
  async fill(count: number, batchBytes: number): Promise<number> {
    const log = LOGS + this.#tails.size;
    await this.#load(this.#batches(log, count, batchBytes));
    return log;
  }

  /** The next checkpoint removes the log's pages. */
  delete(log: number): void {
    this.#commit([deleteRange(batchesOf(log).all)]);
  }

  /** The most rows that a wake and its first cycle read. It tries each length of the log several times. */
  async coldStart(): Promise<number> {
    let most = 0;
    for (let wake = 0; wake < 5 * defaultStoreOptions.replayAsleepMax.rows; wake += 1) {
      this.#store.prepareSleep();
      await this.#settle();
      const { read } = this.#meter.sums;
      this.#store = this.#open();
      this.#appendAndTrim();
      most = Math.max(most, this.#meter.sums.read - read);
    }
    return most;
  }

  /** Deletes a random half of all keys. Returns the database's size for each byte of the rest. */
  async deleteHalf(): Promise<number> {
    const deletions: MapChange[] = [];
    let liveBytes = 0;
    for (const [key, value] of this.#store.map.scan("", AFTER_KEYS)) {
      if (this.#random.float() < 0.5) deletions.push({ kind: "delete", key });
      else liveBytes += key.length + value.length;
    }
    await this.#load(deletions);
    return this.#storage.sql.databaseSize / liveBytes;
  }

  /** While this is on, the isolate often collects its garbage and stops for the inspector. */
  probe(isOn: boolean): void {
    this.#isProbing = isOn;
  }

  #open(): StorageEngine {
    return new StorageEngine(this.#meter.database, machine, new StoreMemory());
  }

  *#past(): Generator<MapChange> {
    for (let log = 0; log < LOGS; log += 1) yield* this.#batches(log, KEPT, BATCH_BYTES);
  }

  *#batches(log: number, count: number, bytes: number): Generator<MapChange> {
    const tail = this.#tails.get(log) ?? 0;
    const value = new Uint8Array(bytes);
    this.#tails.set(log, tail + count);
    for (let end = tail + 1; end <= tail + count; end += 1)
      yield { kind: "put", key: batchesOf(log).at(end).range.from, value };
  }

  #appendAndTrim(): void {
    const log = Math.floor(this.#random.float() * LOGS);
    const [oldest = 0] = batchesOf(log).ids(this.#store.map);
    this.#commit([...this.#batches(log, 1, BATCH_BYTES), deleteRange(batchesOf(log).upTo(oldest))]);
  }

  #commit(changes: readonly MapChange[]): void {
    const index = toIndex(this.#store.log.lastIndex + 1);
    this.#store.write({
      entries: [createEntry(index, 1, "command", encodeChanges(changes))],
    });
    this.#store.commit(index);
  }

  async #load(changes: Iterable<MapChange>): Promise<void> {
    for (const part of inParts(changes)) {
      this.#commit(part);
      // Steps wait for as long as the store allows, which takes the most memory.
      while (this.#store.lacksMemory) await this.#step();
    }
    this.#store.requestCheckpoint();
    await this.#settle();
  }

  async #settle(): Promise<void> {
    while (await this.#step());
  }

  /** Commits the cycle before it, and then times a step with its own commit. */
  async #step(): Promise<boolean> {
    await this.#storage.sync();
    const { checkpoints } = this.#meter.sums;
    const began = performance.now();
    if (!this.#store.step()) return false;
    await this.#storage.sync();
    const steps = this.#stepsMs.push(performance.now() - began);
    if (this.#isProbing && (steps % PROBE_EVERY_STEPS === 0 || this.#meter.sums.checkpoints > checkpoints)) {
      gc();
      // biome-ignore lint/suspicious/noDebugger: the inspector reads the heap's size during this pause.
      debugger;
    }
    return true;
  }
}

const sizeOf = (change: MapChange): number =>
  ("key" in change ? change.key.length : 0) + ("value" in change ? change.value.length : 0);

function* inParts(changes: Iterable<MapChange>): Generator<readonly MapChange[]> {
  let part: MapChange[] = [];
  let bytes = 0;
  for (const change of changes) {
    part.push(change);
    bytes += sizeOf(change);
    if (bytes < LOAD_BYTES) continue;
    yield part;
    part = [];
    bytes = 0;
  }
  yield part;
}
