import { InvariantError } from "../../../src/core/raft/types.ts";
import type { Node } from "../../../src/node/node.ts";
import type { Storage } from "../../../src/node/storage/contract.ts";
import type { Surroundings } from "./world.ts";

/** The platform has started another instance of this object: the storage belongs to that one now. */
class Superseded extends Error {}

const writes: ReadonlySet<PropertyKey> = new Set<keyof Storage>([
  "prepare",
  "start",
  "transaction",
  "write",
  "collectGarbage",
  "markDamaged",
]);

/** An instance of an object that was superseded and still finishes its work. */
interface Ghost {
  readonly node: Node;
  readonly instance: number;
  /** The end of its log when it was superseded. */
  readonly lastIndex: number;
  /** When all its work is over, in virtual ms. */
  readonly until: number;
  /**
   * What it still reads, because a partition hides the change from it. Null: each use of the storage shows
   * that it is superseded.
   */
  readonly stale: Storage | null;
}

/** The remains of a machine's previous instance. */
export class Haunting {
  readonly #world: Surroundings;
  #ghost: Ghost | null = null;
  /** The step at hand is the ghost's. */
  isActive = false;

  constructor(world: Surroundings) {
    this.#world = world;
  }

  begin(node: Node, instance: number, forMs: number, stale: Storage | null): void {
    const lastIndex = node.status()?.lastIndex ?? 0;
    this.#ghost = { node, instance, lastIndex, until: this.#world.scheduler.now + forMs, stale };
  }

  /** `storage`, except in a step of the ghost, which can never write. */
  guarding<T extends Storage>(storage: T): T {
    const bound = new Map<PropertyKey, unknown>();
    return new Proxy(storage, {
      get: (_, key) => {
        if (this.isActive) return this.#ofGhost(key);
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

  #ofGhost(key: PropertyKey): unknown {
    const stale = this.#ghost?.stale ?? null;
    if (stale === null || writes.has(key))
      throw new Superseded(`${String(key)} of the storage of a superseded object`);
    return stale[key as keyof Storage].bind(stale);
  }

  /** The term of a ghost that still reads its storage. Null: there is no such ghost. */
  get staleTerm(): number | null {
    const ghost = this.#ghost;
    if (ghost === null || ghost.stale === null || this.#world.scheduler.now > ghost.until) return null;
    return ghost.node.status()?.currentTerm ?? null;
  }

  /**
   * Whether the ghost has made new entries in the present step. It writes them behind its messages, and finds
   * out then.
   */
  get hasUnwritten(): boolean {
    const ghost = this.isActive ? this.#ghost : null;
    return ghost !== null && (ghost.node.status()?.lastIndex ?? 0) > ghost.lastIndex;
  }

  end(): void {
    this.#ghost = null;
  }

  /** The previous instance that still runs; null: none does. */
  get instance(): number | null {
    return this.#ghost?.instance ?? null;
  }

  /** One event in the ghost, which may notice that it was superseded. */
  step(input: (node: Node) => void): void {
    if (this.#ghost === null) return;
    const { node, until, stale } = this.#ghost;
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
      if (!(error instanceof Superseded || (mayBeContradicted && error instanceof InvariantError)))
        throw error;
      this.#world.coverage.count("reached: a superseded object found out");
      this.end();
    } finally {
      this.isActive = false;
    }
  }
}
