import { batchOf, continues } from "../log/entry-codec.ts";
import type { LogEntry } from "../log/types.ts";
import type { Entry, Index } from "../raft/types.ts";
import { type Section, toLogRow } from "./sections.ts";

/** How far a backup is restored. Both bounds are inclusive, and `time` is in ms since the epoch. */
export interface RestorePoint {
  readonly index: number;
  readonly time: number;
}

/** The restore point at the end of any backup. */
export const theEnd: RestorePoint = { index: Number.POSITIVE_INFINITY, time: Number.POSITIVE_INFINITY };

/** Whether an entry came after the restore point. */
export function isLate(
  { timestamp }: Pick<LogEntry, "timestamp">,
  index: Index,
  until: RestorePoint,
): boolean {
  return index > until.index || timestamp > until.time;
}

/**
 * Moves a restore point back until it splits the records of no transaction (decision 42). Those are adjacent
 * rows, so a row that compaction has removed counts as a boundary. An index must be that of the only shard.
 */
export async function outsideTransactions(
  sections: AsyncIterable<Section>,
  until: RestorePoint,
): Promise<RestorePoint> {
  let { index, time } = until;
  const spans: { readonly first: number; readonly last: number }[] = [];
  for await (const entries of transactionsIn(sections)) {
    const rows = entries.map(toLogRow).filter(({ entry }) => batchOf(entry) !== null);
    const indexes = rows.map((row) => row.index);
    if (index < Math.max(...indexes)) index = Math.min(index, Math.min(...indexes) - 1);
    const times = rows.map(({ entry }) => entry.timestamp);
    const span = { first: Math.min(...times), last: Math.max(...times) };
    if (span.first < span.last) spans.push(span);
  }
  // The move out of one transaction can end in an earlier one, so the latest goes first.
  for (const { first, last } of spans.sort((a, b) => b.last - a.last))
    if (time < last) time = Math.min(time, first - 1);
  return { index, time };
}

/** The runs of rows in which each row continues the one before it. */
async function* transactionsIn(sections: AsyncIterable<Section>): AsyncGenerator<readonly Entry[]> {
  let run: Entry[] = [];
  for await (const section of sections)
    for (const entry of section.kind === "rows" ? section.entries : []) {
      const last = run.at(-1);
      if (last === undefined || !continues(last) || entry.index !== last.index + 1) {
        if (run.length > 1) yield run;
        run = [];
      }
      run.push(entry);
    }
  if (run.length > 1) yield run;
}
