import * as z from "../http/zod.ts";
import type { ProducerTuple } from "../log/types.ts";

/** `Stream-Closed: true`; any other value counts as absent (§4.1). */
export const closingHeader = z
  .string()
  .optional()
  .transform((value) => value?.toLowerCase() === "true")
  .describe("`true`: this request closes the stream. That can't be undone.");

/** The end of a stream or of a page, and whether the stream is closed there. */
export function endHeaders(next: number, closed: boolean): Record<string, string> {
  return { "Stream-Next-Offset": formatOffset(next), ...(closed ? { "Stream-Closed": "true" } : {}) };
}

/** The state of a producer (§5.2.1): `seq` is the number of its newest batch. */
export function progressHeaders(producer: ProducerTuple | null, seq: number | null): Record<string, string> {
  if (producer === null) return {};
  return { "Producer-Epoch": String(producer.epoch), "Producer-Seq": String(seq ?? producer.seq) };
}

/** A place in a stream: a record, and a byte within it. */
export interface Place {
  readonly seq: number;
  readonly byte: number;
}

/** Digits of each half of a token: enough for any number, so that tokens sort as text. */
const digits = 16;
const pattern = /^([0-9]{16})_([0-9]{16})$/;

/**
 * The token of a place (§8). `byte` is 0, unless server-sent events of text stop within a record so as not to split a character.
 */
export function formatOffset(seq: number, byte = 0): string {
  return [seq, byte].map((number) => String(number).padStart(digits, "0")).join("_");
}

/** The place that `formatOffset` formatted; null for any other text. */
export function parseOffset(token: string): Place | null {
  const [, seq = "", byte = ""] = pattern.exec(token) ?? [];
  const place = { seq: Number(seq || Number.NaN), byte: Number(byte || Number.NaN) };
  return Number.isSafeInteger(place.seq) && Number.isSafeInteger(place.byte) ? place : null;
}
