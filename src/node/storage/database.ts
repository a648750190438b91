/** A value of a column. */
export type SqlValue = ArrayBuffer | string | number | null;

/** A parameter of a statement. */
export type Binding = SqlValue | ArrayBufferView;

/** The rows of one statement. They can be read once, in one form. */
export interface SqlCursor<T> {
  toArray(): T[];
  /** Throws unless there is exactly one. */
  one(): T;
  raw<U extends SqlValue[]>(): IterableIterator<U>;
}

/** Runs statements, and prepares each text once. */
export interface Sql {
  exec<T extends Record<string, SqlValue>>(query: string, ...bindings: Binding[]): SqlCursor<T>;
  /** Bytes of the pages in use. Reading this costs a statement. */
  readonly databaseSize: number;
}

/**
 * The part of a Durable Object's storage that a node uses. Anything else with this interface can hold a node
 * too.
 */
export interface Database {
  readonly sql: Sql;
  readonly kv: { get(key: string): unknown };
  transactionSync<T>(body: () => T): T;
}

/** The texts that `withFixedPlans` has rewritten. No text contains a value, so there are only a few dozen. */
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

/** The first value of a query with one column; null if there is none. */
export const firstValue = <T extends SqlValue>(sql: Sql, query: string, ...bindings: Binding[]): T | null =>
  column<T>(sql, query, ...bindings)[0] ?? null;

/**
 * With a bare `LIMIT ?`, SQLite's plan depends on the value. So it prepares the statement at each use, at
 * twice the cost.
 */
export const limitTo = (parameter: number) => `LIMIT CAST(?${parameter} AS INTEGER)`;

/** A row of ballast has at most this size, bytes. */
const PIECE_BYTES_MAX = 1_048_576;

/** Whether the platform has refused a write, because the object or its account has no space. */
export const isFullError = (error: unknown): boolean => String(error).includes("database or disk is full");

/**
 * Rows without meaning that hold space in a database. A full database can still remove rows. So a node can
 * drop the ballast, and then has space for an election and for trims. No other state depends on the ballast.
 */
export class Ballast {
  /** Whether the previous instance of this object ended because the database was full. */
  readonly wasFull: boolean;
  readonly #sql: Sql;

  constructor(sql: Sql, wasFull: boolean) {
    this.#sql = sql;
    this.wasFull = wasFull;
  }

  /** The size of the ballast, bytes. Null: it was dropped. */
  read(): number | null {
    return this.#sql.exec<{ bytes: number | null }>("SELECT max(until) AS bytes FROM ballast").one().bytes;
  }

  drop(): void {
    this.#sql.exec("DELETE FROM ballast");
  }

  /** Writes a row that needs no space. Throws if the platform takes no write at all. */
  touch(): void {
    this.#sql.exec("UPDATE ballast SET zeros = x'' WHERE until = 0");
  }

  /**
   * Reserves `bytes`, a power of two, if the database has space for twice that much. Otherwise the ballast is
   * dropped.
   */
  take(bytes: number): void {
    const piece = Math.min(bytes, PIECE_BYTES_MAX);
    // If an INSERT with SELECT finds no space, SQLite undoes only the statement. With VALUES it undoes the
    // transaction, which ends the object.
    const insert = "INSERT INTO ballast SELECT ?, zeroblob(?)";
    this.drop();
    try {
      for (let until = piece; until <= 2 * bytes; until += piece) this.#sql.exec(insert, until, piece);
      // The platform may accept the write that exceeds a limit, and refuse only the next write.
      this.#sql.exec(insert, 0, 0);
      this.#sql.exec("DELETE FROM ballast WHERE until > ?", bytes);
    } catch (error) {
      if (!isFullError(error)) throw error;
      // If more than the statement was undone, the platform throws here too, and lets no message leave the
      // object.
      this.drop();
    }
  }
}
