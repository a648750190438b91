/** Each value that the store gives to SQLite carries a checksum, which each read verifies. */

import { concat, viewOf } from "../../core/log/bytes.ts";
import { type Codec, packShared, unpack } from "../../core/log/packed.ts";
import { crc32c } from "../../core/raft/crc32c.ts";
import type { SqlValue } from "./database.ts";
import { StorageError } from "./errors.ts";

const CHECKSUM_BYTES = 4;

/** Encodes a value, after its CRC-32C. */
export function withChecksum<T>(codec: Codec<T, unknown[]>, value: T): Uint8Array {
  const body = packShared(codec.write(value));
  const bytes = concat([new Uint8Array(CHECKSUM_BYTES), body]);
  viewOf(bytes).setUint32(0, crc32c(body));
  return bytes;
}

/** The inverse of `withChecksum`. Throws `StorageError` if the column is missing or damaged. */
export function readChecked<T>(codec: Codec<T, unknown[]>, column: SqlValue | undefined, what: string): T {
  if (typeof column !== "object" || column === null) throw damage(`${what} is missing`);
  const bytes = new Uint8Array(column);
  const body = bytes.subarray(CHECKSUM_BYTES);
  if (body.length === 0 || viewOf(bytes).getUint32(0) !== crc32c(body)) throw damage(`${what} is damaged`);
  return codec.read(unpack(body));
}

/** The message must not quote a key. It is stored and logged, where no erasure would reach it. */
export const damage = (message: string): StorageError => new StorageError("damaged", message);
