/** A position in a stream: a record, and a byte within it. */
export interface StreamPosition {
  readonly seq: number;
  readonly byte: number;
}

/** Both halves of an offset are padded to this many digits, so that offsets sort correctly as text. */
const DIGITS = 16;
const pattern = /^([0-9]{16})_([0-9]{16})$/;

/**
 * Formats a position as a Durable Streams offset (§8). `byte` is 0, unless server-sent events of text
 * stop within a record so as not to split a character.
 */
export function formatOffset(seq: number, byte = 0): string {
  return [seq, byte].map((number) => String(number).padStart(DIGITS, "0")).join("_");
}

/** The position that `formatOffset` formatted; null for any other text. */
export function parseOffset(token: string): StreamPosition | null {
  const [, seq = "", byte = ""] = pattern.exec(token) ?? [];
  const position = { seq: Number(seq || Number.NaN), byte: Number(byte || Number.NaN) };
  return Number.isSafeInteger(position.seq) && Number.isSafeInteger(position.byte) ? position : null;
}
