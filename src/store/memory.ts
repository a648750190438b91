/**
 * The memory that all stores of an isolate share. Several nodes may live in one isolate, and the platform
 * evicts them without notice. So nothing has to be given back: what a lost node has used ages out.
 */

import { LRUCache } from "lru-cache";
import { RebuildableCache } from "../base/rebuildable.ts";

export interface MemoryLimits {
  /** The limit for decoded pages and rows. */
  readonly cacheBytes: number;
  /** The limit for `peakBytes` of the changes that wait. Each running checkpoint can hold as much again. */
  readonly changeBytes: number;
}

/** The limits leave room below 24 MB, because a commit can overshoot them. */
export const defaultMemoryLimits: MemoryLimits = { cacheBytes: 4_000_000, changeBytes: 6_500_000 };

export class StoreMemory {
  readonly #cacheBytes: number;
  /** After a rebuild, what was cached stays with its store, but is not counted any more. */
  readonly #cache: RebuildableCache<LRUCache<object, () => void>>;
  /** After a rebuild, each store has to reserve its room again. */
  readonly #changes: RebuildableCache<LRUCache<symbol, true>>;

  constructor({ cacheBytes, changeBytes } = defaultMemoryLimits) {
    const dispose = (forget: () => void): void => forget();
    this.#cacheBytes = cacheBytes;
    this.#cache = new RebuildableCache(() => new LRUCache({ maxSize: cacheBytes, dispose }));
    this.#changes = new RebuildableCache(() => new LRUCache({ maxSize: changeBytes }));
  }

  /** Counts an item that its owner has cached. `forget` is called when it must go, which may be at once. */
  cache(item: object, bytes: number, forget: () => void): void {
    if (bytes > this.#cacheBytes) forget();
    else this.#cache.use((cache) => cache.set(item, forget, { size: bytes }));
  }

  /** Marks a cached item as recently used. */
  touch(item: object): void {
    this.#cache.use((cache) => cache.get(item));
  }

  /**
   * Stops counting an item that its owner has dropped. The owner can't leave that to `forget`. Suppose that
   * another node was stopped, and the cache was rebuilt. An outdated page would then stay, and be read.
   */
  release(item: object): void {
    this.#cache.use((cache) => cache.delete(item));
  }

  /** Notes how much a store's changes take. If that is too much, the quietest stores lose their room. */
  reserve(store: symbol, bytes: number): void {
    this.#changes.use((changes) => changes.delete(store));
    if (bytes > 0) this.#changes.use((changes) => changes.set(store, true, { size: bytes }));
  }

  /** Whether a store still has its reservation. One that has changes and no room must begin a checkpoint. */
  hasRoom(store: symbol): boolean {
    return this.#changes.use((changes) => changes.has(store));
  }
}
