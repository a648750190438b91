import { FIRST_FORMAT } from "../raft/format.ts";
import type { LogEntry } from "./types.ts";

/** The format that introduced each kind of entry. A new kind needs a new format. */
const formats: Readonly<Record<LogEntry["kind"], number>> = {
  create: FIRST_FORMAT,
  append: FIRST_FORMAT,
  delete: FIRST_FORMAT,
  alter: FIRST_FORMAT,
  metadata: FIRST_FORMAT,
  archive: FIRST_FORMAT,
};

/**
 * The oldest format that can hold an entry. The shard must allow that format before the entry is proposed.
 *
 * A new field also needs a new format if it would be wrong for an older version to ignore it. The same goes
 * for a new setting, which an older version would preserve but not enforce.
 */
export const requiredFormat = (entry: LogEntry): number => formats[entry.kind];

/**
 * The format that every transaction needs. The format can't be raised between its entries, and those are not
 * known in advance. So this must cover all that the layer and the cleaner write, new fields included.
 */
export const TRANSACTION_FORMAT = Math.max(formats.create, formats.append, formats.metadata);
