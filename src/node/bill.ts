import { lowered } from "../soft-invariant.ts";
import type { Database, SqlCursor, SqlValue } from "../storage/database.ts";

/** The storage of a Durable Object, whose cursors say what is billed. */
interface BilledDatabase extends Database {
  readonly sql: {
    exec<T extends Record<string, SqlValue>>(
      query: string,
      ...bindings: (SqlValue | ArrayBufferView)[]
    ): SqlCursor<T> & { readonly rowsWritten: number };
    readonly databaseSize: number;
  };
}

/** Counts what Cloudflare bills for an object beside the events that it receives. */
export class Bill {
  /** Rows written or removed, with index rows, and each alarm that was set. */
  rowsWritten = 0;
  readonly #now: () => number;
  #underWay = 0;
  #since = 0;
  #activeMs = 0;

  /** `now` may jump. */
  constructor(now: () => number) {
    this.#now = now;
  }

  /** How long the object has worked, or waited for others to answer, ms. */
  get activeMs(): number {
    return this.#activeMs + (this.#underWay > 0 ? this.#sinceBegin() : 0);
  }

  /** Counts the time until the work is done. */
  async until<T>(work: Promise<T>): Promise<T> {
    if (this.#underWay === 0) this.#since = this.#now();
    this.#underWay += 1;
    try {
      return await work;
    } finally {
      this.#underWay = lowered(this.#underWay, 1, "the billed calls under way");
      if (this.#underWay === 0) this.#activeMs += this.#sinceBegin();
    }
  }

  /** The same storage; its rows are counted. A statement that writes has run to its end when `exec` returns. */
  counting(storage: BilledDatabase): Database {
    const { sql } = storage;
    return {
      sql: {
        exec: (query, ...bindings) => {
          const cursor = sql.exec<never>(query, ...bindings);
          this.rowsWritten += cursor.rowsWritten;
          return cursor;
        },
        get databaseSize() {
          return sql.databaseSize;
        },
      },
      kv: storage.kv,
      transactionSync: (body) => storage.transactionSync(body),
    };
  }

  #sinceBegin(): number {
    return Math.max(0, this.#now() - this.#since);
  }
}
