/** The table of entries, fed with a committed history. It also notes what there is to ask about. */

import { decodeManifestPage, isManifestKey } from "../../../src/core/log/manifest.ts";
import { isIncomplete } from "../../../src/core/log/state.ts";
import type {
  DeleteEntry,
  LogEntry,
  LogId,
  LogState,
  ProducerTuple,
  SetMetadataEntry,
} from "../../../src/core/log/types.ts";
import type { LogView } from "../../../src/core/log/view.ts";
import { type Entry, type Index, toIndex } from "../../../src/core/raft/types.ts";
import { toLogEntry } from "../../../src/node/storage/row.ts";
import { begun, persist } from "../../node/storage/fixture.ts";
import { BaseDisk, MigratedStorage } from "../world/base-disk.ts";

/** What the history says about one incarnation. */
export interface SeenLog {
  readonly id: LogId;
  readonly name: string;
  state: LogState;
  /** Its last entry. */
  index: Index;
  /** The last entry of each metadata key. */
  readonly keys: Map<string, Index>;
  readonly batches: (ProducerTuple & { readonly timestamp: number })[];
  /** False if it stayed in the old shard of a split, so that the new engine lacks its contents. */
  isInherited: boolean;
}

/** An entry whose tombstone the manifest has dropped. */
export type Dropped = DeleteEntry | SetMetadataEntry;

export class OldEngine extends BaseDisk {
  readonly storage = begun(new MigratedStorage(this.database));
  readonly logs = new Map<LogId, SeenLog>();
  /** The current stretch is (after, upTo]. All garbage before it is collected. */
  after = toIndex(0);
  upTo = toIndex(0);
  /** The entries up to this one are those of the old shard of a split. */
  splitAt = toIndex(0);
  readonly #entries: Entry[] = [];

  get view(): LogView {
    return this.storage.view(this.upTo);
  }

  get isRestoring(): boolean {
    return this.logs.values().some(isIncomplete);
  }

  /** Returns the tombstones that the entry drops. */
  append(entry: Entry): readonly Dropped[] {
    this.storage.write(persist({ append: [entry] }));
    this.#entries.push(entry);
    this.upTo = entry.index;
    const logged = toLogEntry(entry);
    if (logged !== null) this.#note(logged, entry.index);
    if (logged?.kind !== "metadata" || !isManifestKey(logged.key) || logged.value === null) return [];
    return decodeManifestPage(logged.value).dropped.flatMap((index) => this.#tombstoneAt(index) ?? []);
  }

  #note(entry: LogEntry, index: Index): void {
    if (entry.kind === "create") {
      const { name, state } = entry;
      this.logs.set(index, {
        id: index,
        name,
        state,
        index,
        keys: new Map(),
        batches: [],
        isInherited: true,
      });
    }
    const log = this.logs.get(entry.kind === "create" ? index : entry.log);
    if (log === undefined) throw new Error(`Entry ${index} has no log.`);
    log.index = index;
    if ("state" in entry) log.state = entry.state;
    if ("key" in entry) log.keys.set(entry.key, index);
    if ("producer" in entry && entry.producer)
      log.batches.push({ ...entry.producer, timestamp: entry.timestamp });
  }

  /** Null if the key was written again, so that the row is only an old version. */
  #tombstoneAt(index: Index): Dropped | null {
    const row = this.#entries[index - 1];
    const entry = row && toLogEntry(row);
    if (entry?.kind === "delete") return entry;
    return entry?.kind === "metadata" && this.logs.get(entry.log)?.keys.get(entry.key) === index
      ? entry
      : null;
  }

  /** The logs with an entry in the current stretch, and their ancestors. */
  changedLogs(): readonly SeenLog[] {
    const changed = [...this.logs.values()].filter(({ index }) => index > this.after);
    const ancestors = changed.flatMap(({ state }) => state.fork?.lineage ?? []);
    return [...new Set([...changed, ...ancestors.flatMap(({ log }) => this.logs.get(log) ?? [])])];
  }

  /** Ends the stretch. With all garbage collected, the table also shows what the map must have freed. */
  collectGarbage(): void {
    const metadata = { index: this.upTo, term: this.#entries.at(-1)?.term ?? 0, readableIndex: toIndex(0) };
    this.storage.write(persist({ snapshot: { metadata, rows: [] } }));
    while (!this.storage.collectGarbage(1_000));
    this.database.markDurable(this.unit);
    this.after = this.upTo;
  }

  splitOff(moves: (log: SeenLog) => boolean): OldEngine {
    const engine = new OldEngine();
    for (const entry of this.#entries) engine.append(entry);
    engine.collectGarbage();
    engine.splitAt = this.upTo;
    for (const log of engine.logs.values()) log.isInherited = moves(log);
    return engine;
  }
}
