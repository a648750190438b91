import type { Entry } from "../../../src/core/raft/types.ts";
import type { Replay } from "./replay.ts";
import type { ReplayedIncarnation } from "./replayed-incarnation.ts";

interface Rows {
  /** The rows that are still needed. The value is false if a row is needed, but its records are not. */
  readonly live: ReadonlyMap<number, boolean>;
  /** They were the last batches of their producers when they were archived, and may be left. */
  readonly spare: ReadonlySet<number>;
}

/**
 * The entries up to `index` that may still be needed: the newest configuration, and of each name its newest
 * incarnation's state, metadata entries, segments, and batches from the first record on that can be read and
 * is in no segment. Dropped tombstones are not among them.
 */
export function liveRows(replay: Replay, index: number, entryAt: (index: number) => Entry): Rows {
  const live = new Map<number, boolean>();
  const spare = new Set<number>();
  for (let i = index; i > 0; i--) {
    if (entryAt(i).kind !== "configuration") continue;
    live.set(i, true);
    break;
  }
  for (const name of replay.names.keys()) {
    const incarnation = replay.incarnation(name, index);
    if (incarnation === null) continue;
    for (const [row, isWhole] of rowsOf(incarnation, index)) live.set(row, isWhole);
    for (const batch of incarnation.batches)
      if (batch.producer !== null && batch.end <= incarnation.state.archived) spare.add(batch.index);
  }
  for (const row of replay.dropped.keys()) live.delete(row);
  return { live, spare };
}

function rowsOf(incarnation: ReplayedIncarnation, index: number): ReadonlyMap<number, boolean> {
  const needed = firstNeeded(incarnation, index);
  if (needed === Number.POSITIVE_INFINITY) return new Map([[incarnation.stateIndex, true]]);
  const metadataEntries = new Map(
    incarnation.metadataEntries.map((metadata) => [metadata.key, metadata.index]),
  );
  const first = Math.max(needed, incarnation.state.archived);
  const batches = incarnation.batches.filter((batch) => batch.end > first).map((batch) => batch.index);
  const segments = incarnation.segments
    .filter(({ segment }) => segment.until > needed)
    .map((segment) => segment.index);
  // It identifies a retry, even if its records are trimmed or archived.
  const lastOf = new Map(incarnation.batches.map((batch) => [batch.producer, batch.index]));
  lastOf.delete(null);
  const whole = [incarnation.stateIndex, ...metadataEntries.values(), ...batches, ...segments];
  return new Map([
    ...[...lastOf.values()].map((row) => [row, false] as const),
    ...whole.map((row) => [row, true] as const),
  ]);
}

/**
 * The first record that readers of this incarnation, or of forks of it, may ask for; infinite where there are
 * none.
 */
export function firstNeeded(incarnation: ReplayedIncarnation, index: number): number {
  const own = incarnation.isPresentAt(index) ? incarnation.state.earliest : Number.POSITIVE_INFINITY;
  const forks = incarnation.forks.map((fork) => {
    const first = firstNeeded(fork, index);
    return first < fork.state.start ? first : Number.POSITIVE_INFINITY;
  });
  return Math.min(own, ...forks);
}
