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
 * The oldest format that can hold an entry. The shard must allow that format. A new field needs a new format
 * too, if an older version must not ignore it. That holds for a setting too: an older version keeps it, but
 * does not enforce it.
 */
export const formatOf = (entry: LogEntry): number => formats[entry.kind];
