import { Random } from "../../simulation/world/random.ts";

/** Which row of a node gets a wrong bit. */
export interface Damage {
  /** Chooses the row, the column and the bit. */
  readonly seed: number;
  /** Only a batch of this log is chosen. By default any row is. */
  readonly log?: string;
}

/** A wrong value, and the checksum that its row had with it. */
interface Wrong {
  readonly idx: number;
  readonly column: string;
  readonly hex: string;
  readonly checksum: number;
}

type Row = Record<string, SqlStorageValue>;

/** Where the object remembers its wrong value. The node never reads this key. */
const KEY = "chaos-damage";

/**
 * The columns that no index has. An `UPDATE` of another one would change the index too, as no flipped bit
 * does.
 */
const unindexed = ["data", "term", "count", "bytes", "timestamp", "checksum", "header_checksum", "state"];

/**
 * Flips one bit in one row: most often in its data or its term, else in another column. Returns what it did.
 */
export function damageRow({ sql, kv }: DurableObjectStorage, { seed, log }: Damage): string {
  const random = new Random(seed);
  const isOfLog = "kind = 'append' AND log IN (SELECT idx FROM entries WHERE name = ?1)";
  const rows = sql.exec<{ idx: number }>(
    `SELECT idx FROM entries WHERE ?1 IS NULL OR ${isOfLog}`,
    log ?? null,
  );
  const { idx } = random.pick(rows.toArray());
  const row = sql.exec<Row>("SELECT * FROM entries WHERE idx = ?", idx).one();
  const columns = unindexed.filter((name) => hasBits(row[name]));
  const wanted = random.pick(["data", "data", "term", null, null]);
  const column = columns.find((name) => name === wanted) ?? random.pick(columns);
  const update = `UPDATE entries SET ${column} = ? WHERE idx = ? RETURNING hex(${column}) AS hex, checksum`;
  const changed = sql.exec<Pick<Wrong, "hex" | "checksum">>(update, flipped(row[column], random), idx).one();
  kv.put<Wrong>(KEY, { idx, column, ...changed });
  return `the column ${column} of row ${idx} (${row.kind})`;
}

/**
 * Whether the wrong value is still there. The node may have removed the row as obsolete without reading it.
 */
export function hasDamagedRow({ sql, kv }: DurableObjectStorage): boolean {
  const wrong = kv.get<Wrong>(KEY);
  if (wrong === undefined) return false;
  const query = `SELECT 1 FROM entries WHERE idx = ? AND hex(${wrong.column}) = ? AND checksum = ?`;
  return sql.exec(query, wrong.idx, wrong.hex, wrong.checksum).toArray().length > 0;
}

const hasBits = (value: unknown): boolean =>
  value instanceof ArrayBuffer ? value.byteLength > 0 : value !== null;

function flipped(value: SqlStorageValue | undefined, random: Random): SqlStorageValue {
  const bit = 1 << random.below(8);
  if (!(value instanceof ArrayBuffer)) return Number(BigInt(value ?? 0) ^ BigInt(bit));
  const bytes = new Uint8Array(value);
  const at = random.below(bytes.length);
  bytes[at] = (bytes[at] ?? 0) ^ bit;
  return value;
}
