/** Reads the committed state of handlers from the ledgers. */

import { mapKeys } from "../../../../src/handlers/map/map-keys.ts";
import { handlerKeys, type MetadataFamily, type MetadataKey } from "../../../../src/handlers/rules/keys.ts";
import type { Letter } from "../../../../src/handlers/rules/letters.ts";
import type { HandlerProgress, LogCursor, Outbox } from "../../../../src/handlers/rules/state.ts";
import { LAYER_LOG } from "../../../../src/log/limits.ts";
import { hasSlot } from "../../../../src/log/slot.ts";
import { applyEntry } from "../../../../src/log/state-machine/apply.ts";
import { schema } from "../../../../src/log/state-machine/schema.ts";
import type { Entry } from "../../../../src/raft/types.ts";
import type { MapView } from "../../../../src/store/map/keys.ts";
import { Memtable } from "../../../../src/store/map/memtable.ts";
import type { Ledger, Version } from "../../cluster/ledger.ts";
import type { Oracle } from "../../cluster/oracle.ts";

export function valueIn<T>(ledger: Ledger, key: MetadataKey<T>): T | null {
  const entry = ledger.version(key.log)?.metadata.get(key.key);
  return entry === undefined ? null : key.decode(entry.value);
}

/** The ids of a family in one version of its log, with their encoded values. */
export function* itemsOf<T>(
  version: Version | null,
  family: MetadataFamily<T>,
): Generator<readonly [id: string, value: Uint8Array]> {
  for (const [key, { value }] of version?.metadata ?? []) {
    const id = family.idOf(key);
    if (id !== null) yield [id, value];
  }
}

export const valuesIn = <T>(ledger: Ledger, family: MetadataFamily<T>): T[] =>
  Array.from(itemsOf(ledger.version(family.log), family), ([id, value]) => family.at(id).decode(value));

/** The handlers that a shard knows, even those that are no longer in the code. */
export const handlersIn = (ledger: Ledger): string[] =>
  Array.from(itemsOf(ledger.version(LAYER_LOG), handlerKeys.controls()), ([handler]) => handler);

export const progressIn = (ledger: Ledger): HandlerProgress[] =>
  handlersIn(ledger).flatMap((handler) => valueIn(ledger, handlerKeys.progress(handler)) ?? []);

export const outboxesIn = (ledger: Ledger, handler: string): readonly Outbox[] =>
  valuesIn(ledger, handlerKeys.pending(handler)).flatMap(({ outbox }) => outbox ?? []);

/** A ledger has only records and metadata. This applies its entries to a map, for the other keys. */
export class ReplayedMap {
  readonly #ledger: Ledger;
  readonly #map = new Memtable({ get: () => null, scan: () => [] });
  #applied = 0;

  constructor(ledger: Ledger) {
    this.#ledger = ledger;
  }

  /** It can only go forward. */
  at(index: number): MapView {
    while (this.#applied < index) {
      this.#applied += 1;
      const entry = entryAt(this.#ledger, this.#applied);
      for (const change of entry ? applyEntry(entry) : []) this.#map.apply(change);
    }
    return this.#map;
  }
}

const entryAt = ({ parent, initializedAt, entries }: Ledger, index: number): Entry | undefined =>
  parent !== null && index < initializedAt ? entryAt(parent, index) : entries.get(index);

const maps = new WeakMap<Ledger, ReplayedMap>();

export function committedMap(ledger: Ledger): MapView {
  const replayed = maps.get(ledger) ?? new ReplayedMap(ledger);
  maps.set(ledger, replayed);
  return replayed.at(ledger.last);
}

export function cursorIn(map: MapView, handler: string, name: string): LogCursor | null {
  const log = schema.names().at(name).get(map);
  return log === null ? null : mapKeys.cursors(log).at(handler).get(map);
}

/** The logs in which a handler waits for an operator, each with its position. */
export function stoppedLogs(oracle: Oracle, handler: string): ReadonlyMap<string, number> {
  const stopped = new Map<string, number>();
  for (const ledger of oracle.ledgers) {
    const control = valueIn(ledger, handlerKeys.controls().at(handler));
    for (const log of ledger.names) {
      const { retry, position = 0 } = cursorIn(committedMap(ledger), handler, log) ?? {};
      const isStopped = retry?.backoff === null && retry.resumedAt === control?.resumedAt;
      if (isStopped && ledger.pointer(log) === null) stopped.set(log, position);
    }
  }
  return stopped;
}

/** A split copies all letters. Only those in the shard of their log count. */
export function openLetters(oracle: Oracle, handler: string): readonly Letter[] {
  return oracle.ledgers.flatMap((ledger) =>
    valuesIn(ledger, handlerKeys.letters(handler)).filter(({ log }) =>
      hasSlot(ledger.slots(), oracle.find(log)?.slot ?? -1),
    ),
  );
}

/** Each letter that was ever written, closed or not. */
export function allLetters(oracle: Oracle, handler: string): readonly Letter[] {
  const letters = handlerKeys.letters(handler);
  const ids = new Map<Uint8Array, string>();
  for (const version of oracle.ledgers.flatMap((ledger) => ledger.history(LAYER_LOG)))
    for (const [id, value] of itemsOf(version, letters)) ids.set(value, id);
  return Array.from(ids, ([value, id]) => letters.at(id).decode(value));
}
