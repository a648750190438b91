import type { Database } from "./database.ts";

/**
 * Counts the rows that a node has ever written. The count has no row of its own. It is stored in the rows
 * that end each kind of work: the log's rows, its directory, and the checkpoint's indexes. The largest count
 * is the newest.
 */
export class RowCounter {
  readonly #database: Pick<Database, "rowsWritten">;
  /** The rows of earlier instances. */
  #before = 0;
  #stored = 0;

  constructor(database: Pick<Database, "rowsWritten"> = {}) {
    this.#database = database;
  }

  /**
   * The last count that was stored. Suppose that we reported a million and one, and a million after a
   * restart. Prometheus would take that for a reset to zero, followed by a million new rows.
   */
  get total(): number {
    return this.#stored;
  }

  /** Takes a stored count, while the store opens. */
  load(count: number): void {
    this.#before = Math.max(this.#before, count);
    this.#stored = this.#before;
  }

  /** The count for a row that is about to be written, which includes that row. */
  next(): number {
    const written = this.#database.rowsWritten?.();
    if (written !== undefined) this.#stored = this.#before + written + 1;
    return this.#stored;
  }
}
