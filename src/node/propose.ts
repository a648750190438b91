// The only place where a node proposes a change to a log. Requests, the layer and background tasks all come
// through here, so the state that a leader derives from its entries (quotas, load) misses none.

import { appendedTotals, encodeLogEntry } from "../log/entry-codec.ts";
import { requiredFormat } from "../log/format-of.ts";
import { ENCODED_ENTRY_BYTES_MAX } from "../log/limits.ts";
import { slotsHoldLog } from "../log/slot.ts";
import { withBookkeeping } from "../log/state-machine/bookkeeping.ts";
import { withDerivedChanges } from "../log/state-machine/derived.ts";
import type { LayerKeys } from "../log/state-machine/layer-keys.ts";
import type { MapReads } from "../log/state-machine/reads.ts";
import { schema } from "../log/state-machine/schema.ts";
import type { LogEntry, SchemaVersion } from "../log/types.ts";
import type { Incarnation } from "../log/view.ts";
import type { Raft } from "../raft/raft.ts";
import { invariant, toIndex } from "../raft/types.ts";
import type { Splits } from "./known-splits.ts";
import type { Transactions } from "./transactions.ts";

interface Deps {
  readonly raft: Raft;
  readonly transactions: Transactions;
  readonly splits: Splits;
  readonly write: () => void;
  readonly logs: MapReads;
  readonly layerKeys: LayerKeys;
  readonly storageLimit: { readonly redactedBytesMax: number };
  readonly divergence: { readonly hasDiverged: boolean };
  readonly store: { countRecords(records: number, bytes: number): void };
  readonly quotas: { proposed(name: string, entry: LogEntry): void };
  readonly sweeper: { proposed(entry: LogEntry): void };
  readonly growth: { wrote(count: number, read: () => Pick<Incarnation, "name" | "state"> | null): void };
}

/** An entry that the leader wants to append to the Raft log. */
export interface NewEntry {
  readonly by: "request" | "layer" | "task" | "splitter";
  /** The name of the log that the entry changes. */
  readonly name: string;
  readonly entry: LogEntry;
  /** How many writes the entry adds to the load that triggers a split. Defaults to 0. */
  readonly writes?: number;
  /** Set on each entry of a transaction but the last. See `NodeDeps.transaction`. */
  readonly continues?: boolean;
  /** For the layer. Absent unless the entry can have new records, so absent in a restore. */
  readonly schemas?: readonly SchemaVersion[] | undefined;
}

/**
 * The entry's index and term, or why it was not appended. `moved` means that a task's entry was dropped
 * because its log now belongs to another shard.
 */
export type ProposeResult =
  | ReturnType<Raft["propose"]>
  | "waits-for-checkpoint"
  | "entry-too-large"
  | "moved";

/** Whether Raft rejected the entry for now, so that the caller has to try again later. */
export const mustProposeAgain = (result: ProposeResult): boolean =>
  typeof result === "string" && result !== "moved";

/** Appends an entry to the leader's log and writes it, so that the next decision already sees it. */
export function proposeEntry(deps: Deps, proposal: NewEntry): ProposeResult {
  const { by, name, entry, writes = 0, continues = false } = proposal;
  const { raft, transactions, splits, logs, store, quotas, sweeper, growth, write } = deps;
  // After a split, the keys of the logs that moved stay here until the splitter deletes them. A task that
  // scans the map still finds such a log, and might expire it although it is in use in the other shard.
  const isMoved =
    by === "task" && "state" in entry && !slotsHoldLog(splits.slotsAt(raft.state.lastIndex), entry);
  if (isMoved) return "moved";

  const { role, lastIndex, currentTerm: term } = raft.state;
  if (role.name !== "leader") return "not-leader";
  // Suppose that this node's map has an old tail, and it wins an election. Before it has handed over, one
  // append or trim would move that tail back on all nodes.
  if (deps.divergence.hasDiverged) return "not-leader";
  if (transactions.mustWait) return "waits-for-checkpoint";
  const id = { index: toIndex(lastIndex + 1), term };
  const redactedBytesMax = redactedBytesMaxOf(deps, proposal);
  const freeing = withDerivedChanges(entry, id, logs.map, redactedBytesMax);
  const whole = withBookkeeping(freeing, id, logs.map, deps.layerKeys);
  const [data, ...overflow] = transactions.isOpen ? encodeInParts(whole) : [encodeLogEntry(whole)];
  // Each node that tried to store such an entry would crash.
  if (data.length > ENCODED_ENTRY_BYTES_MAX) return "entry-too-large";
  const result = transactions.propose(data, requiredFormat(entry), continues || overflow.length > 0);
  const isAppended = typeof result !== "string";
  if (isAppended) {
    // The quotas compare the entry with the logs as they were before it, so this precedes the write.
    quotas.proposed(name, whole);
    sweeper.proposed(whole);
    const { count, bytes } = appendedTotals(entry);
    if (by === "request") store.countRecords(count, bytes);
    if (writes > 0) growth.wrote(writes, () => ("state" in entry ? entry : logs.incarnation(name)));
  }
  write();
  for (const part of overflow) {
    transactions.propose(part, requiredFormat(entry), continues || part !== overflow.at(-1));
    write();
  }
  return result;
}

/** The largest batch that retention redacts by itself. */
const RETENTION_REDACTED_BYTES_MAX = 4_096;

/**
 * Suppose that a log keeps 1,000 records, and the oldest are in a batch of a megabyte. Each tiny append
 * trims one of them, and would replicate that batch again. So retention leaves it to the daily cleanup.
 */
function redactedBytesMaxOf({ storageLimit }: Deps, { by, entry }: NewEntry): number {
  if (!("state" in entry)) return 0;
  const isRetention = by === "task" && entry.kind === "alter";
  return Math.min(storageLimit.redactedBytesMax, isRetention ? RETENTION_REDACTED_BYTES_MAX : Infinity);
}

/** The key that an entry removes if it only carries derived changes. Nobody ever sets it. */
const OVERFLOW_KEY = "overflow";

/**
 * Encodes an entry of a transaction as entries that each fit into a row.
 *
 * A transaction that has begun can't be refused. Suppose that a handler's outbox has outputs for 400 logs
 * with long names. The outbox fits into an entry, but not with the keys that index it. So those follow in
 * further entries of the transaction, which comes to the same.
 */
function encodeInParts(entry: LogEntry): readonly [Uint8Array, ...Uint8Array[]] {
  const data = encodeLogEntry(entry);
  if (data.length <= ENCODED_ENTRY_BYTES_MAX) return [data];
  const { derived = [] } = entry;
  invariant(entry.kind === "metadata" && derived.length > 2, "an entry of a transaction is too large");
  const { kind, log, start, bytes, timestamp } = entry;
  const half = Math.ceil(derived.length / 2);
  const rest = [...derived.slice(half), schema.removals(log).at(OVERFLOW_KEY).delete()];
  return [
    ...encodeInParts({ ...entry, derived: derived.slice(0, half) }),
    ...encodeInParts({ kind, log, start, bytes, timestamp, key: OVERFLOW_KEY, value: null, derived: rest }),
  ];
}
