import type { AppendEntries, Message } from "../../../src/raft/messages.ts";
import type { Entry } from "../../../src/raft/types.ts";
import type { Random } from "./random.ts";

export const hasEntries = (message: Message): message is AppendEntries =>
  message.type === "AppendEntries" && message.entries.length > 0;

/** The message, with one bit of one entry flipped. */
export function damage(message: AppendEntries, random: Random): AppendEntries {
  const victim = random.pick(message.entries);
  const entries = message.entries.map((entry) => (entry === victim ? damageEntry(entry, random) : entry));
  return { ...message, entries };
}

function damageEntry(entry: Entry, random: Random): Entry {
  if (entry.data.length === 0) return { ...entry, checksum: entry.checksum ^ (1 << random.below(8)) };
  return { ...entry, data: withWrongBit(entry.data, random) };
}

/** A copy of bytes, of which there are some, with one bit flipped. */
export function withWrongBit(bytes: Uint8Array, random: Random): Uint8Array {
  const bit = 1 << random.below(8);
  const at = random.below(bytes.length);
  return bytes.map((byte, i) => (i === at ? byte ^ bit : byte));
}
