import type { Identity } from "../../../src/core/raft/configuration.ts";
import type { Entry, Index } from "../../../src/core/raft/types.ts";
import { type Boot, isFault, type Write } from "../../../src/node/storage/contract.ts";
import { column } from "../../../src/node/storage/database.ts";
import { migrate } from "../../../src/node/storage/schema.ts";
import { SqliteStorage } from "../../../src/node/storage/sqlite.ts";
import { insertNode } from "../../../src/node/storage/sqlite-node.ts";
import { UnsyncedDatabase } from "../../node/storage/unsynced-database.ts";
import { damageRow } from "../world/damage.ts";
import { DiskFault, type Fault } from "../world/disk.ts";
import type { Random } from "../world/random.ts";

/** Empty databases of earlier runs. A run has a dozen nodes, and a new schema for each would take much of its time. */
const spare: UnsyncedDatabase[] = [];

function newDatabase(): UnsyncedDatabase {
  const database = new UnsyncedDatabase();
  database.transactionSync(() => migrate(database.sql));
  database.markDurable(database.written);
  return database;
}

/** The production storage, on a database that has its schema already. */
class WatchedStorage extends SqliteStorage {
  /** The entries of its log by index, except those of snapshots. One step can commit an entry and remove its row. */
  readonly appended = new Map<number, Entry>();
  readonly #drawFault: () => Fault;

  /** `before` has the entries of an earlier instance, for the rows that are damaged now. */
  constructor(database: UnsyncedDatabase, drawFault: () => Fault, before?: ReadonlyMap<number, Entry>) {
    super(database);
    this.#drawFault = drawFault;
    const tail = "SELECT idx FROM entries WHERE idx > (SELECT snapshot_index FROM node)";
    for (const index of column<Index>(this.sql, tail)) {
      const entry = this.#read(index) ?? before?.get(index);
      if (entry !== undefined) this.appended.set(index, entry);
    }
  }

  #read(index: Index): Entry | undefined {
    try {
      return this.rows(index, index, 0, 1)[0];
    } catch (error) {
      if (!isFault(error, "damaged")) throw error;
    }
  }

  override load(): Boot | null {
    return this.sql.exec("SELECT 1 FROM node").toArray().length === 0 ? null : super.load();
  }

  override prepare(identity: Identity): void {
    this.transaction(() => insertNode(this.sql, identity));
  }

  override write(write: Write): void {
    const fault = this.#drawFault();
    if (fault === "before") throw new DiskFault("before the write");
    super.write(write);
    const { truncateFrom, append } = write;
    if (truncateFrom !== null)
      for (const index of this.appended.keys()) if (index >= truncateFrom) this.appended.delete(index);
    for (const entry of append) this.appended.set(entry.index, entry);
    if (fault === "after") throw new DiskFault("after the write");
  }
}

/** A node's storage. What is written is visible at once, and on disk when the output gate says so. */
export class Disk {
  readonly #database = spare.pop() ?? newDatabase();
  readonly #drawFault: () => Fault;
  storage: WatchedStorage;
  durableUnit = this.#database.written;

  constructor(drawFault: () => Fault) {
    this.#drawFault = drawFault;
    this.storage = new WatchedStorage(this.#database, drawFault);
  }

  get unit(): number {
    return this.#database.written;
  }

  markNextDurable(): void {
    this.durableUnit += 1;
    this.#database.markDurable(this.durableUnit);
  }

  /** Only the next `kept` units reach the disk. */
  crash(kept: number): void {
    this.#database.crash(this.durableUnit + kept);
    this.storage = new WatchedStorage(this.#database, this.#drawFault, this.storage.appended);
    this.durableUnit = this.unit;
  }

  /** The incarnations that have records in rows here. */
  get incarnationsWithRecords(): readonly number[] {
    const rows = this.#database.sql.exec("SELECT DISTINCT log FROM entries WHERE kind = 'append'");
    return rows.toArray().map(({ log }) => Number(log));
  }

  /** Flips a bit in a row, and returns where. Null: there is none, or not all writes are on disk. */
  damage(random: Random): string | null {
    if (this.durableUnit < this.unit) return null;
    const where = damageRow(this.#database.sql, random);
    if (where !== null) this.markNextDurable();
    return where;
  }

  /** Empties the database for a later run. */
  recycle(): void {
    this.empty();
    spare.push(this.#database);
  }

  empty(): void {
    const { sql } = this.#database;
    const tables = "SELECT name FROM sqlite_master WHERE type = 'table' AND name <> 'schema_version'";
    for (const { name } of sql.exec(tables).toArray()) sql.exec(`DELETE FROM ${name}`);
    this.#database.markDurable(this.unit);
    this.durableUnit = this.unit;
  }
}
