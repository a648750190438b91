import table from "crc-32/crc32c.js";

/**
 * Folding shortens long data and keeps its CRC. CRC-32C's polynomial divides x^209 + x^144 + x^54 + x^39 +
 * x^14 + 1, also if x stands for a shift by a whole word. So the CRC stays the same if a word is replaced by
 * zero, and is added (by XOR) to the words at these distances after it. In the end only the last 209 words
 * are left. The idea is from S. Russell, "Chorba", 2024.
 */
const distances = [65, 155, 170, 195, 209] as const;
const REACH = 209;
const WORD_BYTES = 8;

/** Shorter data is faster by the table alone, bytes. */
const FOLDED_BYTES_MIN = 8_192;

/** So many words are folded at a time. They fit into the processor's first cache. */
const STEP_WORDS = 2_048;

/** All checksums share this buffer: `REACH` words that are folded already, and then the next ones. */
const words = new BigInt64Array(REACH + STEP_WORDS);
const next = new Uint8Array(words.buffer, REACH * WORD_BYTES);
const first = new DataView(words.buffer, REACH * WORD_BYTES);

/**
 * CRC-32C (RFC 3720 appendix B.4), without a sign. `before` is the CRC of the bytes that come before these.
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
 * Folds the next `count` words, and moves the last ones to the front. The distances are written out, and
 * nothing is tested: then V8 uses plain 64-bit integers. All positions are inside the buffer.
 */
function fold(w: BigInt64Array, count: number): void {
  for (let at = REACH; at < REACH + count; at += 1) {
    const near = (w[at] as bigint) ^ (w[at - 65] as bigint) ^ (w[at - 155] as bigint);
    w[at] = near ^ (w[at - 170] as bigint) ^ (w[at - 195] as bigint) ^ (w[at - 209] as bigint);
  }
  w.copyWithin(0, count, count + REACH);
}

/** Adds the folded words to the last words of the data, which stay. */
function foldIntoRest(w: BigInt64Array): void {
  for (const distance of distances)
    for (let at = REACH; at < REACH + distance; at += 1)
      w[at] = (w[at] as bigint) ^ (w[at - distance] as bigint);
}
