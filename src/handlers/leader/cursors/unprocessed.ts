/**
 * Lists the logs that have new records for a handler, so that a new leader never reads an idle log.
 *
 * The entry that appends records also puts the log's name into `mapKeys.unprocessed`. The transaction that
 * stores the cursor behind them removes it. Both go by the pattern that the shard has stored. So the list
 * stays right under a leader whose code lacks the handler, or which does not know its commit index yet.
 */

import type { MapChange } from "../../../base/map-change.ts";
import { appendedTotals, batchOfEntry } from "../../../log/entry-codec.ts";
import { isBeingRestored } from "../../../log/state.ts";
import type { LogEntry } from "../../../log/types.ts";
import type { LogView } from "../../../log/view.ts";
import type { NewEntry, ProposeResult } from "../../../node/layer/layer.ts";
import { mapKeys } from "../../map/map-keys.ts";
import { handlerKeys } from "../../rules/keys.ts";
import type { UnprocessedRecords } from "../../rules/state.ts";
import type { HandlerStore } from "../metadata/store.ts";
import { mergeUnprocessed } from "./cursors.ts";

/** Proposes an entry with its changes to the lists of all handlers. */
export function proposeWithUnprocessed(
  store: HandlerStore,
  proposal: NewEntry,
  propose: (proposal: NewEntry) => ProposeResult,
): ProposeResult {
  const { name, entry } = proposal;
  const { logs } = store.deps;
  if (entry.kind === "delete") {
    const keys = store.handlers.map((handler) => mapKeys.unprocessed(handler).at(name));
    return propose(
      withMapChanges(
        proposal,
        keys.flatMap((key) => (key.get(logs.map) ? key.delete() : [])),
      ),
    );
  }
  const batch = batchOfEntry(entry);
  const isReplaced = replacesRecords(entry, logs);
  if (batch === null && !isReplaced) return propose(proposal);

  const { start, timestamp } = entry;
  const added: UnprocessedRecords = { start, end: start + appendedTotals(entry).count, timestamp };
  const readers = store.handlers.map((handler) => store.cursorsOf(handler)).filter((one) => one.reads(name));
  const changes = readers.flatMap(({ handler, progress }) => {
    const key = mapKeys.unprocessed(handler).at(name);
    // More records don't end a wait. But a new log must not wait because its predecessor has failed.
    const waits =
      !isReplaced && progress.counts.waiting > 0 && store.get(handlerKeys.pending(handler).at(name));
    return waits ? [] : key.put(mergeUnprocessed(key.get(logs.map), added));
  });
  const result = propose(withMapChanges(proposal, changes));
  if (typeof result !== "string")
    for (const cursors of readers) cursors.proposed({ log: name, index: result.index, added, batch });
  return result;
}

/** Whether an entry gives a used name to a new log, or makes a restored log readable. */
function replacesRecords(entry: LogEntry, logs: LogView): boolean {
  if (entry.kind !== "create" && entry.kind !== "alter") return false;
  const before = logs.incarnation(entry.name);
  return before !== null && (entry.kind === "create" || (isBeingRestored(before) && !isBeingRestored(entry)));
}

export function withMapChanges(proposal: NewEntry, changes: readonly MapChange[]): NewEntry {
  if (changes.length === 0) return proposal;
  const { entry } = proposal;
  return { ...proposal, entry: { ...entry, derived: [...(entry.derived ?? []), ...changes] } };
}
