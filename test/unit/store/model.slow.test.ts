/** Random histories, in which a store must behave like a list of entries and a plain sorted map. */
import { deepStrictEqual, ok } from "node:assert";
import { expect, test } from "vitest";
import type { MapChange } from "../../../src/base/map-change.ts";
import type { StoreOptions } from "../../../src/base/store-options.ts";
import { isFullError } from "../../../src/node/database/ballast.ts";
import { type Entry, toIndex } from "../../../src/raft/types.ts";
import type { LogPins } from "../../../src/store/compaction-limit.ts";
import { StorageEngine } from "../../../src/store/engine.ts";
import { AFTER_KEYS } from "../../../src/store/map/keys.ts";
import { StoreMemory } from "../../../src/store/memory.ts";
import { readCheckpoint } from "../../../src/store/ordered-map.ts";
import { Random } from "../../simulation/world/random.ts";
import { strayBlobs } from "../../support/node/database/stored.ts";
import { range } from "../../support/range.ts";
import {
  bytesOf,
  changesIn,
  contents,
  entryOf,
  machine,
  more,
  put,
  remove,
  removePrefix,
  settle,
  textOf,
  tiny,
} from "../../support/store/changes.ts";
import { isNightly } from "../../support/suite/nightly.ts";
import { StoreDisk } from "./disk.ts";

type Model = readonly (readonly [key: string, value: string | null])[];

function applied(model: Model, change: MapChange): Model {
  if (change.kind === "delete-range")
    return model.filter(([key]) => key < change.from || key >= change.until);
  const others = model.filter(([key]) => key !== change.key);
  if (change.kind === "delete") return others;
  return [...others, [change.key, textOf(change.value)] as const].sort(([a], [b]) => (a < b ? -1 : 1));
}

interface Durable {
  readonly entries: readonly Entry[];
  readonly state: string;
}

class History {
  readonly disk = new StoreDisk();
  readonly random: Random;
  store: StorageEngine;
  readonly #options: StoreOptions;
  readonly #memory: StoreMemory;
  #durable: Durable = { entries: [], state: "first" };
  /** Null unless a write is in progress. */
  #beforeWrite: Durable | null = null;
  /** The map at the end of each committed transaction. No other may ever show. */
  readonly #models = new Map<number, Model>([[0, []]]);
  #commitIndex = toIndex(0);
  #committed: Model = [];
  #pins: LogPins = {};
  #term = 1;
  #values = 0;

  /** If it `isPressed`, changes always wait for memory, so that checkpoints defer their ranges. */
  constructor(seed: number, isPressed = false) {
    const random = new Random(seed);
    this.random = random;
    this.#options = {
      ...tiny,
      pageBytes: random.pick([60, 200, 800]),
      stepBytes: random.pick([100, 600, 20_000]),
      blobBytesMin: seed % 4 === 2 ? 200 : 1,
      spareRows: random.pick([0, 128]),
      replayMax: { rows: random.pick([5, 40, 150]), bytes: 1e6 },
      ...(isPressed && { pageBytes: 40, stepBytes: 20 }),
    };
    this.#memory = new StoreMemory({
      cacheBytes: random.pick([1, 6_000, 1e6]),
      changeBytes: isPressed ? 1 : random.pick([9_000, 1e6]),
    });
    this.store = this.disk.open(this.#options, this.#memory);
  }

  restart(): void {
    this.store = this.disk.open(this.#options, this.#memory);
    this.check(this.store);
    deepStrictEqual(strayBlobs(this.disk), []);
  }

  /** Checks what a node would find if it crashed now. Opening writes nothing, so the history can go on. */
  checkCrash(): void {
    const recovered = new StorageEngine(this.disk, machine, new StoreMemory(), this.#options);
    this.check(recovered, (this.disk.hasOnlyGrown && this.#beforeWrite) || this.#durable);
    recovered.commit(this.#commitIndex);
    deepStrictEqual(recovered.appliedIndex, Math.max(...this.#models.keys()));
    this.#checkMap(recovered);
  }

  next(): void {
    const { random, store } = this;
    if (random.chance(0.7)) this.#write();
    if (random.chance(0.4)) this.#commit(random.between(this.#commitIndex, store.log.lastIndex));
    if (random.chance(0.02)) this.#pins = random.pick([{}, {}, { copy: store.appliedIndex }]);
    if (random.chance(0.004)) store.requestVacuum();
    for (let steps = random.below(3); steps > 0; steps -= 1) store.step(this.#pins);
    if (random.chance(0.02)) this.restart();
    if (random.chance(0.2)) this.check(this.store);
  }

  /** Vacuums all that is deleted. No row may then have an old value, and no bound a part of an old key. */
  finish(): void {
    this.#pins = {};
    this.#commit(this.store.log.lastIndex);
    this.store.requestVacuum();
    settle(this.store);
    expect(this.store.isVacuuming).toBe(false);
    this.restart();
    const model = this.#committed;
    const rows = ["wal", "pages", "blobs"].flatMap((table) => this.disk.rows(table).map((row) => row.at(-1)));
    const marksIn = (texts: readonly unknown[]) =>
      texts
        .join()
        .match(/<value \d+>/g)
        ?.sort();
    expect(marksIn(rows.map((row) => textOf(new Uint8Array(row as ArrayBuffer))))).toEqual(marksIn(model));
    for (const [, start] of this.disk.rows("pages"))
      ok(start === "" || model.some(([key]) => key.startsWith(`${start}`)), `the bound ${start} is left`);
  }

  check(store: StorageEngine, { entries, state } = this.#durable): void {
    const { compacted, lastIndex } = store.log;
    deepStrictEqual([lastIndex, textOf(store.log.state)], [entries.length, state]);
    ok(compacted.index <= (this.#pins.copy ?? this.#commitIndex), "a needed entry is compacted");
    const checksums = (all: Iterable<Entry>) => Array.from(all, ({ checksum }) => checksum);
    const kept = store.log.entries(toIndex(compacted.index + 1), lastIndex);
    deepStrictEqual(checksums(kept), checksums(entries.slice(compacted.index)));
    for (const index of [compacted.index, this.random.between(compacted.index, lastIndex + 1)])
      deepStrictEqual(store.log.term(toIndex(index)), index === 0 ? 0 : (entries[index - 1]?.term ?? null));
    this.#checkMap(store);
  }

  #checkMap({ map, appliedIndex }: StorageEngine): void {
    const model = this.#models.get(appliedIndex);
    ok(model !== undefined, `${appliedIndex} is not the end of a committed transaction`);
    deepStrictEqual(contents(map), model);
    const [from, until] = [this.#key(), this.#key()];
    deepStrictEqual(
      contents(map, from, until),
      model.filter(([key]) => from <= key && key < until),
    );
    deepStrictEqual(textOf(map.get(from)), new Map(model).get(from) ?? null);
  }

  #write(): void {
    const { random } = this;
    const before = this.#durable;
    const isTruncation = random.chance(0.1);
    const kept = isTruncation
      ? this.#endOfTransaction(random.between(this.#commitIndex, before.entries.length))
      : before.entries.length;
    this.#term += Number(isTruncation);
    const count = random.pick([0, 1, 1, 2, 6]);
    const entries = range(0, count).map((at) => {
      const changes = range(0, random.below(4)).map(() => this.#change());
      const continues = at < count - 1 && random.chance(0.5);
      return entryOf(kept + 1 + at, continues ? [...changes, more] : changes, this.#term);
    });
    const state = isTruncation ? `term ${this.#term}` : before.state;
    this.#durable = { entries: [...before.entries.slice(0, kept), ...entries], state };
    this.#beforeWrite = before;
    try {
      this.store.write({
        entries,
        ...(isTruncation && { truncateFrom: toIndex(kept + 1), state: bytesOf(state) }),
      });
    } catch (error) {
      this.#durable = before;
      throw error;
    } finally {
      this.#beforeWrite = null;
    }
  }

  #endOfTransaction(index: number): number {
    const entry = this.#durable.entries[index - 1];
    return entry !== undefined && machine.continues(entry) ? this.#endOfTransaction(index + 1) : index;
  }

  #commit(index: number): void {
    for (const entry of this.#durable.entries.slice(this.#commitIndex, index)) {
      this.#committed = changesIn(entry).reduce(applied, this.#committed);
      if (!machine.continues(entry)) this.#models.set(entry.index, this.#committed);
    }
    this.#commitIndex = toIndex(index);
    this.store.commit(this.#commitIndex);
  }

  /** Short keys from few letters are often equal, or prefixes of each other. */
  #key(): string {
    return range(0, this.random.pick([1, 2, 3, 3, 5]))
      .map(() => this.random.pick([..." ab~"]))
      .join("");
  }

  #change(): MapChange {
    const { random } = this;
    const key = this.#key();
    if (random.chance(0.04)) return removePrefix(key);
    if (random.chance(0.015))
      return {
        kind: "delete-range",
        from: random.pick([key, key, ""]),
        until: random.pick([this.#key(), AFTER_KEYS]),
      };
    if (random.chance(0.25)) return remove(key);
    if (random.chance(0.05)) return put(key, "");
    this.#values += 1;
    return put(key, `<value ${this.#values}>`.padEnd(random.chance(0.03) ? random.pick([300, 5_000]) : 0));
  }
}

const seeds = (count: number) => range(0, isNightly ? 50 * count : count);

test.each(seeds(3))("history %i survives a crash after every write", (seed) => {
  const history = new History(seed);
  history.disk.afterWrite = () => history.checkCrash();
  for (const _ of range(0, 200)) history.next();
  history.finish();
});

test.each(seeds(1))("histories with deferred ranges survive a crash after every write: %i", (seed) => {
  let deferring = 0;
  for (let at = 0; deferring < 100; at += 1) {
    expect(at).toBeLessThan(50);
    const history = new History(2_000 + 50 * seed + at, true);
    history.disk.afterWrite = () => {
      if (readCheckpoint(history.disk.sql).deferred.length === 0) return;
      deferring += 1;
      history.checkCrash();
    };
    for (const _ of range(0, 120)) history.next();
    history.finish();
  }
});

test.each(seeds(8))("history %i survives a disk that is full at any statement", (seed) => {
  const history = new History(1_000 + seed);
  let isFull = false;
  let failures = 0;
  history.disk.beforeWrite = () => {
    isFull ||= history.random.chance(0.01);
    if (isFull) throw new Error("database or disk is full");
  };
  for (let step = 0; step < (failures > 0 ? 500 : 5_000); step += 1)
    try {
      history.next();
    } catch (error) {
      if (!isFullError(error)) throw error;
      history.restart();
      isFull = false;
      failures += 1;
    }
  history.disk.beforeWrite = () => {};
  history.finish();
  expect(failures).toBeGreaterThan(0);
});
