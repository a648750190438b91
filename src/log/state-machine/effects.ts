/** Which logs some entries have changed. The map only knows the present, so this comes from the Raft log. */

import type { Entry } from "../../raft/types.ts";
import { decodeLogEntry } from "../entry-codec.ts";
import { isBeingRestored } from "../state.ts";
import type { LogEntry, LogId, LogState } from "../types.ts";
import { logOfEntry, tailOfEntry } from "./apply.ts";
import { ownerOfKey, schema } from "./schema.ts";

export class EntryEffects {
  /** The incarnations whose readers may see a change. */
  readonly touched = new Set<LogId>();
  /** The incarnations that ended, or had records trimmed or archived. */
  readonly freed = new Set<LogId>();
  /** The names that were given to a new log or to an alias, or whose restore may have ended. */
  readonly claimed: string[] = [];
  /** The names whose usage keys were written. These include all logs whose readers may see a change. */
  readonly names = new Set<string>();
  readonly #bytes = new Map<LogId, number>();
  readonly #metadataLogs: LogId[] = [];
  readonly #derivedKeys: string[] = [];

  /** `aliases` is the id of `ALIASES_LOG` after these entries, if it exists. Throws `CodecError`. */
  constructor(entries: Iterable<Entry>, aliases: LogId | null) {
    for (const { kind, index, data } of entries) {
      if (kind !== "command") continue;
      const entry = decodeLogEntry(data);
      this.#note(entry, logOfEntry(entry, index), aliases);
    }
  }

  /** The incarnations with one of these entries that have had at least `bytesMin` bytes appended. */
  largeLogs(bytesMin: number): readonly LogId[] {
    return [...this.#bytes].flatMap(([log, bytes]) => (bytes >= bytesMin ? log : []));
  }

  /** The incarnations whose metadata may have changed. One entry can cover many: see `metadataBatch`. */
  withNewMetadata(): readonly LogId[] {
    return [...this.#metadataLogs, ...this.#derivedKeys.flatMap((key) => ownerOfKey(key) ?? [])];
  }

  #noteMetadata({ derived = [] }: LogEntry, log: LogId): void {
    this.#metadataLogs.push(log);
    for (const change of derived) if (change.kind === "put") this.#derivedKeys.push(change.key);
  }

  #note(entry: LogEntry, log: LogId, aliases: LogId | null): void {
    const { kind } = entry;
    for (const [name] of schema.usage().changedBy(entry.derived ?? [])) this.names.add(name);
    this.#bytes.set(log, tailOfEntry(entry).bytes);
    if (kind !== "metadata" && kind !== "archive") this.touched.add(log);
    if (kind === "delete" || kind === "archive" || (kind === "alter" && entry.trims)) this.freed.add(log);
    if (kind === "metadata") this.#noteMetadata(entry, log);
    if (kind === "metadata" && log === aliases) this.claimed.push(entry.key);
    if ("state" in entry && (kind === "create" || mayEndRestore(entry))) this.claimed.push(entry.name);
    if (kind === "create" && entry.replaces !== undefined) {
      this.touched.add(entry.replaces);
      this.freed.add(entry.replaces);
    }
  }
}

function mayEndRestore({ kind, state }: LogEntry & { readonly state: LogState }): boolean {
  return state.restored !== null && (kind === "delete" || !isBeingRestored({ state }));
}
