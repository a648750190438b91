import crc32c from "crc-32/crc32c.js";
import { toIndex } from "../raft/types.ts";
import { type LogId, toSeq, type Volume } from "./types.ts";

/** What the name of a volume's object tells. */
export interface VolumeName extends Pick<Volume, "term" | "from" | "until"> {
  readonly log: LogId;
}

/** Enough for every safe integer, so that names sort by log and by record. */
const digits = 16;

const padded = (value: number): string => String(value).padStart(digits, "0");

/** What the names of the volumes in a slot begin with. Names sort by slot, so a range of slots is a range of names. */
export const folderOfSlot = (slot: number): string => `${slot.toString(16).padStart(4, "0")}/`;

/** What the names of a log's volumes begin with. */
export const folderOf = (slot: number, log: LogId): string => `${folderOfSlot(slot)}${padded(log)}/`;

/** The name of a volume's object. Another volume, another term and other contents have another name. */
export function nameOf(log: LogId, { slot, term, from, until, parts }: Volume): string {
  const numbers = new Float64Array(parts.flatMap(({ length, checksum }) => [length, checksum]));
  const contents = crc32c.buf(new Uint8Array(numbers.buffer)) >>> 0;
  return `${folderOf(slot, log)}${padded(from)}-${padded(until)}-${term}-${contents.toString(16)}`;
}

/** What `nameOf` put into a name after its slot; null for any other. */
export function parseName(name: string): VolumeName | null {
  const found = /^[0-9a-f]{4}\/(\d{16})\/(\d{16})-(\d{16})-(\d+)-[0-9a-f]+$/.exec(name);
  if (found === null) return null;
  const [log = 0, from = 0, until = 0, term = 0] = found.slice(1, 5).map(Number);
  return { log: toIndex(log), from: toSeq(from), until: toSeq(until), term };
}
