import type { LogRecord } from "../../client/codec.ts";
import { size, visibleLines } from "../../wording/text.ts";

/** More bytes of a value are not shown. */
const hexMax = 4_096;

/** A record with its value in one line. */
export interface ShownRecord extends LogRecord {
  /** As it was appended; bytes in hexadecimal. */
  readonly text: string;
}

export function shownOf(record: LogRecord): ShownRecord {
  const { json, data, bytes } = record;
  return {
    ...record,
    text: visibleLines(data ?? (bytes === undefined ? JSON.stringify(json) : hexOf(bytes))),
  };
}

/** The value for people: JSON in lines. */
export function prettyText({ json, text }: ShownRecord): string {
  return json === undefined ? text : visibleLines(JSON.stringify(json, null, 2));
}

/** The value as a file, and its name. */
export function fileOf({ seq, json, data, bytes }: LogRecord): {
  readonly name: string;
  readonly blob: Blob;
} {
  if (bytes !== undefined) return { name: `record-${seq}.bin`, blob: new Blob([bytes]) };
  if (data !== undefined) return { name: `record-${seq}.txt`, blob: new Blob([data]) };
  return { name: `record-${seq}.json`, blob: new Blob([JSON.stringify(json)]) };
}

/** Whether its value, a header or its number contains the text, which is in lower case. */
export function contains({ seq, headers, text }: ShownRecord, part: string): boolean {
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}`);
  return [String(seq), text, ...lines].some((line) => line.toLowerCase().includes(part));
}

function hexOf(bytes: Uint8Array): string {
  const shown = Array.from(bytes.subarray(0, hexMax), (byte) => byte.toString(16).padStart(2, "0")).join(" ");
  return bytes.length > hexMax ? `${shown} … ${size(bytes.length)} in all` : shown;
}
