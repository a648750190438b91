import { decodeLogEntry } from "../log/entry-codec.ts";
import { CodecError } from "../log/packed.ts";
import type { LogEntry, LogId } from "../log/types.ts";
import type { Entry, Index } from "../raft/types.ts";
import { BackupError } from "./backup-error.ts";
import type { Part } from "./parts.ts";

/** A row that belongs to a log. */
export interface LogRow {
  readonly index: Index;
  readonly log: LogId;
  readonly entry: LogEntry;
}

/** The rows of a part that belong to logs. Throws `BackupError`. */
export function logRowsOf(part: Part): readonly LogRow[] {
  if (part.kind !== "rows" && part.kind !== "archived") return [];
  return part.entries.filter(({ kind }) => kind === "command").map(toLogRow);
}

function toLogRow({ index, data }: Entry): LogRow {
  try {
    const entry = decodeLogEntry(data);
    return { index, log: entry.kind === "create" ? index : entry.log, entry };
  } catch (cause) {
    if (!(cause instanceof CodecError)) throw cause;
    throw new BackupError("newer", "It has entries of a newer version of Timberline: use that one.", {
      cause,
    });
  }
}
