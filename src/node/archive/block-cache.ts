// A least-recently-used cache of archived blocks, shared by all readers at a node. Reads are synchronous, so
// a read that misses the cache fetches its blocks here and then starts over. The blocks of one fetch enter
// the cache together, just before the reader is called, so other fetches can't evict them in between.

import { checkedSubtract } from "../../base/soft-invariant.ts";
import { costMs, type RateLimiter } from "../../isolate/rate-limiter.ts";
import type { Sender } from "../../isolate/sender.ts";
import { decodeBlock, isIntactBlock } from "../../log/entry-codec.ts";
import type { Block, LoggedBatch } from "../../log/types.ts";
import type { ObjectStore } from "../host.ts";

/** A block of a segment, and where it is. */
export interface BlockLocation {
  /** The name of the segment's object. */
  readonly name: string;
  readonly offset: number;
  readonly block: Block;
}

/** A request or a live reader that waits for blocks. */
export interface BlocksReader extends Sender {
  readonly tenant: string;
  /** Returns false once the reader has left. Its fetch is then skipped, and `done` might never be called. */
  isWaiting(): boolean;
  /**
   * Called when all blocks are in the cache (`isThere`), or when one of them can't be read. `hasPaid` means
   * that the tenant was charged for a download. The reader must then skip the rate limiter, or its blocks
   * could be evicted while it waits, and it might fetch and wait forever.
   */
  done(isThere: boolean, hasPaid: boolean): void;
}

interface Fetch {
  readonly locations: readonly BlockLocation[];
  readonly reader: BlocksReader;
}

type UserQueues = Map<string | undefined, Fetch[]>;

/** The capacity of the cache. */
const BYTES_MAX = 16_777_216;

/** The maximum number of concurrent fetches. Each holds the blocks of one page in memory. */
const FETCHES_MAX = 4;

export class BlockCache {
  readonly #store: Pick<ObjectStore, "get"> | null;
  readonly #limiter: RateLimiter | null;
  /** The cached blocks. The most recently used one is last. */
  readonly #blocks = new Map<string, { readonly batches: readonly LoggedBatch[]; readonly length: number }>();
  #bytes = 0;
  #inFlight = 0;
  /** The queued fetches by tenant and subject. Both are served round-robin, in the order of these maps. */
  readonly #waiting = new Map<string, UserQueues>();
  #isStarting = false;

  /**
   * `store` is null if there is no archive, in which case every fetch fails. Downloads are charged to
   * `limiter`.
   */
  constructor(store: Pick<ObjectStore, "get"> | null, limiter: RateLimiter | null = null) {
    this.#limiter = limiter;
    this.#store = store;
  }

  /** Returns the batches of a block and marks it as recently used, or returns null if it isn't cached. */
  batches(location: BlockLocation): readonly LoggedBatch[] | null {
    const key = keyOf(location);
    const found = this.#blocks.get(key);
    if (found === undefined) return null;
    this.#blocks.delete(key);
    this.#blocks.set(key, found);
    return found.batches;
  }

  /** Fetches blocks for a reader. Tenants take turns. */
  fetch(locations: readonly BlockLocation[], reader: BlocksReader): void {
    const users: UserQueues = this.#waiting.get(reader.tenant) ?? new Map();
    const queue = users.get(reader.subject) ?? [];
    queue.push({ locations, reader });
    this.#waiting.set(reader.tenant, users.set(reader.subject, queue));
    this.#startQueued();
  }

  /**
   * Starts queued fetches. A fetch whose blocks are already cached finishes synchronously and calls this
   * again. Thousands may be queued, so `#isStarting` keeps that recursion from overflowing the stack.
   */
  #startQueued(): void {
    if (this.#isStarting) return;
    this.#isStarting = true;
    for (const [tenant, users] of this.#waiting) {
      if (this.#inFlight >= FETCHES_MAX) break;
      const next = takeNext(users);
      this.#waiting.delete(tenant);
      if (users.size > 0) this.#waiting.set(tenant, users);
      if (next?.reader.isWaiting()) this.#start(next);
    }
    this.#isStarting = false;
  }

  #start({ locations, reader }: Fetch): void {
    this.#inFlight += 1;
    const hasPaid = locations.some((location) => !this.#blocks.has(keyOf(location)));
    const found = new Map<BlockLocation, readonly LoggedBatch[] | null>();
    const settle = (location: BlockLocation, batches: readonly LoggedBatch[] | null): void => {
      found.set(location, batches);
      if (found.size < locations.length) return;
      this.#inFlight = checkedSubtract(this.#inFlight, 1, "the reads of segments in flight");
      for (const [at, there] of found) if (there !== null) this.#add(at, there);
      reader.done(
        [...found.values()].every((there) => there !== null),
        hasPaid,
      );
      this.#startQueued();
    };
    for (const location of locations) this.#read(location, reader, (batches) => settle(location, batches));
  }

  #read(
    location: BlockLocation,
    sender: Sender,
    done: (batches: readonly LoggedBatch[] | null) => void,
  ): void {
    const there = this.batches(location);
    if (there !== null || this.#store === null) {
      done(there);
      return;
    }
    const { name, offset, block } = location;
    this.#limiter?.charge(sender, costMs.request + block.length * costMs.byteSent);
    this.#store.get(name, offset, block.length, (bytes) => {
      const isIntact = bytes !== null && isIntactBlock(bytes, block);
      if (bytes !== null && !isIntact) console.error(`segment ${name} is damaged at byte ${offset}`);
      done(isIntact ? decodeBlock(bytes) : null);
    });
  }

  #add(location: BlockLocation, batches: readonly LoggedBatch[]): void {
    if (this.batches(location) !== null) return;
    const { length } = location.block;
    this.#blocks.set(keyOf(location), { batches, length });
    this.#bytes += length;
    for (const [key, oldest] of this.#blocks) {
      if (this.#bytes <= BYTES_MAX) break;
      this.#blocks.delete(key);
      this.#bytes = checkedSubtract(this.#bytes, oldest.length, "the bytes of cached blocks");
    }
  }
}

const keyOf = ({ name, offset }: BlockLocation): string => `${offset}:${name}`;

/** Removes the oldest fetch of the first user, who then goes last. */
function takeNext(users: UserQueues): Fetch | undefined {
  const [[subject, queue = []] = []] = users;
  users.delete(subject);
  if (queue.length > 1) users.set(subject, queue);
  return queue.shift();
}
