import { decodeBlock, isIntactBlock } from "../../core/log/entry-codec.ts";
import type { Block } from "../../core/log/types.ts";
import type { Entry } from "../../core/raft/types.ts";
import { lowered } from "../../core/soft-invariant.ts";
import { costMs, type RateLimiter } from "../../protocol/transport/rate-limiter.ts";
import type { ObjectStore } from "../host.ts";

/** A block of a segment, and where it is. */
export interface BlockLocation {
  /** The name of the segment's object. */
  readonly name: string;
  readonly offset: number;
  readonly block: Block;
}

/** A request or a live reader that waits for blocks. */
export interface BlocksReader {
  readonly tenant: string;
  /** False: the reader has left. Nothing is fetched for it, and `done` may not be called. */
  isWaiting(): boolean;
  /**
   * Called when all blocks are in the cache together, or when one can't be read now. `hasPaid`: blocks were
   * fetched for this reader. It must then not wait for its tenant's turn: during each wait, the blocks might
   * leave the cache again.
   */
  done(isThere: boolean, hasPaid: boolean): void;
}

interface Fetch {
  readonly locations: readonly BlockLocation[];
  readonly reader: BlocksReader;
}

/** The size of the cache, bytes. */
const BYTES_MAX = 16_777_216;

/** The most fetches at a time. Each holds the blocks of one page. */
const FETCHES_MAX = 4;

/** The most recently read blocks of segments. All readers of a node share them. */
export class BlockCache {
  readonly #store: Pick<ObjectStore, "get"> | null;
  readonly #limiter: RateLimiter | null;
  /** The cached blocks. The most recently used one is last. */
  readonly #blocks = new Map<string, { readonly entries: readonly Entry[]; readonly length: number }>();
  #bytes = 0;
  #inFlight = 0;
  /** The waiting fetches by tenant, in the order of their turns. */
  readonly #waiting = new Map<string, Fetch[]>();
  #isStarting = false;

  /**
   * `store`: null if there is no archive, so that nothing can be fetched. `limiter` is charged for what is
   * fetched.
   */
  constructor(store: Pick<ObjectStore, "get"> | null, limiter: RateLimiter | null = null) {
    this.#limiter = limiter;
    this.#store = store;
  }

  /** The entries of a block; null: it must be fetched. */
  entries(location: BlockLocation): readonly Entry[] | null {
    const key = keyOf(location);
    const found = this.#blocks.get(key);
    if (found === undefined) return null;
    this.#blocks.delete(key);
    this.#blocks.set(key, found);
    return found.entries;
  }

  /** Fetches blocks for a reader. Tenants take turns. */
  fetch(locations: readonly BlockLocation[], reader: BlocksReader): void {
    const queue = this.#waiting.get(reader.tenant) ?? [];
    queue.push({ locations, reader });
    this.#waiting.set(reader.tenant, queue);
    this.#goOn();
  }

  /**
   * Starts waiting fetches. This must not recurse: a fetch whose blocks are cached ends at once, and there
   * can be thousands of such fetches.
   */
  #goOn(): void {
    if (this.#isStarting) return;
    this.#isStarting = true;
    for (const [tenant, queue] of this.#waiting) {
      if (this.#inFlight >= FETCHES_MAX) break;
      const next = queue.shift();
      this.#waiting.delete(tenant);
      if (queue.length > 0) this.#waiting.set(tenant, queue);
      if (next?.reader.isWaiting()) this.#start(next);
    }
    this.#isStarting = false;
  }

  #start({ locations, reader }: Fetch): void {
    this.#inFlight += 1;
    const hasPaid = locations.some((location) => !this.#blocks.has(keyOf(location)));
    const found = new Map<BlockLocation, readonly Entry[] | null>();
    const settle = (location: BlockLocation, entries: readonly Entry[] | null): void => {
      found.set(location, entries);
      if (found.size < locations.length) return;
      this.#inFlight = lowered(this.#inFlight, 1, "the reads of segments in flight");
      for (const [at, there] of found) if (there !== null) this.#add(at, there);
      reader.done(
        [...found.values()].every((there) => there !== null),
        hasPaid,
      );
      this.#goOn();
    };
    for (const location of locations)
      this.#read(location, reader.tenant, (entries) => settle(location, entries));
  }

  #read(location: BlockLocation, tenant: string, done: (entries: readonly Entry[] | null) => void): void {
    const there = this.entries(location);
    if (there !== null || this.#store === null) {
      done(there);
      return;
    }
    const { name, offset, block } = location;
    this.#limiter?.charge(tenant, costMs.request + block.length * costMs.byteSent);
    this.#store.get(name, offset, block.length, (bytes) => {
      const isIntact = bytes !== null && isIntactBlock(bytes, block);
      if (bytes !== null && !isIntact) console.error(`segment ${name} is damaged at byte ${offset}`);
      done(isIntact ? decodeBlock(bytes) : null);
    });
  }

  #add(location: BlockLocation, entries: readonly Entry[]): void {
    if (this.entries(location) !== null) return;
    const { length } = location.block;
    this.#blocks.set(keyOf(location), { entries, length });
    this.#bytes += length;
    for (const [key, oldest] of this.#blocks) {
      if (this.#bytes <= BYTES_MAX) break;
      this.#blocks.delete(key);
      this.#bytes = lowered(this.#bytes, oldest.length, "the bytes of cached blocks");
    }
  }
}

const keyOf = ({ name, offset }: BlockLocation): string => `${offset}:${name}`;
