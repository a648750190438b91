import type { Binding } from "../../../src/store/database.ts";
import { StorageEngine } from "../../../src/store/engine.ts";
import { StoreMemory } from "../../../src/store/memory.ts";
import { isRead, NodeDatabase, type Rows } from "../../support/node/database/node-database.ts";
import { bytesOf, machine, tiny } from "../../support/store/changes.ts";

/** A database with an empty store, whose statements a test can watch and fail. */
export class StoreDisk extends NodeDatabase {
  /** Called before each statement that writes. It may throw. */
  beforeWrite = (): void => {};
  /** Called whenever a write has become durable: after a lone statement, or after a transaction. */
  afterWrite = (): void => {};
  /** Whether the last write only added a blank row, ahead of the one that a cycle is about to write. */
  hasOnlyGrown = false;
  /** The bytes that statements have read and written. */
  traffic = 0;

  constructor() {
    super();
    StorageEngine.create(this, bytesOf("first"));
  }

  open(options = tiny, memory = new StoreMemory()): StorageEngine {
    return new StorageEngine(this, machine, memory, options);
  }

  /** All rows of a table, each with its rowid first. */
  rows(table: string) {
    return [...super.exec(`SELECT rowid, * FROM ${table}`, []).raw()];
  }

  /** Whether any row of any table has this text. */
  has(text: string): boolean {
    const tables = [...super.exec("SELECT name FROM sqlite_schema WHERE type = 'table'", []).raw()];
    const columns = tables.flatMap(([table]) => this.rows(`${table}`).flat());
    return columns.some((one) => (one instanceof Uint8Array ? Buffer.from(one) : `${one}`).includes(text));
  }

  protected override exec(query: string, bindings: readonly Binding[]): Rows {
    if (!isRead(query)) this.beforeWrite();
    const rows = super.exec(query, bindings);
    for (const value of [...bindings, ...[...rows.raw()].flat()])
      if (value instanceof Uint8Array) this.traffic += value.length;
    if (!isRead(query)) this.hasOnlyGrown = !this.isOpen && query.startsWith("INSERT INTO wal");
    if (!isRead(query) && !this.isOpen) this.afterWrite();
    return rows;
  }

  override transactionSync<T>(body: () => T): T {
    const result = super.transactionSync(body);
    if (!this.isOpen) this.afterWrite();
    return result;
  }
}
