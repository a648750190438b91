/** Fingerprints tell a retry from other records under the same batch number (decision 39). */
import { viewOf } from "./bytes.ts";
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

/**
 * A. Appleby's MurmurHash3 (x86, 32 bits, seed 0). Fingerprints are stored, so this must never change.
 *
 * CRC-32C would not do. Suppose that an application ends each record with that record's own CRC-32C. Then all
 * its batches of one length would have the same fingerprint.
 */
export function fingerprintOf(bytes: Uint8Array): number {
  const { length } = bytes;
  const view = viewOf(bytes);
  const wordsEnd = length - (length % 4);
  let hash = 0;
  for (let at = 0; at < wordsEnd; at += 4) {
    hash = rotateLeft(hash ^ scramble(view.getInt32(at, true)), 13);
    hash = (Math.imul(hash, 5) + 0xe6546b64) | 0;
  }
  let rest = 0;
  for (let at = length - 1; at >= wordsEnd; at -= 1) rest = (rest << 8) | view.getUint8(at);
  return avalanche(hash ^ scramble(rest) ^ length);
}

const rotateLeft = (word: number, bits: number): number => (word << bits) | (word >>> (32 - bits));

const scramble = (word: number): number => Math.imul(rotateLeft(Math.imul(word, 0xcc9e2d51), 15), 0x1b873593);

function avalanche(hash: number): number {
  const once = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2ae35);
  return (twice ^ (twice >>> 16)) >>> 0;
}
