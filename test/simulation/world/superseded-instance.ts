/**
 * Simulates two instances of one Durable Object that overlap.
 *
 * The platform may start a new instance while the old one is still running. The old one can send messages for
 * a while, but can never write. Usually its next use of storage throws. Behind a partition, it may still read
 * a stale copy.
 */

import { InvariantError } from "../../../src/core/raft/types.ts";
import type { Node } from "../../../src/node/node.ts";
import type { Storage } from "../../../src/node/storage/contract.ts";
import type { Surroundings } from "./world.ts";

/** The platform has started another instance of this object: the storage belongs to that one now. */
class SupersededError extends Error {}

const writes: ReadonlySet<PropertyKey> = new Set<keyof Storage>([
  "prepare",
  "start",
  "transaction",
  "write",
  "collectGarbage",
  "markDamaged",
  "reset",
]);

/** An instance of an object that was superseded and still finishes its work. */
interface OldInstance {
  readonly node: Node;
  readonly instance: number;
  /** The end of its log when it was superseded. */
  readonly lastIndex: number;
  /** When all its work is over, in virtual ms. */
  readonly until: number;
  /**
   * The storage that it can still read, because a partition hides the change from it. Null if each use of the
   * storage shows that it is superseded.
   */
  readonly stale: Storage | null;
}

/** Runs a machine's previous instance until it finishes or notices that it was superseded. */
export class SupersededInstance {
  readonly #world: Surroundings;
  #old: OldInstance | null = null;
  /** Whether the current step runs in the old instance. */
  isActive = false;

  constructor(world: Surroundings) {
    this.#world = world;
  }

  begin(node: Node, instance: number, forMs: number, stale: Storage | null): void {
    const lastIndex = node.status()?.lastIndex ?? 0;
    this.#old = { node, instance, lastIndex, until: this.#world.scheduler.now + forMs, stale };
  }

  /** Wraps `storage` so that the old instance can never write to it. */
  guarding<T extends Storage>(storage: T): T {
    const bound = new Map<PropertyKey, unknown>();
    return new Proxy(storage, {
      get: (_, key) => {
        if (this.isActive) return this.#staleMethod(key);
        const known = bound.get(key);
        if (known !== undefined) return known;
        const value: unknown = Reflect.get(storage, key, storage);
        if (typeof value !== "function") return value;
        const method: unknown = value.bind(storage);
        bound.set(key, method);
        return method;
      },
    });
  }

  #staleMethod(key: PropertyKey): unknown {
    const stale = this.#old?.stale ?? null;
    if (stale === null || writes.has(key))
      throw new SupersededError(`${String(key)} of the storage of a superseded object`);
    return stale[key as keyof Storage].bind(stale);
  }

  /** The term of an old instance that still reads its storage, or null if there is none. */
  get staleTerm(): number | null {
    const old = this.#old;
    if (old === null || old.stale === null || this.#world.scheduler.now > old.until) return null;
    return old.node.status()?.currentTerm ?? null;
  }

  /**
   * Whether the old instance has created entries in the current step. It writes them after sending its
   * messages, and only then learns that it was superseded.
   */
  get hasUnwritten(): boolean {
    const old = this.isActive ? this.#old : null;
    return old !== null && (old.node.status()?.lastIndex ?? 0) > old.lastIndex;
  }

  end(): void {
    this.#old = null;
  }

  /** The previous instance that still runs, or null if none does. */
  get instance(): number | null {
    return this.#old?.instance ?? null;
  }

  /** Runs one event in the old instance, which may notice that it was superseded. */
  step(input: (node: Node) => void): void {
    if (this.#old === null) return;
    const { node, until, stale } = this.#old;
    if (this.#world.scheduler.now > until) {
      this.end();
      return;
    }
    // The new instance of a sleeping leader goes on in the same term, so answers to that instance may
    // contradict the old one.
    const mayBeContradicted = stale !== null && node.status()?.asleep === true;
    this.isActive = true;
    try {
      input(node);
    } catch (error) {
      if (!(error instanceof SupersededError || (mayBeContradicted && error instanceof InvariantError)))
        throw error;
      this.#world.coverage.count("reached: a superseded object found out");
      this.end();
    } finally {
      this.isActive = false;
    }
  }
}
