/**
 * Finds the obsolete keys that are too many for the entry that made them obsolete: those of producers after a
 * trim, and the due keys of a deleted log. They only take space, so the leader frees them in the background.
 *
 * A pass goes in the order of the keys. Suppose that each append has a random id. If those expired in the
 * order of their times, each would change a page of its own.
 */

import { isForgotten } from "../../core/log/decide-append.ts";
import type { KeyRange, LogId } from "../../core/log/types.ts";
import { presentIncarnation } from "../../core/log/view.ts";
import type { MapView } from "../store/keys.ts";
import { producerKeys } from "./producers.ts";
import { MapReads } from "./reads.ts";
import { keyRanges, ownerOfKey, schema } from "./schema.ts";
import { keyAfter, rangeFrom, take } from "./typed-keys.ts";

export interface CleanupStep {
  /** For the leader's very next entry, which must be no append: that could use one of these keys again. */
  readonly frees: readonly KeyRange[];
  /** Where the pass goes on, or null if it has ended. */
  readonly next: string | null;
}

/** Looks at up to `limit` keys or logs. A pass begins at "". */
export function cleanupStep(latest: MapView, from: string, limit: number): CleanupStep {
  const visits = take(pass(latest, from), limit);
  return { frees: visits.flatMap(({ frees }) => frees), next: visits[limit - 1]?.next ?? null };
}

function* pass(map: MapView, from: string): Generator<CleanupStep> {
  yield* visitDueKeys(map, from);
  for (let log = firstLog(map, from); log !== null; ) {
    yield* visitProducers(map, log, from);
    const next = keyRanges.log(log).until;
    yield { frees: [], next };
    log = firstLog(map, next);
  }
}

function firstLog(map: MapView, place: string): LogId | null {
  const { from, until } = rangeFrom(place, keyRanges.logs);
  const [first] = map.scan(from, until);
  return first === undefined ? null : ownerOfKey(first[0]);
}

function* visitDueKeys(map: MapView, from: string): Generator<CleanupStep> {
  const view = new MapReads(map);
  const due = schema.due();
  for (const [id, { log }] of due.scan(map, rangeFrom(from, due.all))) {
    const { range } = due.at(id);
    yield { frees: presentIncarnation(log, view) === null ? [range] : [], next: range.until };
  }
}

function* visitProducers(map: MapView, log: LogId, from: string): Generator<CleanupStep> {
  const view = new MapReads(map);
  const incarnation = view.incarnationOf(log);
  if (incarnation === null) return;
  const { start, earliest, archived } = incarnation.state;
  const firstStored = Math.max(earliest, archived);
  if (firstStored === start) return;
  // Only the log's own time counts. Suppose that the clock jumps a week ahead, and comes back. A producer
  // that was forgotten meanwhile would have its retry stored twice.
  const subject = { incarnation, tail: view.tail(log), view, now: 0 };
  const producers = schema.producers(log);
  let previous: string | null = null;
  for (const [[producer, zone], batch] of producers.scan(map, rangeFrom(from, producers.all))) {
    const isReplaced = producer === previous && batch.start + batch.count <= firstStored;
    // The earlier zones go too. If the step ended here, one of them would pass for the producer's last.
    const frees = isReplaced || isForgotten(batch, subject) ? [producerKeys(log, producer, zone)] : [];
    yield { frees, next: keyAfter(producers.at([producer, zone]).key) };
    previous = producer;
  }
}
