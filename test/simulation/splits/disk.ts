import type { Identity } from "../../../src/raft/configuration.ts";
import { type Entry, toIndex } from "../../../src/raft/types.ts";
import type { Boot, Write } from "../../../src/storage/contract.ts";
import { migrate } from "../../../src/storage/schema.ts";
import { SqliteStorage } from "../../../src/storage/sqlite.ts";
import { insertNode } from "../../../src/storage/sqlite-node.ts";
import { UnsyncedDatabase } from "../../storage/unsynced-database.ts";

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

  constructor(database: UnsyncedDatabase) {
    super(database);
    const boot = this.load();
    if (boot === null || boot.lastIndex === boot.snapshot.index) return;
    const all = Number.MAX_SAFE_INTEGER;
    for (const entry of this.rows(toIndex(boot.snapshot.index + 1), boot.lastIndex, all, all))
      this.appended.set(entry.index, entry);
  }

  override load(): Boot | null {
    return this.sql.exec("SELECT 1 FROM node").toArray().length === 0 ? null : super.load();
  }

  override prepare(identity: Identity): void {
    insertNode(this.sql, identity);
  }

  override write(write: Write): void {
    super.write(write);
    const { truncateFrom, append } = write;
    if (truncateFrom !== null)
      for (const index of this.appended.keys()) if (index >= truncateFrom) this.appended.delete(index);
    for (const entry of append) this.appended.set(entry.index, entry);
  }
}

/** A node's storage. What is written is visible at once, and on disk when the output gate says so. */
export class Disk {
  readonly #database = spare.pop() ?? newDatabase();
  storage = new WatchedStorage(this.#database);
  durableUnit = this.#database.written;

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
    this.storage = new WatchedStorage(this.#database);
    this.durableUnit = this.unit;
  }

  /** The lives that have records in rows here. */
  get livesWithRecords(): readonly number[] {
    const rows = this.#database.sql.exec("SELECT DISTINCT log FROM entries WHERE kind = 'append'");
    return rows.toArray().map(({ log }) => Number(log));
  }

  /** Empties the database for a later run. */
  recycle(): void {
    const { sql } = this.#database;
    const tables = "SELECT name FROM sqlite_master WHERE type = 'table' AND name <> 'schema_version'";
    for (const { name } of sql.exec(tables).toArray()) sql.exec(`DELETE FROM ${name}`);
    this.#database.markDurable(this.unit);
    spare.push(this.#database);
  }
}
