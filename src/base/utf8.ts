/**
 * Whether a range of bytes is well-formed UTF-8 (RFC 3629 §4).
 *
 * Use this for many short ranges. A `TextDecoder` reports each bad one with an exception, which costs far
 * more than its sender pays for two bytes.
 */
export function isUtf8Range(view: DataView, start: number, end: number): boolean {
  for (let at = start; at < end; ) {
    while (at + 4 < end && (view.getInt32(at, true) & 0x8080_8080) === 0) at += 4;
    const size = view.getUint8(at) < 0x80 ? 1 : sequenceSize(view, at, end);
    if (size === 0) return false;
    at += size;
  }
  return true;
}

/** The length of the character of several bytes at `at`, or 0 if it is malformed. */
function sequenceSize(view: DataView, at: number, end: number): number {
  const first = view.getUint8(at);
  // The first byte begins with as many ones as the character has bytes.
  const size = Math.clz32(~(first << 24));
  if (size < 2 || size > 4 || at + size > end) return 0;
  let point = first & (0x7f >> size);
  for (let i = 1; i < size; i += 1) {
    const byte = view.getUint8(at + i);
    if ((byte & 0xc0) !== 0x80) return 0;
    point = (point << 6) | (byte & 0x3f);
  }
  const isSurrogate = point >= 0xd800 && point <= 0xdfff;
  return size === shortestSize(point) && point <= 0x10_ffff && !isSurrogate ? size : 0;
}

const shortestSize = (point: number): number =>
  1 + Number(point >= 0x80) + Number(point >= 0x800) + Number(point >= 0x1_0000);
