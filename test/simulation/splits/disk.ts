import { hasSchema } from "../../../src/node/database/node-row.ts";
import { type Entry, toIndex } from "../../../src/raft/types.ts";
import { ifIntact } from "../../../src/store/errors.ts";
import type { Write } from "../../../src/store/raft-store.ts";
import { damageRow } from "../../node/database/simulated-damage.ts";
import { logsWithBatches } from "../../node/database/stored.ts";
import { BaseDisk } from "../world/base-disk.ts";
import type { Random } from "../world/random.ts";

/** The disk of a node of any shard. Its rows can be damaged. */
export class Disk extends BaseDisk {
  /** The entries that the node has written, by index. One step can commit an entry and compact it. */
  readonly appended = new Map<number, Entry>();

  protected wrote({ truncateFrom, snapshot, append }: Write): void {
    if (snapshot?.kind === "end") this.appended.clear();
    if (truncateFrom !== null)
      for (const index of this.appended.keys()) if (index >= truncateFrom) this.appended.delete(index);
    for (const entry of append) this.appended.set(entry.index, entry);
  }

  override crash(kept: number): void {
    super.crash(kept);
    const entries = ifIntact(() => this.#storedLog());
    if (entries === null) return;
    this.appended.clear();
    for (const entry of entries) this.appended.set(entry.index, entry);
  }

  #storedLog(): readonly Entry[] {
    const storage = this.reopen();
    if (storage.load()?.isEmptying !== false) return [];
    const { log } = storage.store;
    return [...log.entries(toIndex(log.compacted.index + 1), log.lastIndex)];
  }

  /** The incarnations that have records in rows here. */
  get incarnationsWithRecords(): readonly number[] {
    return hasSchema(this.database.sql) ? logsWithBatches(this.database) : [];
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
