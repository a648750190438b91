/** The part of the Durable Object storage API that a node uses, a few query helpers, and the ballast. */

/** A value of a column. */
export type SqlValue = ArrayBuffer | string | number | null;

/** A parameter of a statement. */
export type Binding = SqlValue | ArrayBufferView;

/** The result of a statement. Its rows can be read only once, with one of these methods. */
export interface SqlCursor<T> {
  toArray(): T[];
  /** Throws unless there is exactly one row. */
  one(): T;
  raw<U extends SqlValue[]>(): IterableIterator<U>;
}

/** Runs statements, and caches the prepared statement for each query text. */
export interface Sql {
  exec<T extends Record<string, SqlValue>>(query: string, ...bindings: Binding[]): SqlCursor<T>;
  /** The size of SQLite's pages in use, in bytes. Reading this runs a statement. */
  readonly databaseSize: number;
}

/** A subset of `DurableObjectStorage`, so that a node can also run on another SQLite database. */
export interface Database {
  readonly sql: Sql;
  readonly kv: { get(key: string): unknown };
  transactionSync<T>(body: () => T): T;
}

/** The queries that `withFixedPlans` has rewritten. Values are always bound, so this stays small. */
const rewritten = new Map<string, string>();

/**
 * Hides the values of parameters from SQLite's query planner, by writing `+?` for each `?`. A plan that has
 * looked at a value is only good for that value. SQLite then prepares the statement again at each use, which
 * takes several times as long as running it.
 */
export function withFixedPlans(sql: Sql): Sql {
  return {
    exec(query, ...bindings) {
      let text = rewritten.get(query);
      if (text === undefined) {
        text = query.replaceAll("?", "+?");
        rewritten.set(query, text);
      }
      return sql.exec(text, ...bindings);
    },
    get databaseSize() {
      return sql.databaseSize;
    },
  };
}

/** The values of a query with one column. */
export const column = <T extends SqlValue>(sql: Sql, query: string, ...bindings: Binding[]): T[] =>
  Array.from(sql.exec(query, ...bindings).raw<[T]>(), ([value]) => value);

/** The first value of a query with one column, or null if it has no rows. */
export const firstValue = <T extends SqlValue>(sql: Sql, query: string, ...bindings: Binding[]): T | null =>
  column<T>(sql, query, ...bindings)[0] ?? null;

/**
 * A `LIMIT` clause for the parameter with this number. With a bare `LIMIT ?`, SQLite's plan would depend on
 * the value, so it would prepare the statement again at each use, which doubles the cost.
 */
export const limitTo = (parameter: number) => `LIMIT CAST(?${parameter} AS INTEGER)`;

/** The maximum size of one row of ballast. */
const PIECE_BYTES_MAX = 1_048_576;

/** Whether the platform has refused a write, because the object or its account has no space. */
export const isFullError = (error: unknown): boolean => String(error).includes("database or disk is full");

/**
 * Rows of zeros that reserve space for an emergency. To free space, a shard must commit a trim or a deletion,
 * and it may have to elect a leader first. Both need writes, which a full database refuses. But it can still
 * delete rows, so the node drops its ballast to make room. No other state depends on these rows.
 */
export class Ballast {
  /** Whether the previous instance of this object ended because the database was full. */
  readonly wasFull: boolean;
  readonly #sql: Sql;

  constructor(sql: Sql, wasFull: boolean) {
    this.#sql = sql;
    this.wasFull = wasFull;
  }

  /** The size of the ballast in bytes, or null if it was dropped. */
  read(): number | null {
    return this.#sql.exec<{ bytes: number | null }>("SELECT max(until) AS bytes FROM ballast").one().bytes;
  }

  drop(): void {
    this.#sql.exec("DELETE FROM ballast");
  }

  /** Rewrites a row without using more space. Throws if the platform refuses all writes. */
  touch(): void {
    this.#sql.exec("UPDATE ballast SET zeros = x'' WHERE until = 0");
  }

  /**
   * Reserves `bytes`, which must be a power of two, if the database has room for twice that much. Otherwise
   * it leaves the node without ballast.
   */
  take(bytes: number): void {
    const piece = Math.min(bytes, PIECE_BYTES_MAX);
    // If an INSERT with SELECT runs out of space, SQLite rolls back only that statement. With VALUES it would
    // roll back the whole transaction, and the platform would reset the object.
    const insert = "INSERT INTO ballast SELECT ?, zeroblob(?)";
    this.drop();
    try {
      for (let until = piece; until <= 2 * bytes; until += piece) this.#sql.exec(insert, until, piece);
      // The platform may accept the write that exceeds a limit, and refuse only the next write.
      this.#sql.exec(insert, 0, 0);
      this.#sql.exec("DELETE FROM ballast WHERE until > ?", bytes);
    } catch (error) {
      if (!isFullError(error)) throw error;
      // If SQLite rolled back more than the statement, this throws too, and the platform lets no further
      // message leave the object.
      this.drop();
    }
  }
}
