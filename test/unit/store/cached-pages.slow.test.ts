/** The cache of pages never changes an answer: a read gives what was written last, or reports damage. */

import { expect, test } from "vitest";
import { toIndex } from "../../../src/raft/types.ts";
import type { StorageEngine } from "../../../src/store/engine.ts";
import { isFault } from "../../../src/store/errors.ts";
import { defaultMemoryLimits, StoreMemory } from "../../../src/store/memory.ts";
import { Random } from "../../simulation/world/random.ts";
import { range } from "../../support/range.ts";
import {
  bytesOf,
  change,
  checkpoint,
  contents,
  put,
  remove,
  textOf,
  tiny,
} from "../../support/store/changes.ts";
import { StoreDisk } from "./disk.ts";

/** A store, and a plain map with what it should hold. */
class Scene {
  readonly disk = new StoreDisk();
  readonly memory = new StoreMemory();
  readonly store = this.disk.open(tiny, this.memory);
  readonly random: Random;
  readonly #keys: readonly string[];
  #model = new Map<string, string>();

  constructor(seed: number, keys = 60) {
    this.random = new Random(seed);
    this.#keys = range(1_000, 1_000 + keys).map((at) => `key ${at}`);
    this.write(2 * keys);
  }

  /** Makes changes, and writes them to the pages. */
  write(count: number): void {
    for (const _ of range(0, count)) {
      const key = this.random.pick(this.#keys);
      const value = this.random.chance(0.3) ? null : this.#value();
      change(this.store, value === null ? remove(key) : put(key, value));
      if (value === null) this.#model.delete(key);
      else this.#model.set(key, value);
    }
    checkpoint(this.store);
  }

  /** Replaces the map with another one, whose pages have other bounds. */
  installSnapshot(): void {
    const items = this.#keys
      .filter(() => this.random.chance(0.7))
      .map((key) => [key, this.#value()] as const);
    const { snapshotTarget: target, log } = this.store;
    while (!target.isEmpty()) target.dropSome(tiny.stepBytes);
    this.disk.transactionSync(() => {
      const chunk = items.map(([key, value]) => [key, bytesOf(value)] as const);
      target.append(chunk, tiny.pageBytes);
      this.store.restartAt({ index: toIndex(log.lastIndex + 10), term: 1 });
    });
    this.#model = new Map(items);
  }

  /** Reads every key, which also caches every page. */
  check(store: StorageEngine = this.store): void {
    const found = this.#keys.map((key) => textOf(store.map.get(key)));
    expect(found).toEqual(this.#keys.map((key) => this.#model.get(key) ?? null));
    expect(contents(store.map)).toEqual([...this.#model].toSorted());
  }

  #value(): string {
    return `${this.random.below(1_000)}`.padEnd(this.random.below(40), ".");
  }
}

/** Another node of the isolate is stopped while it uses the shared cache, which is then replaced. */
function stopNeighbor(memory: StoreMemory): void {
  const item = {};
  memory.cache(item, 1, () => {
    throw new Error("stopped");
  });
  expect(() => memory.release(item)).toThrow("stopped");
}

test.each(range(0, 20))("seed %i: a store stays right after its neighbor was stopped", (seed) => {
  const scene = new Scene(seed);
  for (const _ of range(0, 5)) {
    scene.check();
    stopNeighbor(scene.memory);
    if (scene.random.chance(0.3)) scene.installSnapshot();
    scene.write(20);
  }
  scene.check();
  scene.check(scene.disk.open());
});

/**
 * Another node needs the whole cache, and is stopped while it evicts this store's pages. Their tree has its
 * keys and its values in two arrays. The stop comes just before one of them is changed.
 */
function stopEviction(memory: StoreMemory, splices: number): void {
  const { splice } = Array.prototype;
  let left = splices;
  Array.prototype.splice = function (this: unknown[], ...args: Parameters<typeof splice>) {
    if (left-- === 0) throw new Error("stopped");
    return splice.apply(this, args);
  };
  try {
    memory.cache({}, defaultMemoryLimits.cacheBytes, () => {});
  } finally {
    Array.prototype.splice = splice;
  }
}

test.each(range(0, 20))("seed %i: a store stays right if a neighbor stops while it evicts pages", (seed) => {
  // So many pages need a tree with two levels.
  const scene = new Scene(seed, 500);
  scene.check();
  expect(() => stopEviction(scene.memory, 3 * seed)).toThrow("stopped");
  for (const _ of range(0, 5)) {
    scene.write(60);
    scene.check();
  }
  scene.check(scene.disk.open());
});

test.each(range(0, 5))("seed %i: a snapshot leaves nothing of a cached page whose row was lost", (seed) => {
  const [first, ...others] = new Scene(seed).disk.rows("pages").map(([rowid]) => Number(rowid));
  const loseAndReplace = (rowid = 0): void => {
    const scene = new Scene(seed);
    scene.check();
    scene.disk.sql.exec("DELETE FROM pages WHERE rowid = ?", rowid);
    scene.installSnapshot();
    scene.check();
    scene.write(20);
    scene.check();
    scene.check(scene.disk.open());
  };
  expect(others.length).toBeGreaterThan(3);
  for (const rowid of others) loseAndReplace(rowid);
  // A snapshot keeps the first page's row, so that loss stays damage.
  expect(() => loseAndReplace(first)).toThrow(expect.toSatisfy((error) => isFault(error, "damaged")));
});
