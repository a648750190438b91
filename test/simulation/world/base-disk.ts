import type { Write } from "../../../src/store/raft-store.ts";
import { UnsyncedDatabase } from "../../support/node/database/unsynced-database.ts";
import { InstanceStorage, type StorageSetup } from "./instance-storage.ts";

/** Empty databases of earlier runs. New schemas and prepared statements would take a seventh of a run. */
const spare: UnsyncedDatabase[] = [];

/** A node's database. What is written is visible at once, and on disk when the output gate says so. */
export class UnsyncedDisk {
  readonly database: UnsyncedDatabase;
  /** The last unit that is on disk. */
  durableUnit: number;

  /** All that `database` has so far must be durable. */
  constructor(database: UnsyncedDatabase) {
    this.database = database;
    this.durableUnit = database.written;
  }

  /** The last unit that was written. */
  get unit(): number {
    return this.database.written;
  }

  /** How many units a crash could lose. */
  get unsyncedUnits(): number {
    return this.unit - this.durableUnit;
  }

  markNextDurable(): void {
    this.durableUnit += 1;
    this.database.markDurable(this.durableUnit);
  }

  /** Only the next `kept` units reach the disk; the others are lost. */
  crash(kept: number): void {
    for (let i = 0; i < kept; i++) this.markNextDurable();
    this.database.crash(this.durableUnit);
    this.durableUnit = this.unit;
  }
}

/** A disk whose database may have the empty tables of an earlier run. */
export abstract class BaseDisk extends UnsyncedDisk {
  readonly #setup: StorageSetup;
  #storage: InstanceStorage | null = null;

  constructor(setup: StorageSetup) {
    super(spare.pop() ?? new UnsyncedDatabase());
    this.#setup = setup;
  }

  /** That of the object's current instance. */
  get storage(): InstanceStorage {
    this.#storage ??= new InstanceStorage(this.database, this.#setup, (write) => this.wrote(write));
    return this.#storage;
  }

  /** Sees each of Raft's writes that takes effect. */
  protected abstract wrote(write: Write): void;

  /** What a new instance would find now. A check can read it without touching the node's caches. */
  reopen(): InstanceStorage {
    return new InstanceStorage(this.database, this.#setup);
  }

  /** Cuts the current instance off, and returns its storage. If `isStale`, that goes on reading a copy. */
  supersede(isStale: boolean): InstanceStorage {
    const { storage } = this;
    storage.supersede(isStale ? this.database.copy() : null);
    this.#storage = null;
    return storage;
  }

  override crash(kept: number): void {
    super.crash(kept);
    this.#storage = null;
  }

  /** Empties the database for a later run. */
  recycle(): void {
    this.empty();
    spare.push(this.database);
  }

  empty(): void {
    const { sql } = this.database;
    const tables = "SELECT name FROM sqlite_master WHERE type = 'table'";
    for (const { name } of sql.exec(tables).toArray()) sql.exec(`DELETE FROM ${name}`);
    this.database.kv.clear();
    this.database.markDurable(this.unit);
    this.durableUnit = this.unit;
  }
}
