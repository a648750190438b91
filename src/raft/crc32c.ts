/**
 * CRC-32C, the checksum of entries, archive blocks and backups. Short inputs use a lookup table. Long inputs
 * are first folded into a short one with the same CRC, which is faster.
 */
import table from "crc-32/crc32c.js";

/**
 * The distances for folding, in words. CRC-32C's polynomial divides x^209 + x^144 + x^54 + x^39 + x^14 + 1,
 * even when x stands for a shift by a whole word. So the CRC stays the same if we zero a word and XOR it into
 * the words at these distances after it. Repeating that leaves only the last 209 words. The idea is from S.
 * Russell, "Chorba", 2024.
 */
const distances = [65, 155, 170, 195, 209] as const;
const REACH = 209;
const WORD_BYTES = 8;

/** Below this size, the table alone is faster. */
const FOLDED_BYTES_MIN = 8_192;

/** How many words are folded at a time. They fit into the processor's L1 cache. */
const STEP_WORDS = 2_048;

/** All checksums share this buffer: `REACH` words that are folded already, and then the next ones. */
const words = new BigInt64Array(REACH + STEP_WORDS);
const next = new Uint8Array(words.buffer, REACH * WORD_BYTES);
const first = new DataView(words.buffer, REACH * WORD_BYTES);

/**
 * Computes CRC-32C (RFC 3720 appendix B.4) as an unsigned number. To continue a checksum, pass the CRC of the
 * preceding bytes as `before`.
 */
export function crc32c(bytes: Uint8Array, before = 0): number {
  if (bytes.length < FOLDED_BYTES_MIN) return table.buf(bytes, before) >>> 0;
  const end = (Math.floor(bytes.length / WORD_BYTES) - REACH) * WORD_BYTES;
  words.fill(0n, 0, REACH);
  for (let at = 0; at < end; at += next.length) {
    const step = bytes.subarray(at, Math.min(at + next.length, end));
    next.set(step);
    // A CRC's start value has the same effect as adding it to the first four bytes.
    if (at === 0) first.setInt32(0, first.getInt32(0, true) ^ ~before, true);
    fold(words, step.length / WORD_BYTES);
  }
  next.set(bytes.subarray(end));
  foldIntoRest(words);
  // The table inverts its start value, so this starts at zero.
  return table.buf(next.subarray(0, bytes.length - end), ~0) >>> 0;
}

/**
 * Folds the next `count` words, and moves the last ones to the front. With literal distances and no checks
 * for undefined, V8 uses plain 64-bit integers here. All positions are inside the buffer.
 */
function fold(w: BigInt64Array, count: number): void {
  for (let at = REACH; at < REACH + count; at += 1) {
    const near = (w[at] as bigint) ^ (w[at - 65] as bigint) ^ (w[at - 155] as bigint);
    w[at] = near ^ (w[at - 170] as bigint) ^ (w[at - 195] as bigint) ^ (w[at - 209] as bigint);
  }
  w.copyWithin(0, count, count + REACH);
}

/** XORs the folded words into the last `REACH` words of the data, which are not folded themselves. */
function foldIntoRest(w: BigInt64Array): void {
  for (const distance of distances)
    for (let at = REACH; at < REACH + distance; at += 1)
      w[at] = (w[at] as bigint) ^ (w[at - distance] as bigint);
}
