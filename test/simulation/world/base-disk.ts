import type { Identity } from "../../../src/core/raft/configuration.ts";
import type { Boot } from "../../../src/node/storage/contract.ts";
import { migrate } from "../../../src/node/storage/schema.ts";
import { SqliteStorage } from "../../../src/node/storage/sqlite.ts";
import { insertNode } from "../../../src/node/storage/sqlite-node.ts";
import { UnsyncedDatabase } from "../../node/storage/unsynced-database.ts";

/** A storage exception that the simulation raised on purpose. */
export class DiskFault extends Error {}

/** Whether a transaction fails: before or after it takes effect. */
export type Fault = "none" | "before" | "after";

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

/** A disk with the schema of the production storage. */
export abstract class BaseDisk extends UnsyncedDisk {
  constructor() {
    super(spare.pop() ?? newDatabase());
  }

  /** Empties the database for a later run. */
  recycle(): void {
    this.empty();
    spare.push(this.database);
  }

  empty(): void {
    const { sql } = this.database;
    const tables = "SELECT name FROM sqlite_master WHERE type = 'table' AND name <> 'schema_version'";
    for (const { name } of sql.exec(tables).toArray()) sql.exec(`DELETE FROM ${name}`);
    this.database.markDurable(this.unit);
    this.durableUnit = this.unit;
  }
}

/** The production storage, on a database that has its schema already. */
export class MigratedStorage extends SqliteStorage {
  override load(): Boot | null {
    return this.sql.exec("SELECT 1 FROM node").toArray().length === 0 ? null : super.load();
  }

  override prepare(identity: Identity): void {
    this.transaction(() => insertNode(this.sql, identity));
  }
}

function newDatabase(): UnsyncedDatabase {
  const database = new UnsyncedDatabase();
  database.transactionSync(() => migrate(database.sql));
  database.markDurable(database.written);
  return database;
}
