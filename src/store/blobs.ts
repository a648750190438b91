/**
 * A blob is a large value in a row of its own. The log and the pages both refer to it, so its bytes are
 * written only once (decision 59).
 *
 * ```text
 * a row of the log ──stub──▶ │ id │ checksum │ value │ ◀──reference── a page
 * ```
 *
 * Invariant: a blob exists exactly as long as its row of the log is in use, or a page refers to it. Whichever
 * lets go last deletes it, in the same transaction.
 */

import { crc32c } from "../raft/crc32c.ts";
import { damageError } from "./checksums.ts";
import type { Sql } from "./database.ts";
import type { BlobReference, MapView } from "./map/keys.ts";
import type { StoreMemory } from "./memory.ts";

/** What a page or a change in memory has for a key. */
export type StoredValue = Uint8Array | BlobReference;

/** What V8 needs for a cached value besides its bytes. */
const OVERHEAD_BYTES = 300;

/** A blob's checksum. It covers the id, so that one blob can't pass for another. */
export const blobChecksum = (id: number, value: Uint8Array): number => crc32c(value, id >>> 0);

/** Reads throw `StorageError` if a blob is damaged or missing. */
export class Blobs {
  readonly #sql: Sql;
  readonly #memory: StoreMemory;
  readonly #cached = new Map<number, Uint8Array>();
  #usesCache = true;

  constructor(sql: Sql, memory: StoreMemory) {
    this.#sql = sql;
    this.#memory = memory;
  }

  static create(sql: Sql): void {
    sql.exec("CREATE TABLE IF NOT EXISTS blobs (id INTEGER PRIMARY KEY, checksum INTEGER, data BLOB)");
  }

  /**
   * Stores a blob. Its id may be taken: blobs stay behind if the log's last row goes back to an old version.
   */
  insert(id: number, value: Uint8Array): void {
    this.#sql.exec("REPLACE INTO blobs VALUES (?, ?, ?)", id, blobChecksum(id, value), value);
  }

  /** The bytes of a value, wherever they are. */
  resolve(stored: StoredValue): Uint8Array {
    if (stored instanceof Uint8Array) return stored;
    if (!this.#usesCache) return this.read(stored.id);

    const value = this.#cached.get(stored.id) ?? this.#cache(stored.id);
    this.#memory.touch(value);
    return value;
  }

  /** A view of the map that `current` returns, with each reference replaced by its blob when it is read. */
  resolving(current: () => MapView<StoredValue>): MapView {
    const resolve = this.resolve.bind(this);
    return {
      get(key) {
        const value = current().get(key);
        return value && resolve(value);
      },
      *scan(from, until) {
        for (const [key, value] of current().scan(from, until)) yield [key, resolve(value)];
      },
    };
  }

  /** See `PageTable.pastCache`. */
  pastCache<T>(read: () => T): T {
    this.#usesCache = false;
    try {
      return read();
    } finally {
      this.#usesCache = true;
    }
  }

  /** Reads a blob from the disk, and verifies it. */
  read(id: number): Uint8Array {
    const [row] = this.#sql.exec("SELECT checksum, data FROM blobs WHERE id = ?", id).toArray();
    if (typeof row?.data !== "object" || row.data === null) throw damageError(`blob ${id} is missing`);

    const value = new Uint8Array(row.data);
    if (blobChecksum(id, value) !== row.checksum)
      throw damageError(`blob ${id} is damaged`, { table: "blobs", rowid: id });
    return value;
  }

  delete(id: number): void {
    this.#sql.exec("DELETE FROM blobs WHERE id = ?", id);
    const value = this.#cached.get(id);
    this.#cached.delete(id);
    if (value !== undefined) this.#memory.release(value);
  }

  /** Deletes about `bytesMax` of the blobs before the id `end`. Returns false if there were none. */
  dropSome(end: number, bytesMax: number): boolean {
    const query = "SELECT id, length(data) AS bytes FROM blobs WHERE id < ? ORDER BY id LIMIT 1";
    for (let bytes = 0; bytes < bytesMax; ) {
      const [first] = this.#sql.exec<{ id: number; bytes: number }>(query, end).toArray();
      if (first === undefined) return bytes > 0;
      this.delete(first.id);
      bytes += first.bytes;
    }
    return true;
  }

  #cache(id: number): Uint8Array {
    const cached = this.#cached;
    const value = this.read(id);
    cached.set(id, value);
    this.#memory.cache(value, value.length + OVERHEAD_BYTES, () => cached.delete(id));
    return value;
  }
}
