import { defaultStoreOptions } from "../../../../src/base/store-options.ts";
import { encodeLogEntry } from "../../../../src/log/entry-codec.ts";
import { encodeRecords } from "../../../../src/log/records.ts";
import { appendCommand, createCommand, defaultLogState } from "../../../../src/log/state.ts";
import {
  type AlterEntry,
  type AppendCommand,
  type Command,
  type CreateCommand,
  type CreateEntry,
  type DeleteEntry,
  type LogEntry,
  type LogId,
  toSeq,
} from "../../../../src/log/types.ts";
import { NodeTables } from "../../../../src/node/database/node-tables.ts";
import { bootstrapIdentity, encodeConfiguration } from "../../../../src/raft/configuration.ts";
import { createEntry } from "../../../../src/raft/messages.ts";
import type { Persist } from "../../../../src/raft/ready.ts";
import { type Entry, type Index, toIndex } from "../../../../src/raft/types.ts";
import type { Database } from "../../../../src/store/database.ts";
import { StoreMemory } from "../../../../src/store/memory.ts";

export const identity = bootstrapIdentity("main", 2, ["wnam", "enam", "weur"]);

/** The storage of a new instance. */
export const storageOn = (database: Database): NodeTables =>
  new NodeTables(database, new StoreMemory(), defaultStoreOptions);

/** The storage of a started node, in `term`. */
export function begun<T extends NodeTables>(storage: T, term = 1): T {
  storage.prepare(identity);
  storage.start();
  storage.write(persist({ hardState: { currentTerm: term, votedFor: null } }));
  return storage;
}

export function persist(part: Partial<Persist>): Persist {
  return { hardState: null, sleep: null, truncateFrom: null, append: [], ...part };
}

export function lastIndex(storage: NodeTables): Index {
  return storage.load()?.lastIndex ?? toIndex(0);
}

export function noop(index: number, term = 1): Entry {
  return createEntry(toIndex(index), term, "noop", new Uint8Array());
}

export function command(index: number, entry: LogEntry, term = 1): Entry {
  return createEntry(toIndex(index), term, "command", encodeLogEntry(entry));
}

/** A batch of `count` records, each `bytes` long and all `fill`. */
function batch(count: number, fill = 0, bytes = 4): Uint8Array {
  const record = { format: "binary", headers: [], value: new Uint8Array(bytes).fill(fill) } as const;
  return encodeRecords(Array.from({ length: count }, () => record));
}

interface AppendParts extends Partial<Omit<AppendCommand, "kind" | "name" | "records">> {
  readonly fill?: number;
  readonly bytes?: number;
}

export function appendTo(name: string, { count = 1, fill, bytes, ...rest }: AppendParts = {}): AppendCommand {
  return appendCommand(name, { count, records: batch(count, fill, bytes) }, rest);
}

/** A fork of a log at its tail, or at `at`. */
export function forkOf(sourceName: string, name: string, at: number | null = null): CreateCommand {
  return createCommand(name, { fork: { sourceName, anchor: at, subOffset: 0, at: null } });
}

/** The entry that opens a plain log. */
export function madeLog(name: string, start: number, timestamp: number): CreateEntry {
  const state = defaultLogState(toSeq(start), timestamp);
  return {
    kind: "create",
    name,
    start: toSeq(start),
    bytes: 0,
    timestamp,
    state,
    batch: null,
    producer: null,
  };
}

/** An entry that changes a log. */
export function changedLog(name: string, log: LogId, tail: number): AlterEntry {
  const { start, state, timestamp } = madeLog(name, tail, 1_000);
  const none = { trims: false, batch: null, producer: null };
  return { kind: "alter", name, log, start, bytes: 0, timestamp, state, ...none };
}

/** The entry that deletes a log. */
export function deletedLog(name: string, log: LogId, tail: number, timestamp: number): DeleteEntry {
  const { start, state } = madeLog(name, tail, timestamp);
  return { kind: "delete", name, log, start, bytes: 0, timestamp, state };
}

export function configuration(index: number, voters: readonly number[]): Entry {
  const data = encodeConfiguration({ ...identity.configuration, voters });
  return createEntry(toIndex(index), 1, "configuration", data);
}

/** A command that saves a text as the snapshot of a log. */
export function snapshotOf(name: string, before: number, text = `before ${before}`): Command {
  const value = encodeRecords([{ format: "text", headers: [], value: new TextEncoder().encode(text) }]);
  return { kind: "snapshot", name, before: toSeq(before), value };
}
