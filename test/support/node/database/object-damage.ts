import { applyEntry } from "../../../../src/log/state-machine/apply.ts";
import { schema } from "../../../../src/log/state-machine/schema.ts";
import { crc32c } from "../../../../src/raft/crc32c.ts";
import { queryFirstValue } from "../../../../src/store/database.ts";
import { Random } from "../../../simulation/world/random.ts";
import { type Cell, flipBit, pickCell } from "./simulated-damage.ts";
import { type Disk, isLogIntact, storedMap, type Which } from "./stored.ts";

/** Which row of a node gets a wrong bit. */
export interface Damage {
  /** Chooses the row, the column and the bit. */
  readonly seed: number;
  /** Only a row with a batch of this log is chosen. By default any page or row of the log is. */
  readonly log?: string;
}

/** Where a wrong value is, and its checksum. */
interface Wrong extends Cell {
  readonly checksum: number;
}

/** Where the object remembers its wrong value. The node never reads this key. */
const KEY = "chaos-damage";

/** Flips one bit in one row, and returns what it did. */
export function damageRow({ sql, kv }: DurableObjectStorage, { seed, log }: Damage): string {
  const random = new Random(seed);
  const cell = pickCell(sql, random, log === undefined ? undefined : withBatchOf({ sql }, log));
  const wrong = cell && flipBit(sql, cell, random);
  if (cell === null || wrong === null) throw new Error("there is no such row to damage");
  kv.put<Wrong>(KEY, { ...cell, checksum: crc32c(wrong) });
  return `the column ${cell.column} of row ${cell.rowid} of ${cell.table}`;
}

function withBatchOf(disk: Disk, name: string): Which {
  const log = schema.names().at(name).get(storedMap(disk));
  const isBatch = (key: string): boolean => log !== null && key.startsWith(schema.batches(log).all.from);
  return ({ items, entries }) =>
    items.some(([key]) => isBatch(key)) ||
    entries.flatMap(applyEntry).some((change) => change.kind === "put" && isBatch(change.key));
}

/** Whether the wrong value still matters. The node may have rewritten or freed the row without reading it. */
export function hasDamagedRow({ sql, kv }: DurableObjectStorage): boolean {
  const wrong = kv.get<Wrong>(KEY);
  if (wrong === undefined) return false;
  const { table, column, rowid, checksum } = wrong;
  const value = queryFirstValue<ArrayBuffer>(sql, `SELECT ${column} FROM ${table} WHERE rowid = ?`, rowid);
  if (value === null || crc32c(new Uint8Array(value)) !== checksum) return false;
  return table !== "wal" || !isLogIntact({ sql });
}
