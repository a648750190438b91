// Validates the values that several kinds of restore steps share. The body of a restore is untrusted input,
// although its records are already in the stored format.

import { CodecError, unpack } from "../../../base/packed.ts";
import { BIN_NAMES, decodeNames } from "../../../log/forgotten.ts";
import { EXPIRES_AT_MAX, RESTORE_STEPS_MAX, RESTORED_SEQ_MAX } from "../../../log/limits.ts";
import { BatchReader } from "../../../log/records.ts";
import { toSeq } from "../../../log/types.ts";
import { decodeText, isUtf8, parseJson } from "../../../protocol/http/parse-json.ts";
import { ProblemError } from "../../../protocol/http/problem.ts";
import * as z from "../../../protocol/http/zod.ts";

export const naturalSchema = z.int().min(0);
export const seqSchema = naturalSchema.max(RESTORED_SEQ_MAX).transform(toSeq);
export const timeSchema = naturalSchema.max(EXPIRES_AT_MAX);

/** Whether bytes are a stored batch of `count` records. */
export function isBatch(records: Uint8Array, count: number): boolean {
  try {
    const reader = new BatchReader(records);
    if (reader.left !== count) return false;
    while (reader.next()) if (!isSound(reader)) return false;
    return true;
  } catch (error) {
    if (error instanceof CodecError || error instanceof RangeError) return false;
    throw error;
  }
}

/** Whether bytes are a page of forgotten names. Throws the problem `invalid-body` unless they are packed. */
export function isNamePage(value: Uint8Array): boolean {
  unpackBody(value);
  try {
    const names = decodeNames(value);
    return names.length <= BIN_NAMES && names.every(({ end }) => end <= RESTORED_SEQ_MAX);
  } catch (error) {
    if (error instanceof CodecError) return false;
    throw error;
  }
}

/** Whether readers can decode a record: its value must match its format, and header names must differ. */
function isSound(reader: BatchReader): boolean {
  const headers = reader.headers();
  if (new Set(headers.map(([name]) => name)).size < headers.length) return false;
  if (reader.format === "binary") return true;
  const value = reader.value();
  return isUtf8(value) && (reader.format === "text" || isJson(value));
}

function isJson(value: Uint8Array): boolean {
  try {
    parseJson(decodeText(value));
    return true;
  } catch (error) {
    if (error instanceof ProblemError) return false;
    throw error;
  }
}

/**
 * The maximum total number of elements in arrays and maps, which take far more memory once decoded. A step
 * has fewer than 100.
 */
const MEMBERS_MAX = 100 * RESTORE_STEPS_MAX;

/** Decodes MessagePack. Throws the problem `invalid-body`. */
export function unpackBody(body: Uint8Array): readonly unknown[] {
  if (countPackedMembers(body) > MEMBERS_MAX)
    throw new ProblemError("invalid-body", "The body has too many values.");
  try {
    return unpack(body);
  } catch (cause) {
    if (!(cause instanceof CodecError)) throw cause;
    throw new ProblemError("invalid-body", `The body can't be read: ${cause.message}.`, { cause });
  }
}

/** Turns a table of number → first bytes (of MessagePack values) into a map of first byte → number. */
const byFirstByte = (firsts: Readonly<Record<number, readonly number[]>>): ReadonlyMap<number, number> =>
  new Map(Object.entries(firsts).flatMap(([entry, all]) => all.map((first) => [first, Number(entry)])));

/** How many bytes hold the length of a value. Short values have their length in their first byte. */
const lengthBytes = byFirstByte({
  1: [0xc4, 0xc7, 0xd9],
  2: [0xc5, 0xc8, 0xda, 0xdc, 0xde],
  4: [0xc6, 0xc9, 0xdb, 0xdd, 0xdf],
});

/** The bytes of a number or an extension that its length does not count. */
const fixedBytes = byFirstByte({
  1: [0xc7, 0xc8, 0xc9, 0xcc, 0xd0],
  2: [0xcd, 0xd1, 0xd4],
  3: [0xd5],
  4: [0xca, 0xce, 0xd2],
  5: [0xd6],
  8: [0xcb, 0xcf, 0xd3],
  9: [0xd7],
  17: [0xd8],
});

/** How many members all arrays and maps in MessagePack claim to have. Counting them needs no memory. */
export function countPackedMembers(bytes: Uint8Array): number {
  let members = 0;
  for (let at = 0; at < bytes.length; ) {
    const first = bytes[at++] ?? 0;
    const isShortContainer = first >= 0x80 && first <= 0x9f;
    const isShortText = first >= 0xa0 && first <= 0xbf;
    let length = isShortContainer ? first & 0x0f : isShortText ? first & 0x1f : 0;
    for (let left = lengthBytes.get(first) ?? 0; left > 0; left -= 1)
      length = length * 256 + (bytes[at++] ?? 0);
    if (isShortContainer || (first >= 0xdc && first <= 0xdf)) members += length;
    else at += length + (fixedBytes.get(first) ?? 0);
  }
  return members;
}
