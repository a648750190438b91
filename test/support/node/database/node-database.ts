import { DatabaseSync, type SQLInputValue, type StatementSync } from "node:sqlite";
import type { Database, Sql, SqlValue } from "../../../../src/store/database.ts";

interface Prepared {
  readonly statement: StatementSync;
  readonly columns: readonly string[];
}

/** Whether a statement only reads. */
export const isRead = (query: string): boolean => /^\s*(?:SELECT|WITH)\b/.test(query);

type Binding = Parameters<Sql["exec"]>[1];

/** An in-memory database of Node, with the interface of a Durable Object's. */
export class NodeDatabase implements Database {
  protected readonly db = new DatabaseSync(":memory:");
  readonly #prepared = new Map<string, Prepared>();
  #depth = 0;

  readonly sql = this.#sql();
  readonly kv = new Map<string, unknown>();

  constructor() {
    this.db.exec("PRAGMA temp_store = MEMORY");
  }

  /** Another database with the same contents. */
  copy(): NodeDatabase {
    const copy = new NodeDatabase();
    copy.db.deserialize(this.db.serialize());
    return copy;
  }

  #sql(): Sql {
    const exec = (query: string, ...bindings: readonly Binding[]): Rows => this.exec(query, bindings);
    const size = (): number => this.#size();
    return {
      exec: exec as unknown as Sql["exec"],
      get databaseSize() {
        return size();
      },
    };
  }

  #size(): number {
    const pragma = (name: string): number => Number(this.#run(`PRAGMA ${name}`)[0]?.[0]);
    return (pragma("page_count") - pragma("freelist_count")) * pragma("page_size");
  }

  protected exec(query: string, bindings: readonly Binding[]): Rows {
    // Cloudflare has this limit, and SQLite does not.
    if (bindings.some((value) => ArrayBuffer.isView(value) && value.byteLength > 2_000_000))
      throw new Error("string or blob too big");
    if (query.includes(";")) {
      this.db.exec(query);
      return new Rows([], []);
    }
    const { statement, columns } = this.#prepared.get(query) ?? this.#prepare(query);
    if (columns.length === 0)
      return new Rows([], [], Number(statement.run(...(bindings as SQLInputValue[])).changes));
    return new Rows(columns, statement.all(...(bindings as SQLInputValue[])) as unknown as SqlValue[][]);
  }

  /** Runs `body` as one write. If it throws, nothing is written. Transactions can nest. */
  transactionSync<T>(body: () => T): T {
    const name = `depth_${this.#depth}`;
    this.#run(`SAVEPOINT ${name}`);
    this.#depth += 1;
    try {
      const result = body();
      this.#run(`RELEASE ${name}`);
      return result;
    } catch (error) {
      // On a full disk, SQLite may have rolled back already.
      if (this.db.isTransaction) this.db.exec(`ROLLBACK TO ${name}; RELEASE ${name}`);
      throw error;
    } finally {
      this.#depth -= 1;
    }
  }

  /** Whether a transaction is open. */
  protected get isOpen(): boolean {
    return this.#depth > 0;
  }

  #run(query: string): SqlValue[][] {
    const { statement } = this.#prepared.get(query) ?? this.#prepare(query);
    return statement.all() as unknown as SqlValue[][];
  }

  #prepare(query: string): Prepared {
    const statement = this.db.prepare(query);
    statement.setReturnArrays(true);
    const prepared = { statement, columns: statement.columns().map(({ name }) => name) };
    this.#prepared.set(query, prepared);
    return prepared;
  }
}

/** The rows of a statement, in the form of `SqlStorageCursor`. */
export class Rows {
  /** Only known for a write that returns no rows. */
  readonly rowsWritten: number;
  readonly #columns: readonly string[];
  readonly #rows: readonly SqlValue[][];

  constructor(columns: readonly string[], rows: readonly SqlValue[][], rowsWritten = 0) {
    this.rowsWritten = rowsWritten;
    this.#columns = columns;
    this.#rows = rows;
  }

  raw(): IterableIterator<SqlValue[]> {
    return this.#rows.values();
  }

  toArray(): Record<string, SqlValue>[] {
    return this.#rows.map((row) => this.#named(row));
  }

  one(): Record<string, SqlValue> {
    const [row] = this.#rows;
    if (row === undefined || this.#rows.length > 1)
      throw new Error(`there are ${this.#rows.length} rows, not one`);
    return this.#named(row);
  }

  #named(row: readonly SqlValue[]): Record<string, SqlValue> {
    const named: Record<string, SqlValue> = {};
    for (const [at, name] of this.#columns.entries()) named[name] = row[at] ?? null;
    return named;
  }
}
