import { CLEANUP_KEY } from "../../../src/log/forgotten.ts";
import { keyRanges, ownerOfKey } from "../../../src/log/state-machine/schema.ts";
import type { LogEntry, LogId } from "../../../src/log/types.ts";

/** The first key of each range that an entry of the cleanup frees in a log. */
export function cleanedBy(entry: LogEntry): readonly { log: LogId; key: string }[] {
  if (entry.kind !== "metadata" || entry.key !== CLEANUP_KEY) return [];
  return (entry.derived ?? []).flatMap((change) => {
    if (change.kind !== "delete-range") return [];
    const log = ownerOfKey(change.from);
    return log === null ? [] : { log, key: change.from };
  });
}

/** The logs whose tombstones an entry drops. */
export const forgottenBy = (entry: LogEntry): readonly LogId[] =>
  cleanedBy(entry).flatMap(({ log, key }) => (key === keyRanges.log(log).from ? log : []));
