/**
 * Guards a cache that the objects of an isolate share. Suppose that the platform stops one of them while it
 * changes the linked list of an `LRUCache`. The others would never evict again, or never stop evicting. So a
 * cache whose last use did not finish is replaced by an empty one (decision 71).
 */
export class RebuildableCache<Cache> {
  readonly #build: () => Cache;
  /** Null during a use. */
  #cache: Cache | null = null;

  constructor(build: () => Cache) {
    this.#build = build;
  }

  /** `work` must be synchronous, and must not call `use` again. */
  use<Result>(work: (cache: Cache) => Result): Result {
    const cache = this.#cache ?? this.#build();
    this.#cache = null;
    const result = work(cache);
    this.#cache = cache;
    return result;
  }
}
