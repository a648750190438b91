/**
 * Each value that the store gives to SQLite carries a checksum, which each read verifies.
 *
 * ```text
 * │ CRC-32C of the body (4 bytes, big-endian) │ body: a MessagePack list │
 * ```
 */

import { dataViewOf } from "../base/bytes.ts";
import { type Codec, packShared, unpack } from "../base/packed.ts";
import { crc32c } from "../raft/crc32c.ts";
import { queryFirstValue, type Sql, type SqlValue } from "./database.ts";
import { StorageError, type SuspectRow } from "./errors.ts";

const CHECKSUM_BYTES = 4;

/** The buffer of `encodeWithChecksum`. A new one for each page would keep the garbage collector busy. */
let shared = new Uint8Array(0);

/** Encodes a value, after its CRC-32C. The next call overwrites the result, so pass it straight to SQLite. */
export function encodeWithChecksum<T>(codec: Codec<T, unknown[]>, value: T): Uint8Array {
  const body = packShared(codec.write(value));
  const length = CHECKSUM_BYTES + body.length;
  if (shared.length < length) shared = new Uint8Array(length);

  shared.set(body, CHECKSUM_BYTES);
  dataViewOf(shared).setUint32(0, crc32c(body));
  return shared.subarray(0, length);
}

/**
 * The inverse of `encodeWithChecksum`. Throws `StorageError` if the column is missing or damaged.
 *
 * A `CodecError` is no damage. The checksum has just shown that the bytes are those that were written, so the
 * mistake is a build's, and every node would report it.
 */
export function readChecked<T>(
  codec: Codec<T, unknown[]>,
  column: SqlValue | undefined,
  what: string,
  row?: SuspectRow,
): T {
  return codec.read(unpack(checkedBody(column, what, row)));
}

/** Verifies a column, and returns its body. `what` names it in the `StorageError` that this may throw. */
export function checkedBody(column: SqlValue | undefined, what: string, row?: SuspectRow): Uint8Array {
  if (typeof column !== "object" || column === null) throw damageError(`${what} is missing`);

  const bytes = new Uint8Array(column);
  const body = bytes.subarray(CHECKSUM_BYTES);
  if (body.length === 0 || dataViewOf(bytes).getUint32(0) !== crc32c(body))
    throw damageError(`${what} is damaged`, row);
  return body;
}

/** Like `readChecked`, for a table that has one row. */
export function readSingleRow<T>(
  sql: Sql,
  table: SuspectRow["table"],
  codec: Codec<T, unknown[]>,
  what: string,
): T {
  return readChecked(codec, queryFirstValue(sql, `SELECT data FROM ${table}`), what, { table, rowid: 1 });
}

/** The error for a damaged row. `message` must not quote a key, because no erasure would reach it there. */
export const damageError = (message: string, row?: SuspectRow): StorageError =>
  new StorageError("damaged", message, row);
