/** Fingerprints tell a retry from other records under the same batch number (decision 39). */
import { blake3 } from "@noble/hashes/blake3.js";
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
 * The start of the BLAKE3 hash, in Base64. Fingerprints are stored, so this must never change.
 *
 * The hash must resist collisions. Suppose that a customer finds a payment of 1 and one of 9,999 with the
 * same fingerprint, and sends both with one id. The second would get the result of the first: "paid".
 */
export const fingerprintOf = (bytes: Uint8Array): string =>
  btoa(String.fromCharCode(...blake3(bytes, { dkLen: HASH_BYTES })));
