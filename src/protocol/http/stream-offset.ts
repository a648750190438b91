import { type EpochHistory, epochBefore } from "../../log/epochs.ts";
import type { SeqStart } from "../transport/requests.ts";

/** A position in a stream: a record, and a byte within it. */
export interface StreamPosition {
  readonly seq: number;
  readonly byte: number;
  /** The epoch of the last record that begins before this position. Without it, nothing is checked. */
  readonly epoch?: number;
}

/** The record and the byte are padded to this many digits, so that offsets sort correctly as text. */
const DIGITS = 16;
const pattern = /^([0-9]{16})_([0-9]{16})(?:_([0-9]{1,15}))?$/;

/**
 * Formats a position as a Durable Streams offset (§8). `byte` is 0, unless server-sent events of text
 * stop within a record so as not to split a character.
 */
export function formatOffset(seq: number, byte = 0, epoch?: number): string {
  const plain = [seq, byte].map((number) => String(number).padStart(DIGITS, "0")).join("_");
  return epoch === undefined ? plain : `${plain}_${epoch}`;
}

/** The offset of a position in a log with this history. */
export const formatOffsetInHistory = (history: EpochHistory, seq: number, byte = 0): string =>
  formatOffset(seq, byte, epochBefore(history, byte > 0 ? seq + 1 : seq));

/** Where the page for an offset begins. */
export function pageStartOf({ seq, byte, epoch }: StreamPosition): SeqStart {
  return { at: "seq", seq, ...(epoch !== undefined && { epoch }), ...(byte > 0 && { isWithin: true }) };
}

/** The position that `formatOffset` formatted; null for any other text. */
export function parseOffset(token: string): StreamPosition | null {
  const [, seq = "", byte = "", epoch] = pattern.exec(token) ?? [];
  const position = { seq: Number(seq || Number.NaN), byte: Number(byte || Number.NaN) };
  if (!Number.isSafeInteger(position.seq) || !Number.isSafeInteger(position.byte)) return null;
  return epoch === undefined ? position : { ...position, epoch: Number(epoch) };
}
