import { pack } from "../../../../src/base/packed.ts";
import { decodeRecords, encodeRecords } from "../../../../src/log/records.ts";
import type { Batch } from "../../../../src/log/types.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** A batch with one JSON record for each text. */
export function batchOfTexts(texts: readonly string[]): Batch {
  const records = texts.map(
    (text) => ({ format: "json", headers: [], value: encoder.encode(text) }) as const,
  );
  return { count: texts.length, records: encodeRecords(records) };
}

export const batchOf = (values: readonly unknown[]): Batch =>
  batchOfTexts(values.map((value) => JSON.stringify(value)));

export const textsIn = (batches: readonly Batch[]): string[] =>
  batches.flatMap(({ records }) => decodeRecords(records).map(({ value }) => decoder.decode(value)));

export const valuesIn = (batches: readonly Batch[]): unknown[] =>
  textsIn(batches).map((text) => JSON.parse(text));

/** Encodes an object as a key stores it, but whatever its fields are. */
export const encodeValue = (value: object): Uint8Array => pack([value]);
