import { encodeValue, keys, noCounts } from "../../../src/core/handlers/state.ts";
import { decodeLogEntry, encodeLogEntry } from "../../../src/core/log/entry-codec.ts";
import { HANDLERS_LOG } from "../../../src/core/log/limits.ts";
import { type LogEntry, type LogId, type StoredBatch, toSeq } from "../../../src/core/log/types.ts";
import { initialConfiguration } from "../../../src/core/raft/configuration.ts";
import { createEntry } from "../../../src/core/raft/messages.ts";
import { type Index, toIndex } from "../../../src/core/raft/types.ts";
import type { Database } from "../../../src/node/storage/database.ts";
import { RecentLogs } from "../../../src/node/storage/recent.ts";
import { SqliteStorage } from "../../../src/node/storage/sqlite.ts";
import { ALL_ORDERS, regions } from "../reference/workload.ts";
import { type Engine, entryAt, type Handler, type Log } from "./engine.ts";
import { TERM } from "./keys.ts";

/** As in a node: see `tasks/compaction.ts`. */
const COMPACT_EVERY_MS = 10_000;
const OBSOLETE_ROWS_MAX = 250;

const noWrite = { hardState: null, sleep: null, truncateFrom: null, snapshot: null, append: [] };

/**
 * The shop on the table of entries, behind the leader's cache. A handler stores one watermark in a cycle, and
 * no cursors. The scans by which a node finds work for handlers and for retention are left out.
 */
export class TableEngine implements Engine {
  readonly #storage: SqliteStorage;
  readonly #logs: RecentLogs;
  readonly #end = { currentTerm: TERM, lastIndex: toIndex(0) };
  readonly #moved = new Set<Handler>();
  #compactAt = 0;
  #isClean = true;

  constructor(database: Database) {
    this.#storage = new SqliteStorage(database);
    this.#logs = new RecentLogs(this.#end, this.#storage);
    const configuration = initialConfiguration(regions);
    this.#storage.prepare({
      shard: "shop",
      id: 1,
      region: regions[0],
      regions,
      configuration,
      configurationIndex: toIndex(0),
    });
    this.#storage.start();
  }

  log(name: string): Log {
    const found = this.#logs.incarnation(name);
    if (found === null) throw new Error(`There is no log ${name}.`);
    return { id: found.id, name, state: found.state, tail: this.#logs.tail(found.id) };
  }

  nextBatch(log: LogId, producer: string): number {
    return (this.#logs.lastBatch(log, producer)?.seq ?? -1) + 1;
  }

  bytesBefore(log: LogId, seq: number): number {
    return this.#logs.batchAt(log, seq - 1)?.bytes ?? 0;
  }

  read(log: LogId, from: number, count: number): readonly StoredBatch[] {
    const range = { log, from: toSeq(from), until: toSeq(from + count), upTo: this.#end.lastIndex };
    return this.#storage
      .batchEntries({ ...range, recordsMax: count, bytesMax: 1_048_576 })
      .map(({ data }) => decodeLogEntry(data))
      .filter((entry) => entry.kind === "append");
  }

  propose(entry: LogEntry): Index {
    const index = toIndex(this.#end.lastIndex + 1);
    this.#storage.write({ ...noWrite, append: [createEntry(index, TERM, "command", encodeLogEntry(entry))] });
    this.#end.lastIndex = index;
    this.#logs.proposed(entry, index, TERM);
    return index;
  }

  moveCursor(handler: Handler): void {
    this.#moved.add(handler);
  }

  cycle(now: number, decide: () => void): void {
    decide();
    for (const handler of this.#moved) this.#saveProgress(handler, now);
    this.#moved.clear();
    if (now < this.#compactAt) return;
    this.#compactAt = now + COMPACT_EVERY_MS;
    const index = toIndex(this.#end.lastIndex - 1);
    this.#storage.write({
      ...noWrite,
      snapshot: { metadata: { index, term: TERM, readableIndex: index }, rows: [] },
    });
    this.#isClean = false;
  }

  step(): boolean {
    if (this.#isClean) return false;
    this.#isClean = this.#storage.collectGarbage(OBSOLETE_ROWS_MAX);
    return true;
  }

  #saveProgress(handler: Handler, now: number): void {
    const watermarks = [{ pattern: ALL_ORDERS, after: null, index: this.#end.lastIndex }];
    const value = encodeValue({
      nonce: "01234567",
      watermarks,
      replay: null,
      cursors: [],
      counts: noCounts,
      slots: 1,
    });
    this.propose({
      kind: "metadata",
      ...entryAt(this.log(HANDLERS_LOG), now),
      key: keys.progress(handler),
      value,
    });
  }
}
