/**
 * All that a node keeps in its Durable Object's database: its identity, and a store with the Raft log and the
 * state (decision 50). A member reads and writes the store through `buffered-store.ts`.
 *
 * All methods are synchronous: the next read sees a write immediately, and the write reaches the disk later.
 * Writes reach the disk in order. If one throws, this object must be discarded.
 */

import type { StoreOptions } from "../../base/store-options.ts";
import { stateMachine } from "../../log/state-machine/apply.ts";
import type { BootstrapPhase, Identity } from "../../raft/configuration.ts";
import { noSnapshot, toIndex } from "../../raft/types.ts";
import type { Database } from "../../store/database.ts";
import { CORRUPT_FILE, nullIfDamaged, StorageError, type SuspectRow } from "../../store/errors.ts";
import type { StoreMemory } from "../../store/memory.ts";
import { RaftStore, type StoredRaft, type Write } from "../../store/raft-store.ts";
import { passesRecheck } from "../../store/recheck.ts";
import { SalvagedStore } from "../../store/salvaged-store.ts";
import {
  createSchema,
  hasSchema,
  readNodeRow,
  readSchema,
  readSuspect,
  SCHEMA_VERSION,
  upgradeSchema,
  writeDamage,
  writeNodeRow,
} from "./node-row.ts";

/** Everything that a node needs to resume after a restart. */
export interface BootState extends StoredRaft {
  readonly identity: Identity;
  readonly phase: BootstrapPhase;
  /** Whether `reset` has rows left to delete. */
  readonly isEmptying: boolean;
  /**
   * The damage that the node has found in its storage. If this is set, the node must stay out of the Raft
   * group, and Raft's fields may be wrong.
   */
  readonly damage?: string;
}

const noRaft: StoredRaft = {
  hardState: { currentTerm: 0, votedFor: null },
  sleepState: null,
  hints: null,
  lastIndex: toIndex(0),
  lastTerm: 0,
  snapshot: noSnapshot,
  incomingSnapshot: null,
};

/**
 * Thrown when SQLite can't delete rows from a corrupt table. The host must delete the file, and then call
 * `redo`.
 */
export class UndeletableRows extends Error {
  readonly redo: () => void;

  constructor(redo: () => void) {
    super("the corrupt database file is deleted");
    this.redo = redo;
  }
}

export class NodeTables {
  readonly #database: Database;
  readonly #memory: StoreMemory;
  readonly #options: StoreOptions;
  #store: RaftStore | null = null;
  #isCorrupt = false;
  #schema = SCHEMA_VERSION;

  constructor(database: Database, memory: StoreMemory, options: StoreOptions) {
    this.#database = database;
    this.#memory = memory;
    this.#options = options;
  }

  /**
   * Null if the node was never set up. `found` is damage that is not marked yet. Writes nothing. Throws
   * `StorageError`.
   */
  load(found: string | null = null): BootState | null {
    // The damage may have interrupted a write.
    if (found !== null) this.#store = null;
    this.#isCorrupt ||= found === CORRUPT_FILE;
    if (this.isBlank) return null;
    const { sql } = this.#database;
    this.#schema = readSchema(sql);
    const { identity, isStarted, isEmptying, damage: marked } = readNodeRow(sql);
    const damage = marked ?? found;
    this.#isCorrupt ||= marked === CORRUPT_FILE;
    const node = { identity, phase: isStarted ? "started" : "prepared", isEmptying } as const;
    const readRaft = (): StoredRaft => (isEmptying ? noRaft : this.store.stored);
    return damage === null
      ? { ...node, ...readRaft() }
      : { ...node, ...(nullIfDamaged(readRaft) ?? noRaft), damage };
  }

  protected get isBlank(): boolean {
    return !hasSchema(this.#database.sql);
  }

  /** The version of the tables. Call `load` first. */
  get schema(): number {
    return this.#schema;
  }

  /** It is opened at its first use, which throws `StorageError` if the end of the log is damaged. */
  get store(): RaftStore {
    this.#store ??= new RaftStore(this.#database, stateMachine, this.#memory, this.#options);
    return this.#store;
  }

  /** What can still be read of the store, even if it can't be opened. */
  salvage(): SalvagedStore {
    return new SalvagedStore(this.#database.sql, stateMachine);
  }

  /**
   * Throws if the runtime knows that another instance of this object has superseded this one. Behind a
   * partition the runtime may not know. Then only a write shows that this instance is old (decision 21).
   *
   * Reading a key makes the runtime check. A `SELECT` does not (`ActorSqlite::requireNotBroken` in workerd).
   */
  assertCurrent(): void {
    this.#database.kv.get("");
  }

  /** The number of bytes in use. Removed rows don't count. */
  size(): number {
    return this.#database.sql.databaseSize;
  }

  /** Creates the tables and stores the identity, in the phase `prepared`. The storage must be empty. */
  prepare(identity: Identity): void {
    if (!this.isBlank) throw new StorageError("misuse", "the node has an identity");
    const { sql } = this.#database;
    this.transaction(() => {
      createSchema(sql);
      writeNodeRow(sql, { identity, isStarted: false, isEmptying: false });
      RaftStore.create(this.#database);
    });
  }

  /** Moves the node from the phase `prepared` to `started`. */
  start(): void {
    const { sql } = this.#database;
    writeNodeRow(sql, { ...readNodeRow(sql), isStarted: true });
  }

  /** `load` returns the reason as `BootState.damage`. Without a `suspect`, the mark is final. */
  markDamaged(reason: string, suspect: SuspectRow | null = null): void {
    writeDamage(this.#database.sql, reason, suspect);
  }

  /** Removes the mark of damage if the row that caused it passes now. Returns whether it did. */
  recheck(): boolean {
    const { sql } = this.#database;
    const suspect = readSuspect(sql);
    if (suspect === null || !passesRecheck(sql, suspect)) return false;
    writeNodeRow(sql, readNodeRow(sql));
    return true;
  }

  /** Runs `body`, which calls `reset`. Throws `UndeletableRows` if `load` has learned of a corrupt file. */
  emptying(identity: Identity, body: () => void): void {
    if (this.#isCorrupt)
      throw new UndeletableRows(() => {
        this.prepare(identity);
        body();
      });
    body();
  }

  /**
   * Atomically deletes some rows, and replaces the node's own state with that of a `prepared` node. Returns
   * true once the store is empty. It verifies nothing, so it also works on damaged storage.
   */
  reset(identity: Identity): boolean {
    const { sql } = this.#database;
    this.#store = null;
    this.#schema = SCHEMA_VERSION;
    return this.transaction(() => {
      const isEmptying = RaftStore.deleteSome(sql);
      if (!isEmptying) RaftStore.create(this.#database);
      createSchema(sql);
      writeNodeRow(sql, { identity, isStarted: false, isEmptying });
      return !isEmptying;
    });
  }

  /** Runs `body` as one transaction, which is rolled back if it throws. */
  transaction<T>(body: () => T): T {
    return this.#database.transactionSync(body);
  }

  /** Stores what Raft asks for, all of it or none of it. */
  write(write: Write): void {
    // Not at the start: a full node must first drop its ballast, and a build that fails to start on an early
    // schema can still be rolled back.
    this.#schema = upgradeSchema(this.#database.sql, this.#schema);
    this.store.write(write);
  }
}
