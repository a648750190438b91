import type { Binding, Database, SqlCursor } from "../../../src/store/database.ts";

type Cursor = SqlCursor<never> & { readonly rowsRead: number };

/** What the benchmark uses of `DurableObjectStorage`. */
export interface ObjectStorage extends Database {
  sync(): Promise<void>;
}

/** Sums up workerd's own counters, by which Cloudflare bills. */
export class Meter {
  readonly database: Database;
  readonly #open: (readonly [query: string, cursor: Cursor])[] = [];
  readonly #sums = { read: 0, checkpoints: 0 };

  constructor(storage: Database) {
    const exec = (query: string, ...bindings: Binding[]) => {
      // A cursor keeps its bindings in memory, so it must not stay here for long.
      this.#add();
      const cursor = storage.sql.exec<never>(query, ...bindings);
      this.#open.push([query, cursor as Cursor]);
      return cursor;
    };
    this.database = {
      sql: {
        exec,
        get databaseSize() {
          return storage.sql.databaseSize;
        },
      },
      kv: storage.kv,
      transactionSync: (body) => storage.transactionSync(body),
    };
  }

  /** A running checkpoint counts as a half. */
  get sums() {
    this.#add();
    return { ...this.#sums };
  }

  /** The store reads each cursor to its end before its next statement. */
  #add(): void {
    for (const [query, { rowsRead }] of this.#open.splice(0)) {
      this.#sums.read += rowsRead;
      if (query.startsWith("UPDATE checkpoint")) this.#sums.checkpoints += 0.5;
    }
  }
}
