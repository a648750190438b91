import { isRead, NodeDatabase, type Rows } from "./node-database.ts";

/**
 * A database in which some writes are not durable yet. Its writes are units numbered from 1: each
 * transaction, and each single write, is one. Units become durable in that order, when `markDurable` says so,
 * and a crash loses the others. Each unit begins with a savepoint, which stays open until all units are
 * durable.
 */
export class UnsyncedDatabase extends NodeDatabase {
  #written = 0;
  #durable = 0;
  /** The open savepoints: one for each of the last units. */
  #savepoints = 0;
  /** How many rows were ever changed, as of the last write. */
  #changes = 0;
  /**
   * The rows of each read since the last write, by its text and its bindings. A simulated node repeats most
   * of its reads.
   */
  readonly #reads = new Map<string, Map<string, Rows>>();

  /** The number of the last unit. Numbers of lost units are not reused. */
  get written(): number {
    return this.#written;
  }

  /** The unit of the latest write, even if its transaction is still open. */
  get latestUnit(): number {
    return this.#written + (this.isOpen ? 1 : 0);
  }

  /** Units up to this number are on disk from now on. */
  markDurable(upTo: number): void {
    this.#durable = Math.max(this.#durable, Math.min(upTo, this.#written));
    if (this.#durable < this.#written || this.#savepoints === 0) return;
    super.exec("RELEASE unit_0", []);
    this.#savepoints = 0;
  }

  /** Loses the units after number `keep`, but never a durable one. The kept units are durable afterwards. */
  crash(keep = 0): void {
    this.markDurable(keep);
    const lost = this.#written - this.#durable;
    if (lost > 0) super.exec(`ROLLBACK TO unit_${this.#savepoints - lost}`, []);
    this.#reads.clear();
    this.markDurable(this.#written);
  }

  /** Adds a unit for a write to the platform's own tables, such as that of the alarm. */
  addUnit(): void {
    super.exec(`SAVEPOINT unit_${this.#savepoints}`, []);
    this.#written += 1;
    this.#savepoints += 1;
  }

  forgetReads(): void {
    this.#reads.clear();
  }

  protected override exec(query: string, bindings: Parameters<NodeDatabase["exec"]>[1]): Rows {
    if (this.isOpen) return super.exec(query, bindings);
    if (!this.#reads.has(query) && !isRead(query)) return this.#asUnit(() => super.exec(query, bindings));
    const known = this.#reads.get(query) ?? new Map<string, Rows>();
    const key = JSON.stringify(bindings);
    const rows = known.get(key) ?? super.exec(query, bindings);
    this.#reads.set(query, known.set(key, rows));
    return rows;
  }

  override transactionSync<T>(body: () => T): T {
    return this.isOpen ? super.transactionSync(body) : this.#asUnit(() => super.transactionSync(body));
  }

  /** A write that fails, or changes no row, is no unit, because there is nothing to make durable. */
  #asUnit<T>(write: () => T): T {
    const name = `unit_${this.#savepoints}`;
    super.exec(`SAVEPOINT ${name}`, []);
    let isDone = false;
    try {
      const result = write();
      isDone = true;
      return result;
    } finally {
      this.#reads.clear();
      const before = this.#changes;
      this.#changes = Number(super.exec("SELECT total_changes() AS rows", []).one().rows);
      if (isDone && this.#changes > before) {
        this.#written += 1;
        this.#savepoints += 1;
      } else super.exec(`RELEASE ${name}`, []);
    }
  }
}
