// The query behind `GET /v1/changes`, and its result (decision 89).

import type { Slots } from "../../log/slot.ts";
import type { LogState, Seq, StoredBatch } from "../../log/types.ts";
import type { Index } from "../../raft/types.ts";

/** The next logs of a shard, in the order of their names, that an entry after `since` has changed. */
export interface ChangedLogsQuery {
  readonly kind: "changed-logs";
  readonly prefix: string;
  readonly after: string | null;
  readonly limit: number;
  readonly since: Index;
  /** How many bytes of batches the node may read for inline records. */
  readonly bytesMax: number;
}

export interface ChangedLogsResult {
  readonly kind: "changed-logs";
  readonly logs: readonly ChangedLog[];
  /** The name to continue after, or null at the end of the prefix. */
  readonly next: string | null;
  /** The answer has all logs that an entry up to this one has changed. It may have later changes too. */
  readonly upTo: Index;
  /** The slots that this answer covers. */
  readonly slots: Slots;
  /** See `schema.origin`. It is 0 while the shard has never had a log. */
  readonly origin: number;
  /** The newest deletion whose tombstone is gone, or 0. */
  readonly forgottenIndex: Index;
  /** What the node has read: usage keys, other rows, and the bytes of entries and batches. */
  readonly work: { readonly keys: number; readonly rows: number; readonly bytes: number };
}

export interface ChangedLog {
  readonly name: string;
  readonly state: LogState;
  readonly deleted: boolean;
  readonly tail: Seq;
  /** Its new batches up to the tail, or none. The first may begin with trimmed records. */
  readonly batches: readonly StoredBatch[];
}

/** Ends the name of a watch that follows a prefix. No log's name has this character. */
export const PREFIX_WILDCARD = "*";
