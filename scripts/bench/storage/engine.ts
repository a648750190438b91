import type { LogEntry, LogId, LogState, StoredBatch } from "../../../src/core/log/types.ts";
import type { Tail } from "../../../src/core/log/view.ts";
import type { Index } from "../../../src/core/raft/types.ts";

export const handlers = ["invoicing", "shipping"] as const;
export type Handler = (typeof handlers)[number];

export interface Log {
  readonly id: LogId;
  readonly name: string;
  readonly state: LogState;
  readonly tail: Tail;
}

/** What the shop's leader needs from its storage. Reads see all proposed entries. */
export interface Engine {
  /** Throws if there is no such log. */
  log(name: string): Log;
  nextBatch(log: LogId, producer: string): number;
  /** The size of all batches before a record. */
  bytesBefore(log: LogId, seq: number): number;
  read(log: LogId, from: number, count: number): readonly StoredBatch[];
  propose(entry: LogEntry): Index;
  moveCursor(handler: Handler, log: Log, position: number): void;
  /** Runs `decide`, and then writes and commits what it has proposed. */
  cycle(now: number, decide: () => void): void;
  /** Does some background work. Returns false if there was none. */
  step(): boolean;
}

/** The fields that each entry of an existing log has. */
export const entryAt = ({ id, tail }: Log, timestamp: number) => ({
  log: id,
  start: tail.seq,
  bytes: tail.bytes,
  timestamp,
});
