import type { Entry, Index } from "../../../src/core/raft/types.ts";
import { isFault, type Write } from "../../../src/node/storage/contract.ts";
import { damageRow } from "../../node/storage/simulated-damage.ts";
import { indexesAfterSnapshot, logsWithBatches } from "../../node/storage/stored.ts";
import type { UnsyncedDatabase } from "../../node/storage/unsynced-database.ts";
import { BaseDisk, DiskFault, type Fault, MigratedStorage } from "../world/base-disk.ts";
import type { Random } from "../world/random.ts";

/** The production storage, with writes that may fail, and a record of its entries for the oracle. */
class WatchedStorage extends MigratedStorage {
  /**
   * The entries of its log by index, except those of snapshots. One step can commit an entry and remove its
   * row.
   */
  readonly appended = new Map<number, Entry>();
  readonly #drawFault: () => Fault;

  /** `before` has the entries of an earlier instance, for the rows that are damaged now. */
  constructor(database: UnsyncedDatabase, drawFault: () => Fault, before?: ReadonlyMap<number, Entry>) {
    super(database);
    this.#drawFault = drawFault;
    for (const index of indexesAfterSnapshot({ sql: this.sql }) as Index[]) {
      const entry = this.#read(index) ?? before?.get(index);
      if (entry !== undefined) this.appended.set(index, entry);
    }
  }

  #read(index: Index): Entry | undefined {
    try {
      return this.rows(index, index, 0, 1)[0];
    } catch (error) {
      if (!isFault(error, "damaged")) throw error;
    }
  }

  override write(write: Write): void {
    const fault = this.#drawFault();
    if (fault === "before") throw new DiskFault("before the write");
    super.write(write);
    const { truncateFrom, append } = write;
    if (truncateFrom !== null)
      for (const index of this.appended.keys()) if (index >= truncateFrom) this.appended.delete(index);
    for (const entry of append) this.appended.set(entry.index, entry);
    if (fault === "after") throw new DiskFault("after the write");
  }
}

/** The disk of a node of any shard. Its rows can be damaged. */
export class Disk extends BaseDisk {
  readonly #drawFault: () => Fault;
  storage: WatchedStorage;

  constructor(drawFault: () => Fault) {
    super();
    this.#drawFault = drawFault;
    this.storage = new WatchedStorage(this.database, drawFault);
  }

  override crash(kept: number): void {
    super.crash(kept);
    this.storage = new WatchedStorage(this.database, this.#drawFault, this.storage.appended);
  }

  /** The incarnations that have records in rows here. */
  get incarnationsWithRecords(): readonly number[] {
    return logsWithBatches(this.database);
  }

  /**
   * Flips a bit in a row, and returns where. Returns null if there is none, or not all writes are on disk.
   */
  damage(random: Random): string | null {
    if (this.unsyncedUnits > 0) return null;
    const where = damageRow(this.database.sql, random);
    if (where !== null) this.markNextDurable();
    return where;
  }
}
