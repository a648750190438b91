/**
 * The ids that an entry carries for its appends (decision 86). From them, any leader can give the repeat of
 * an append the same answer as its first copy. They never reach the map.
 */

import type { Entry } from "../raft/types.ts";
import { toIndex } from "../raft/types.ts";
import type { Proposal } from "./decision.ts";
import type { AppendOutcome } from "./outcome.ts";
import { type AppendPart, type LogEntry, toSeq } from "./types.ts";

/** The entry of an accepted command, with the ids of its appends. A producer's batch needs none. */
export function entryWithIds({ entry, outcome }: Proposal, parts: readonly AppendPart[]): LogEntry {
  if (parts.length === 0) return entry;
  const whole = outcome(toIndex(0), 0);
  if (whole.kind !== "appended" || whole.producerSeq !== null) return entry;
  return { ...entry, ids: { parts, tailEpoch: whole.tailEpoch ?? null } };
}

/** The outcome of each append that has its id in this entry. */
export function* outcomesById(
  entry: LogEntry,
  { index, term }: Pick<Entry, "index" | "term">,
): Generator<readonly [string, AppendOutcome]> {
  if (entry.ids === undefined) return;
  for (const { id, offset, count } of entry.ids.parts) {
    const start = toSeq(entry.start + offset);
    const end = toSeq(start + count);
    const outcome: AppendOutcome = {
      kind: "appended",
      start,
      end,
      tail: end,
      tailEpoch: entry.ids.tailEpoch ?? undefined,
      timestamp: entry.timestamp,
      index,
      term,
      duplicate: false,
      producerSeq: null,
      closed: "state" in entry && entry.state.closed,
      ...(entry.kind === "create" && { created: true }),
    };
    yield [id, outcome];
  }
}
