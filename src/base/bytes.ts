/** Byte buffers for the hot path. This code runs for every record, so it avoids allocating objects. */
const utf8 = new TextEncoder();

/** Up to this many bytes, a loop copies faster than a call. */
const LOOP_BYTES_MAX = 12;

/** Up to this many bytes, a loop over words copies a range faster than `set`, which needs a subarray. */
const WORD_LOOP_BYTES_MAX = 256;

/** A view on the same memory. */
export const dataViewOf = (bytes: Uint8Array): DataView =>
  new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

const base64Digits = utf8.encode("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/");
const PADDING = 0x3d;

const samples: object[] = [];

/**
 * Keeps one instance of a hot class alive. If a full garbage collection finds no instance of a class, V8
 * forgets its hidden class and discards all code that was optimized for it. Large batches trigger such a
 * collection several times a second.
 */
export function pinHiddenClass(sample: object): void {
  samples.push(sample);
}

/** Writes bytes into a single buffer, which grows as needed. */
export class ByteWriter {
  #bytes: Uint8Array<ArrayBuffer>;
  #length = 0;
  /** Cached views on the last source array and on the buffer. Most copies come from the same array. */
  #copying: { readonly source: Uint8Array; readonly from: DataView; readonly to: DataView } | null = null;

  /** `expected` is an estimate of the final size in bytes. */
  constructor(expected: number) {
    this.#bytes = new Uint8Array(expected);
  }

  /** Leaves room for what is written later. */
  skip(size: number): void {
    this.#take(size);
  }

  /** Writes the lowest `size` bytes of a number, in big-endian order. */
  number(value: number, size: 1 | 2 | 4): void {
    const at = this.#take(size);
    for (let i = 1; i <= size; i += 1) this.#bytes[at + size - i] = value >>> (8 * (i - 1));
  }

  /** Writes `source`, or its bytes from `start` to `end`. */
  bytes(source: Uint8Array, start = 0, end = source.length): void {
    const size = end - start;
    const at = this.#take(size);
    if (size <= LOOP_BYTES_MAX)
      for (let i = 0; i < size; i += 1) this.#bytes[at + i] = source[start + i] ?? 0;
    else if (size === source.length) this.#bytes.set(source, at);
    else if (size > WORD_LOOP_BYTES_MAX) this.#bytes.set(source.subarray(start, end), at);
    else this.#copyWords(source, start, size, at);
  }

  /** Copies four bytes at a time. The last word may overlap the one before. */
  #copyWords(source: Uint8Array, start: number, size: number, at: number): void {
    if (this.#copying?.source !== source)
      this.#copying = { source, from: dataViewOf(source), to: dataViewOf(this.#bytes) };
    const { from, to } = this.#copying;
    const last = size - 4;
    for (let i = 0; i < last; i += 4) to.setInt32(at + i, from.getInt32(start + i, true), true);
    to.setInt32(at + last, from.getInt32(start + last, true), true);
  }

  /** Writes a string as UTF-8. */
  text(text: string): void {
    this.bytes(utf8.encode(text));
  }

  /**
   * Writes bytes in base64 (RFC 4648 §4). A string, built character by character, would take 30 times the
   * memory.
   */
  base64(source: Uint8Array): void {
    const rest = source.length % 3;
    let at = this.#take(Math.ceil(source.length / 3) * 4);
    for (let from = 0; from < source.length; from += 3) {
      const bits = ((source[from] ?? 0) << 16) | ((source[from + 1] ?? 0) << 8) | (source[from + 2] ?? 0);
      for (let shift = 18; shift >= 0; shift -= 6) {
        this.#bytes[at] = base64Digits[(bits >> shift) & 63] ?? 0;
        at += 1;
      }
    }
    if (rest > 0) this.#bytes.fill(PADDING, at - 3 + rest, at);
  }

  /** Writes a non-negative integer in decimal digits. */
  decimal(value: number): void {
    let digits = 1;
    for (let bound = 10; value >= bound; bound *= 10) digits += 1;
    const at = this.#take(digits);
    let rest = value;
    for (let i = at + digits - 1; i >= at; i -= 1) {
      const tenth = Math.floor(rest / 10);
      this.#bytes[i] = 48 + rest - tenth * 10;
      rest = tenth;
    }
  }

  /** Returns the written bytes. Nothing may be written afterwards. */
  finish(): Uint8Array<ArrayBuffer> {
    return this.#bytes.subarray(0, this.#length);
  }

  /** Reserves the next `size` bytes, and returns where they begin. */
  #take(size: number): number {
    const at = this.#length;
    this.#length += size;
    if (this.#length > this.#bytes.length) this.#grow();
    return at;
  }

  #grow(): void {
    const bytes = new Uint8Array(2 * this.#length);
    bytes.set(this.#bytes);
    this.#bytes = bytes;
    this.#copying = null;
  }
}

pinHiddenClass(new ByteWriter(0));

/** The bytes of all parts, one after the other. */
export function concat(parts: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  const whole = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}

/** Orders strings by their UTF-8 bytes, as SQLite does. JavaScript's own order is by UTF-16 code units. */
export function compareUtf8(a: string, b: string): number {
  const left = utf8.encode(a);
  const right = utf8.encode(b);
  const at = left.findIndex((byte, i) => byte !== right[i]);
  if (at === -1) return left.length - right.length;
  return (left[at] ?? 0) - (right[at] ?? -1);
}
