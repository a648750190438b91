import type { Entry } from "../../../src/core/raft/types.ts";
import type { Replay } from "./replay.ts";
import type { ReplayedLife } from "./replayed-life.ts";

interface Rows {
  /** False: only without its records. */
  readonly live: ReadonlyMap<number, boolean>;
  /** They were the last batches of their producers when they were archived, and may be left. */
  readonly spare: ReadonlySet<number>;
}

/**
 * The entries up to `index` that may still be needed: the newest configuration, and of each name its newest life's
 * state, documents, volumes, and batches from the first record on that can be read and is in no volume.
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
    const life = replay.life(name, index);
    if (life === null) continue;
    for (const [row, isWhole] of rowsOf(life, index)) live.set(row, isWhole);
    for (const batch of life.batches)
      if (batch.producer !== null && batch.end <= life.state.archived) spare.add(batch.index);
  }
  return { live, spare };
}

function rowsOf(life: ReplayedLife, index: number): ReadonlyMap<number, boolean> {
  const needed = firstNeeded(life, index);
  if (needed === Number.POSITIVE_INFINITY) return new Map([[life.stateIndex, true]]);
  const documents = new Map(life.documents.map((document) => [document.key, document.index]));
  const first = Math.max(needed, life.state.archived);
  const batches = life.batches.filter((batch) => batch.end > first).map((batch) => batch.index);
  const volumes = life.volumes.filter(({ volume }) => volume.until > needed).map((volume) => volume.index);
  // It identifies a retry, even if its records are trimmed or archived.
  const lastOf = new Map(life.batches.map((batch) => [batch.producer, batch.index]));
  lastOf.delete(null);
  const whole = [life.stateIndex, ...documents.values(), ...batches, ...volumes];
  return new Map([
    ...[...lastOf.values()].map((row) => [row, false] as const),
    ...whole.map((row) => [row, true] as const),
  ]);
}

/** The first record that readers of this life, or of forks of it, may ask for; infinite where there are none. */
export function firstNeeded(life: ReplayedLife, index: number): number {
  const own = life.isPresentAt(index) ? life.state.earliest : Number.POSITIVE_INFINITY;
  const forks = life.forks.map((fork) => {
    const first = firstNeeded(fork, index);
    return first < fork.state.start ? first : Number.POSITIVE_INFINITY;
  });
  return Math.min(own, ...forks);
}
