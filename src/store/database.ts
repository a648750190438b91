/** The part of the Durable Object storage API that a node uses, and a few query helpers. */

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
  readonly rowsWritten: number;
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
  /** The billed rows since the object started. Only a Durable Object counts them. */
  rowsWritten?(): number;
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
export const queryColumn = <T extends SqlValue>(sql: Sql, query: string, ...bindings: Binding[]): T[] =>
  Array.from(sql.exec(query, ...bindings).raw<[T]>(), ([value]) => value);

/** The first value of a query with one column, or null if it has no rows. */
export const queryFirstValue = <T extends SqlValue>(
  sql: Sql,
  query: string,
  ...bindings: Binding[]
): T | null => queryColumn<T>(sql, query, ...bindings)[0] ?? null;
