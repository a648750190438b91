/** Fingerprints tell a retry from other records under the same batch number (decision 39). */
import { sha256 } from "@noble/hashes/sha2.js";
import type { ProducerTuple } from "./types.ts";

/**
 * Adds the fingerprint of an encoded batch to its number, so that the leader compares it. A close has no
 * `records`.
 */
export function withFingerprint(
  producer: ProducerTuple | null,
  records: Uint8Array = new Uint8Array(0),
): ProducerTuple | null {
  return producer && { ...producer, fingerprint: fingerprintOf(records) };
}

/** A collision takes 2^84 tries. A multiple of three bytes needs no padding in Base64. */
const HASH_BYTES = 21;

/** Matches what `fingerprintOf` returns. */
export const FINGERPRINT_PATTERN = /^[A-Za-z0-9+/]{28}$/;

/**
 * The start of the SHA-256 hash, in Base64. Fingerprints are stored, so this must never change.
 *
 * The hash must resist collisions. Suppose that a customer finds a payment of 1 and one of 9,999 with the
 * same fingerprint, and sends both with one id. The second would get the result of the first: "paid".
 */
export const fingerprintOf = (bytes: Uint8Array): string => fingerprintOfHash(hashOf(bytes));

export const fingerprintOfHash = (hash: Uint8Array): string =>
  btoa(String.fromCharCode(...hash.subarray(0, HASH_BYTES)));

/** Below this size, a call into the runtime takes longer than hashing in JavaScript. */
const NATIVE_BYTES_MIN = 1_024;

/** A Worker with an old compatibility date has no `node:crypto`. It gets the same hash, more slowly. */
function hashOf(bytes: Uint8Array): Uint8Array {
  if (bytes.length < NATIVE_BYTES_MIN) return sha256(bytes);
  const crypto = Reflect.get(globalThis, "process")?.getBuiltinModule?.("node:crypto");
  return crypto?.createHash ? crypto.createHash("sha256").update(bytes).digest() : sha256(bytes);
}
