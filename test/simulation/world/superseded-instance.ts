/**
 * Simulates two instances of one Durable Object that overlap.
 *
 * The platform may start a new instance while the old one is still running. The old one can send messages for
 * a while, but can never write. Usually its next use of the database throws, though its caches may
 * put that off. Behind a partition, it may still read a stale copy.
 */

import type { NodeTables } from "../../../src/node/database/node-tables.ts";
import type { Node } from "../../../src/node/node.ts";
import { InvariantError } from "../../../src/raft/types.ts";
import { SupersededError } from "./instance-storage.ts";
import type { Surroundings } from "./world.ts";

/** An instance of an object that was superseded and still finishes its work. */
interface OldInstance {
  readonly node: Node;
  readonly instance: number;
  /** The end of its log when it was superseded. */
  readonly lastIndex: number;
  /** When all its work is over, in virtual ms. */
  readonly until: number;
  readonly storage: NodeTables;
  /** Whether it can still read, because a partition hides the change from it. */
  readonly isStale: boolean;
}

const lastIndexOf = (node: Node): number => node.deps?.raft.state.lastIndex ?? 0;

/** Runs a machine's previous instance until it finishes or notices that it was superseded. */
export class SupersededInstance {
  readonly #world: Surroundings;
  #old: OldInstance | null = null;
  /** Whether the current step runs in the old instance. */
  isActive = false;

  constructor(world: Surroundings) {
    this.#world = world;
  }

  begin(old: Omit<OldInstance, "lastIndex" | "until">, forMs: number): void {
    this.#old = { ...old, lastIndex: lastIndexOf(old.node), until: this.#world.scheduler.now + forMs };
  }

  /** Null unless the current step runs in the old instance. */
  get storage(): NodeTables | null {
    return this.isActive ? (this.#old?.storage ?? null) : null;
  }

  /** The term of an old instance that still reads its storage, or null if there is none. */
  get staleTerm(): number | null {
    const old = this.#old;
    if (old === null || !old.isStale || this.#world.scheduler.now > old.until) return null;
    return old.node.status()?.currentTerm ?? null;
  }

  /**
   * Whether the old instance has created entries in the current step. It writes them after sending its
   * messages, and only then learns that it was superseded.
   */
  get hasUnwritten(): boolean {
    const old = this.isActive ? this.#old : null;
    return old !== null && lastIndexOf(old.node) > old.lastIndex;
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
    const { node, until, isStale } = this.#old;
    if (this.#world.scheduler.now > until) {
      this.end();
      return;
    }
    // The new instance of a sleeping leader goes on in the same term, so answers to that instance may
    // contradict the old one.
    const mayBeContradicted = isStale && node.status()?.asleep === true;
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
