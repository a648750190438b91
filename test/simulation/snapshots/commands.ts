/** A small state machine. A command is a list of changes, and several commands can form a transaction. */

import type { MapChange } from "../../../src/base/map-change.ts";
import { pack, toBytes, toList, toText, unpack } from "../../../src/base/packed.ts";
import type { Entry } from "../../../src/raft/types.ts";
import type { StateMachine } from "../../../src/store/engine.ts";
import type { KeyValue } from "../../../src/store/map/keys.ts";
import { payloadIn } from "../../support/store/changes.ts";
import type { SnapshotWorld } from "./plan.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** The commands of one transaction, which usually has only one. */
export function drawTransaction(world: SnapshotWorld): readonly Uint8Array[] {
  const length = world.random.pick([1, 1, 1, 2, 3]);
  const drawChanges = () => Array.from({ length: world.random.between(1, 3) }, () => drawChange(world));
  return Array.from({ length }, (_, at) => pack([at < length - 1, ...drawChanges()]));
}

function drawChange({ random, plan }: SnapshotWorld): readonly unknown[] {
  const number = 100 + random.below(plan.keys);
  if (random.chance(0.05)) return ["delete-range", `k${number}`, `k${number + random.between(1, 10)}`];
  if (random.chance(0.15)) return ["delete", `k${number}`];
  // A few values are larger than a page and than a chunk.
  return ["put", `k${number}`, encoder.encode(`${random.below(1e9)}`.repeat(random.chance(0.03) ? 25 : 1))];
}

export const continues = ({ kind, data }: Entry): boolean => kind === "command" && unpack(data)[0] === true;

export const machine: StateMachine = {
  apply: changesOf,
  continues,
  payloadOf: (entry) => payloadIn(changesOf(entry)),
};

function changesOf({ kind, data }: Entry): readonly MapChange[] {
  return kind === "command" ? unpack(data).slice(1).map(toChange) : [];
}

function toChange(packed: unknown): MapChange {
  const [kind, first, operand] = toList(packed);
  const key = toText(first);
  if (kind === "put") return { kind, key, value: toBytes(operand) };
  return kind === "delete" ? { kind, key } : { kind: "delete-range", from: key, until: toText(operand) };
}

/** The model of the map, which shares no code with the store. */
export type PlainMap = ReadonlyMap<string, string>;

export const plainMapOf = (items: Iterable<KeyValue>): PlainMap =>
  new Map(Array.from(items, ([key, value]) => [key, decoder.decode(value)]));

export const afterEntry = (before: PlainMap, entry: Entry): PlainMap =>
  afterChanges(before, changesOf(entry));

export function afterChanges(before: PlainMap, changes: readonly MapChange[]): PlainMap {
  const map = new Map(before);
  for (const change of changes) {
    if (change.kind === "put") map.set(change.key, decoder.decode(change.value));
    else if (change.kind === "delete") map.delete(change.key);
    else for (const key of map.keys()) if (change.from <= key && key < change.until) map.delete(key);
  }
  return map;
}
