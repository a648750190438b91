/** A state machine for tests of the store: each entry is a list of changes. Values are text. */

import type { MapChange, Payload } from "../../../src/base/map-change.ts";
import { pack, unpack } from "../../../src/base/packed.ts";
import { defaultStoreOptions, type StoreOptions } from "../../../src/base/store-options.ts";
import { createEntry } from "../../../src/raft/messages.ts";
import { type Entry, toIndex } from "../../../src/raft/types.ts";
import type { LogPins } from "../../../src/store/compaction-limit.ts";
import type { StateMachine, StorageEngine } from "../../../src/store/engine.ts";
import { AFTER_KEYS, type MapView } from "../../../src/store/map/keys.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export const bytesOf = (text: string): Uint8Array => encoder.encode(text);
export const textOf = (bytes: Uint8Array | null): string | null => bytes && decoder.decode(bytes);

export const put = (key: string, value: string): MapChange => ({ kind: "put", key, value: bytesOf(value) });
export const remove = (key: string): MapChange => ({ kind: "delete", key });
export const removePrefix = (from: string): MapChange => ({
  kind: "delete-range",
  from,
  until: from + AFTER_KEYS,
});

export const entryOf = (index: number, changes: readonly MapChange[], term = 1): Entry =>
  createEntry(toIndex(index), term, "command", pack(changes));

export const changesIn = ({ data }: Entry) => unpack(data) as readonly MapChange[];

/** An entry with this change is followed by another of its transaction. The range is empty. */
export const more: MapChange = { kind: "delete-range", from: "+", until: "+" };

/** If the first change is a put, its value can go into a blob. That value must be a view on the entry. */
export function payloadIn([first, ...others]: readonly MapChange[]): Payload | null {
  if (first?.kind !== "put") return null;
  const { key, value } = first;
  return { key, bytes: value.subarray(1), encodeValue: () => value, otherChanges: () => others };
}

export const machine: StateMachine = {
  payloadOf: (entry) => payloadIn(changesIn(entry)),
  apply: changesIn,
  continues: (entry) => changesIn(entry).some((one) => one.kind === "delete-range" && one.until === "+"),
};

export const contents = (map: MapView, from = "", until = AFTER_KEYS) =>
  Array.from(map.scan(from, until), ([key, value]) => [key, textOf(value)]);

/** Writes one entry, and commits it. */
export function change(store: StorageEngine, ...changes: readonly MapChange[]): void {
  store.write({ entries: [entryOf(store.log.lastIndex + 1, changes)] });
  store.commit(store.log.lastIndex);
}

/** Takes steps until there is nothing to do. */
export function settle(store: StorageEngine, pins: LogPins = {}): void {
  for (let steps = 0; store.step(pins); steps += 1)
    if (steps === 10_000) throw new Error("The background work does not end.");
}

export function checkpoint(store: StorageEngine, pins: LogPins = {}): void {
  store.requestCheckpoint();
  settle(store, pins);
}

/** Options with which a few keys fill many pages, and a checkpoint takes many steps. */
export const tiny: StoreOptions = {
  ...defaultStoreOptions,
  pageBytes: 200,
  stepBytes: 600,
  rowBytes: 1_000,
  spareRows: 128,
};

/** A log with these options keeps nothing that its pages have. */
export const shortLog: StoreOptions = { ...tiny, catchUpMax: { rows: 0, bytes: 0 } };

/** Large values then go into pages, as states do, and all that a snapshot brings. */
export const noBlobs = { blobBytesMin: Number.POSITIVE_INFINITY };

/** Takes a checkpoint, and drops the whole log. */
export function vacuum(store: StorageEngine): void {
  store.requestVacuum();
  settle(store);
}
