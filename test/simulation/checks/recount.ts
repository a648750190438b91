import { ALIASES_LOG, LAYER_LOG, LAYER_PREFIX, systemLogs } from "../../../src/log/limits.ts";
import { APP_SNAPSHOT_KEY, ITEM_BYTES, producerBytes } from "../../../src/log/metadata.ts";
import { allSlots, hasSlot, type Slots, slotOf, slotOfLog, slotsHoldLog } from "../../../src/log/slot.ts";
import type { LogHead } from "../../../src/log/state-machine/ranges.ts";
import { MapReads } from "../../../src/log/state-machine/reads.ts";
import { schema } from "../../../src/log/state-machine/schema.ts";
import { chargedBytes, LAYER_KEY_BYTES } from "../../../src/log/state-machine/usage.ts";
import { sweepDueAt } from "../../../src/log/sweep.ts";
import type { LogId } from "../../../src/log/types.ts";
import { firstNeededSeq } from "../../../src/log/view.ts";
import type { MapView } from "../../../src/store/map/keys.ts";
import { require } from "./finding.ts";

/** Throws unless the counters and the due keys of a shard's own logs follow from its other keys. */
export function checkBookkeeping(map: MapView, slots = allSlots): void {
  const view = new MapReads(map);
  const heads = view
    .heads([...schema.names().ids(map)])
    .filter((head) => slotsHoldLog(slots, head.incarnation));
  const counters = [...schema.usage().scan(map)].filter(([, { slot }]) => hasSlot(slots, slot));
  const living = heads.filter(({ incarnation: { deleted, name } }) => !deleted && !systemLogs.includes(name));
  requireSame(
    "bytes",
    counters.map(([name, usage]) => [name, chargedBytes(usage)]),
    [...recountBytes(view, heads, slots)],
  );
  requireSame(
    "logs",
    counters.flatMap(([name, { logs }]) => Array(logs).fill(name)),
    living.map(({ incarnation }) => incarnation.name),
  );
  const dueKeys = [...schema.sweeps().ids(map)].filter(([, id]) => {
    const log = view.incarnationOf(id);
    return log === null || log.deleted || slotsHoldLog(slots, log);
  });
  const times = living.map((head) => [sweepDueAt({ ...head, view }), head.incarnation.id]);
  requireSame(
    "due keys",
    dueKeys,
    times.filter(([time]) => time !== null),
  );
}

function requireSame(what: string, ...lists: readonly (readonly unknown[])[]): void {
  const [stored, recounted] = lists.map((list) => list.map(String).sort().join(" "));
  require(stored === recounted, "what is alive is left", () =>
    `the ${what} are ${stored}, but a recount finds ${recounted}`);
}

/** A key of `LAYER_LOG` that belongs to a log has that log's name as its third word. */
const logOfKey = (key: string): string => key.split(" ")[2] ?? "";

/** The only key that handlers keep in a log's metadata for free. */
const isFree = (key: string): boolean => key.startsWith(LAYER_PREFIX) && key.endsWith(" accepted");

function recountBytes(view: MapReads, heads: readonly LogHead[], slots: Slots): Map<string, number> {
  const sums = new Map<string, number>();
  const add = (name: string, bytes: number) => sums.set(name, (sums.get(name) ?? 0) + bytes);
  const isOwn = (name: string): boolean => {
    const log = view.incarnation(name);
    return name !== "" && hasSlot(slots, log === null ? slotOf(name) : slotOfLog(log));
  };
  for (const head of heads) {
    const { id, name } = head.incarnation;
    for (const [key, { value }] of schema.metadata(id).scan(view.map)) {
      const ofHandler = isFree(key) ? 0 : LAYER_KEY_BYTES + key.length + value.length;
      const ofClient = ITEM_BYTES + (key === APP_SNAPSHOT_KEY ? value.length : 0);
      if (name === LAYER_LOG && isOwn(logOfKey(key))) add(logOfKey(key), ofHandler);
      if (name === ALIASES_LOG && hasSlot(slots, slotOf(key))) add(`${key}#alias`, ITEM_BYTES);
      if (!systemLogs.includes(name)) add(name, key.startsWith(LAYER_PREFIX) ? ofHandler : ofClient);
    }
    if (systemLogs.includes(name)) continue;
    add(name, ITEM_BYTES * (1 + [...schema.removals(id).ids(view.map)].length) + recordBytes(head, view));
    for (const producer of new Set(Array.from(schema.producers(id).ids(view.map), ([one]) => one)))
      add(name, producerBytes(producer));
  }
  return sums;
}

/** It asks the forks what they need, where the counters look at what is stored. */
function recordBytes({ incarnation: { id, state, deleted }, tail }: LogHead, view: MapReads): number {
  const needed = firstNeededSeq(id, view);
  const segment = view.segments(id, 0, Infinity).find(({ until }) => until > needed);
  if (segment === undefined) {
    const batches = [...schema.batches(id).values(view.map)].filter((one) => one.start + one.count > needed);
    return batches.reduce((sum, { records }) => sum + records.length, 0);
  }
  if (!deleted && segment.until > state.earliest) return tail.bytes - state.trimmedBytes;
  const length = segment.blocks.reduce((sum, block) => sum + block.length, 0);
  return tail.bytes - segment.bytes + Math.min(length, segment.bytes) - gapBytes(id, view);
}

/** The bytes that are missing after a log's first segment. */
function gapBytes(id: LogId, view: MapReads): number {
  const pieces = [
    ...view
      .segments(id, 0, Infinity)
      .map(({ bytes, blocks }) => ({ bytes, length: blocks.reduce((sum, block) => sum + block.length, 0) })),
    ...Array.from(schema.batches(id).values(view.map), ({ bytes, records: { length } }) => ({
      bytes,
      length,
    })),
    { bytes: view.tail(id).bytes, length: 0 },
  ];
  return pieces.reduce(
    (sum, { bytes, length }, at) => sum + Math.max(0, bytes - length - (pieces[at - 1]?.bytes ?? bytes)),
    0,
  );
}
