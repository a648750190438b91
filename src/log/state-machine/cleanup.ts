/**
 * Finds the keys that no entry frees by itself (decision 46): old tombstones, the producers of trimmed
 * batches, and the due keys of deleted logs. They only take space, so `tasks/cleaner.ts` is in no hurry.
 * It also redacts the batches for which a trim or a deletion had no room (`redaction.ts`).
 *
 * A pass goes in the order of the keys. Suppose that each append has a random id. If those expired in the
 * order of their times, each would change a map page of its own.
 */

import { deleteRange, type KeyRange, type MapChange } from "../../base/map-change.ts";
import type { MapView } from "../../store/map/keys.ts";
import { isBatchForgotten } from "../decide-append.ts";
import { alterEntryFor } from "../decision.ts";
import { endOfName, type ForgottenName, nameDigest } from "../forgotten.ts";
import { systemLogs } from "../limits.ts";
import { ITEM_BYTES, producerBytes } from "../metadata.ts";
import { gapsIn, neededRanges } from "../needed.ts";
import { nextRestoreAt, parseRestoreId } from "../restore-id.ts";
import { hasSlot, type Slots, slotOf, slotsHoldLog } from "../slot.ts";
import { isBeingRestored, isExpired } from "../state.ts";
import { type AlterEntry, type LogId, toSeq } from "../types.ts";
import { type Incarnation, isNeededByFork, liveIncarnation } from "../view.ts";
import { producerKeys } from "./producers.ts";
import { MapReads } from "./reads.ts";
import { batchesAtGapEdges, redactionChanges } from "./redaction.ts";
import { keyRanges, ownerOfKey, schema } from "./schema.ts";
import { rangeFrom } from "./typed-keys.ts";
import { UsageChanges } from "./usage.ts";

/** A log counts as this many keys, because it may take the read of a map page. */
const KEYS_PER_LOG = 8;
/** A batch counts as one key for each of these. */
const BYTES_PER_KEY = 4_096;

export interface CleanupScope {
  readonly slots: Slots;
  /** In ms since the epoch. */
  readonly now: number;
  /** See `ForgettingOptions`. */
  readonly afterMs: number;
  readonly stepKeys: number;
  /** A larger batch waits for a later pass. */
  readonly redactedBytesMax: number;
}

/** Yields a place where the pass could go on, and how many keys it has looked at since the last one. */
type CleanupSteps = Generator<readonly [next: string, keys: number]>;

/** One step of a pass. It is only valid until the next entry for one of its logs. */
export class CleanupStep {
  /** Where the pass goes on, or null if it has ended. A pass begins at "". */
  readonly next: string | null = null;
  /** What must be stored in place of the tombstones that go: their names, and the latest of their times. */
  readonly names: ForgottenName[] = [];
  time = 0;
  /** The latest of the entries that deleted those logs. */
  index = 0;
  /** Entries that bring the times of idle logs up to date. After them, the same step frees more. */
  readonly touches = new Map<LogId, AlterEntry>();
  readonly #frees: KeyRange[] = [];
  readonly #redactions: MapChange[] = [];
  readonly #usage: UsageChanges;
  readonly #held = new Map<LogId, boolean>();
  readonly #view: MapReads;
  readonly #from: string;
  readonly #scope: CleanupScope;

  constructor(latest: MapView, from: string, scope: CleanupScope) {
    this.#usage = new UsageChanges(latest);
    this.#view = new MapReads(latest);
    this.#from = from;
    this.#scope = scope;
    let left = scope.stepKeys;
    for (const [next, keys] of this.#visitAll()) {
      left -= keys;
      if (left > 0) continue;
      this.next = next;
      break;
    }
  }

  get changes(): readonly MapChange[] {
    return [...this.#frees.map(deleteRange), ...this.#redactions, ...this.#usage.changes];
  }

  *#visitAll(): CleanupSteps {
    yield* this.#visitDueKeys();
    const view = this.#view;
    for (let id = firstLog(view.map, this.#from); id !== null; ) {
      const log = view.incarnationOf(id);
      // The tombstone of a log that a split has moved says where requests have to go.
      if (log !== null && slotsHoldLog(this.#scope.slots, log)) {
        yield* this.#visitCutBatches(log);
        if (log.deleted) this.#visitTombstone(log);
        else yield* this.#visitLog(log);
      }
      const next = keyRanges.log(id).until;
      yield [next, KEYS_PER_LOG];
      id = firstLog(view.map, next);
    }
  }

  *#visitDueKeys(): CleanupSteps {
    const due = schema.due();
    for (const [id, { log }] of due.scan(this.#view.map, rangeFrom(this.#from, due.all))) {
      const { range } = due.at(id);
      if (liveIncarnation(log, this.#view) === null) this.#frees.push(range);
      yield [range.until, 1];
    }
  }

  *#visitCutBatches(log: Incarnation): CleanupSteps {
    const { id, state, deleted } = log;
    const batches = schema.batches(id);
    const isWhole = !deleted && state.earliest <= state.start;
    if (isWhole || isBeingRestored(log) || this.#from >= batches.all.until) return;
    const gaps = gapsIn(neededRanges(id, this.#view)).filter(
      ({ until }) => until === Infinity || batches.at(until).key >= this.#from,
    );
    for (const batch of batchesAtGapEdges(id, gaps, this.#view.map)) {
      const { from, until } = batches.at(batch.start + batch.count).range;
      if (from < this.#from) continue;
      const { length } = batch.records;
      const changes = length > this.#scope.redactedBytesMax ? [] : redactionChanges(id, batch, gaps);
      this.#redactions.push(...changes);
      // One batch may fill an entry, so it ends the step.
      yield [until, changes.length > 0 ? Infinity : length / BYTES_PER_KEY];
    }
  }

  #visitTombstone(log: Incarnation): void {
    const { id, name, state } = log;
    const time = Math.max(...Object.values(state.changedAt));
    // If the name hashes to another shard, a split or a restore would not take its digest along.
    if (!this.#isOld(time) || !hasSlot(this.#scope.slots, slotOf(name))) return;
    // Splits and restores find a name's keys in `LAYER_LOG` through its newest incarnation.
    if (isNeededByFork(id, this.#view, this.#held) || this.#usage.get(name).layer > 0) return;
    const end = endOfName(name, this.#view);
    this.names.push({ digest: nameDigest(name), end });
    if (state.restored) {
      const { source } = parseRestoreId(state.restored.from);
      this.names.push({ digest: nameDigest(name, source), end: toSeq(nextRestoreAt(state.restored)) });
    }
    this.time = Math.max(this.time, time);
    this.index = Math.max(this.index, this.#usage.get(name).changed);
    this.#frees.push(keyRanges.log(id), schema.names().at(name).range);
    this.#refund(log, ITEM_BYTES);
  }

  *#visitLog(log: Incarnation): CleanupSteps {
    yield* this.#visitProducers(log);
    const removals = schema.removals(log.id);
    for (const [key, time] of removals.scan(this.#view.map, rangeFrom(this.#from, removals.all))) {
      const { range } = removals.at(key);
      if (this.#isOld(time)) {
        this.time = Math.max(this.time, time);
        this.#frees.push(range);
        this.#refund(log, ITEM_BYTES);
      }
      yield [range.until, 1];
    }
  }

  /**
   * A producer is forgotten by its log's time, which never goes back. Suppose that this leader's clock were
   * used, and were a week ahead. The next leader would expect to know the producer, and would not find it.
   */
  *#visitProducers(incarnation: Incarnation): CleanupSteps {
    const view = this.#view;
    const { id, state } = incarnation;
    const firstStored = Math.max(state.earliest, state.archived);
    if (firstStored === state.start || isBeingRestored(incarnation)) return;
    const tail = view.tail(id);
    const byClock = { incarnation, tail, view, now: this.#scope.now };
    const byLog = { ...byClock, now: tail.timestamp };
    // An entry would renew a time to live. Such a log expires anyway if it stays idle.
    const mayTouch = state.ttlS === null && !isExpired(state, tail, byClock.now);
    const producers = schema.producers(id);
    let previous: string | null = null;
    for (const [[producer, zone], batch] of producers.scan(view.map, rangeFrom(this.#from, producers.all))) {
      // A step can begin among the keys of one producer.
      const isLast =
        previous === null ? view.lastBatch(id, producer)?.index === batch.index : producer !== previous;
      if (isLast ? isBatchForgotten(batch, byLog) : batch.start + batch.count <= firstStored) {
        // The earlier zones go too. If the step ended here, one of them would pass for the producer's last.
        this.#frees.push(producerKeys(id, producer, zone));
        if (isLast) this.#refund(incarnation, producerBytes(producer));
      } else if (mayTouch && isBatchForgotten(batch, byClock))
        this.touches.set(id, alterEntryFor(byClock, {}));
      yield [producers.at([producer, zone]).range.until, 1];
      previous = producer;
    }
  }

  #isOld(time: number): boolean {
    return time < this.#scope.now - this.#scope.afterMs;
  }

  #refund({ name }: Incarnation, bytes: number): void {
    if (!systemLogs.includes(name)) this.#usage.add(name, "keys", -bytes);
  }
}

/** The first log with a key at or after `place`. */
export function firstLog(map: MapView, place: string): LogId | null {
  const { from, until } = rangeFrom(place, keyRanges.logs);
  const [first] = map.scan(from, until);
  return first === undefined ? null : ownerOfKey(first[0]);
}
