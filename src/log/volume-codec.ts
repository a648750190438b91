import crc32c from "crc-32/crc32c.js";
import { type Entry, toIndex } from "../raft/types.ts";
import { CodecError } from "./codec-error.ts";
import { pack, toBytes, toList, toNatural, toPosition, unpack } from "./packed.ts";
import { toSeq, type Volume, type VolumePart } from "./types.ts";

/** The fields of a volume. */
export function fromVolume({ term, from, until, bytes, timestamp, parts, slot }: Volume): readonly unknown[] {
  return [term, from, until, bytes, timestamp, parts.map(fromPart), slot];
}

const fromPart = ({ until, timestamp, length, checksum }: VolumePart): readonly unknown[] => [
  until,
  timestamp,
  length,
  checksum,
];

/** Decodes what `fromVolume` gave. Throws `CodecError`. */
export function toVolume(value: unknown): Volume {
  const [term, from, until, bytes, timestamp, parts, slot] = toList(value);
  return {
    term: toNatural(term),
    from: toPosition(from),
    until: toPosition(until),
    bytes: toNatural(bytes),
    timestamp: toNatural(timestamp),
    parts: toList(parts).map(toPart),
    slot: toNatural(slot),
  };
}

function toPart(value: unknown): VolumePart {
  const [until, timestamp, length, checksum] = toList(value).map(toNatural);
  if (until === undefined || timestamp === undefined || length === undefined || checksum === undefined)
    throw new CodecError("a part of a volume is incomplete");
  return { until: toSeq(until), timestamp, length, checksum };
}

/** Entries with batches, as they are in a part of a volume. */
export function encodePart(entries: readonly Entry[]): Uint8Array {
  return pack(entries.map(({ index, term, checksum, data }) => [index, term, checksum, data]));
}

/** The entries of a part that is intact. Their data are views on `bytes`. Throws `CodecError`. */
export const decodePart = (bytes: Uint8Array): readonly Entry[] => unpack(bytes).map(toEntry);

/** Whether these are the bytes that a volume's entry names. */
export function isIntactPart(bytes: Uint8Array, { length, checksum }: VolumePart): boolean {
  return bytes.length === length && checksumOf(bytes) === checksum;
}

/** CRC-32C of a part of a volume. */
export const checksumOf = (bytes: Uint8Array): number => crc32c.buf(bytes) >>> 0;

function toEntry(value: unknown): Entry {
  const [index, term, checksum, data] = toList(value);
  return {
    ...{ index: toIndex(toNatural(index)), term: toNatural(term), kind: "command" },
    ...{ checksum: toNatural(checksum), data: toBytes(data) },
  };
}
