import type { RecordRange } from "../../../src/log/needed.ts";
import { keyRanges, ownerOfKey, schema } from "../../../src/log/state-machine/schema.ts";
import { AFTER_KEYS, type MapView } from "../../../src/store/map/keys.ts";
import { require } from "./finding.ts";
import type { Replay } from "./replay.ts";
import type { ReplayedIncarnation } from "./replayed-incarnation.ts";

/**
 * A map holds exactly the keys that may still be needed. So storage is bounded by what is alive, and nothing
 * that was trimmed or deleted is left. Both `map` and `replay` must be as of `index`.
 */
export function requireLiveKeys(map: MapView, replay: Replay, index: number): void {
  const known = [...replay.names.keys()]
    .flatMap((name) => replay.incarnation(name) ?? [])
    .filter((incarnation) => !replay.isForgotten(incarnation, index));
  const owners = Array.from(map.scan("", AFTER_KEYS), ([key]) => ownerOfKey(key) ?? []).flat();
  requireSame(
    "logs",
    owners,
    known.map(({ id }) => id),
  );
  requireSame(
    "names",
    schema.names().ids(map),
    known.map(({ name }) => name),
  );
  for (const incarnation of known) {
    requireRecords(map, incarnation, index);
    if (incarnation.isPresentAt(index)) requireMetadata(map, incarnation, index);
    else requireTombstone(map, incarnation);
  }
}

function requireRecords(map: MapView, incarnation: ReplayedIncarnation, index: number): void {
  const { id, name, state, batches, segments, forks } = incarnation;
  const ends = batches
    .filter(
      ({ end }, at) =>
        end > state.archived &&
        isNeeded(incarnation, { from: batches[at - 1]?.end ?? state.start, until: end }, index),
    )
    .map(({ end }) => end);
  requireSame(`batches of ${name}`, schema.batches(id).ids(map), ends);
  const archived = segments.flatMap(({ segment }) =>
    isNeeded(incarnation, segment, index) ? segment.until : [],
  );
  requireSame(`segments of ${name}`, schema.segments(id).ids(map), archived);
  const holders = forks.flatMap((fork) => (fork.isPresentAt(index) || fork.isHeldAt(index) ? fork.id : []));
  requireSame(`forks of ${name}`, schema.forks(id).ids(map), holders);
}

function requireMetadata(map: MapView, incarnation: ReplayedIncarnation, index: number): void {
  const { id, name, metadataEntries } = incarnation;
  const keys = metadataEntries.flatMap(({ key }) => (incarnation.metadata(key, index)?.value ? key : []));
  requireSame(`metadata of ${name}`, schema.metadata(id).ids(map), keys);
  const outdated = [...schema.removals(id).ids(map)].filter((key) => keys.includes(key));
  requireSame(`outdated removals of ${name}`, outdated, []);
}

/** Besides what its forks need, a deleted log keeps only its tail and its state. */
function requireTombstone(map: MapView, { id, name }: ReplayedIncarnation): void {
  const { from, until } = keyRanges.log(id);
  const held = [schema.batches(id).all, schema.forks(id).all];
  const keys = Array.from(map.scan(from, until), ([key]) => key);
  const own = keys.filter((key) => held.every((range) => key < range.from || key >= range.until));
  requireSame(`keys of the deleted ${name}`, own, [schema.tail(id).key, schema.incarnation(id).key]);
}

function requireSame<T>(what: string, stored: Iterable<T>, needed: Iterable<T>): void {
  const [there, live] = [new Set(stored), new Set(needed)];
  const [obsolete, lost] = [[...there.difference(live)], [...live.difference(there)]];
  require(obsolete.length + lost.length === 0, "what is alive is left", () =>
    `${what}: [${obsolete}] are obsolete, and [${lost}] are lost`);
}

/** Whether an incarnation or one of its forks needs any of these records. */
export function isNeeded(
  incarnation: ReplayedIncarnation,
  { from, until }: RecordRange,
  index: number,
): boolean {
  if (incarnation.isPresentAt(index) && until > incarnation.state.earliest) return true;
  return incarnation.forks.some(
    (fork) => Math.max(from, firstNeeded(fork, index)) < Math.min(until, fork.state.start),
  );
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
