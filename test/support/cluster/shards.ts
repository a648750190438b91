import {
  firstSlotOf,
  hasSlot,
  SHARDS_MAX,
  SLOTS,
  type Slots,
  shardIdAt,
  slotOf,
} from "../../../src/log/slot.ts";
import { statusOf } from "./requests.ts";

/** A shard of `main`, with its present slots. */
export interface Shard extends Slots {
  readonly id: string;
}

/** The shards that the status lists now, in the order of their slots. */
export async function shardsNow(url: string): Promise<readonly Shard[]> {
  const { shards = [{ id: "0" }] } = await statusOf(url);
  const firsts = shards.map(({ id }) => firstSlotOf(`~${id}`)).toSorted((a, b) => a - b);
  return firsts.map((from, at) => ({ id: shardIdAt(from), from, until: firsts[at + 1] ?? SLOTS }));
}

/** The shard that has a slot now. */
export const shardWith = async (url: string, slot: number): Promise<Shard> =>
  (await shardsNow(url)).reduce((found, shard) => (hasSlot(shard, slot) ? shard : found));

/** The first of the shards with the most slots. */
export const widestOf = (shards: readonly Shard[]): Shard =>
  shards.reduce((widest, shard) => (shard.until - shard.from > widest.until - widest.from ? shard : widest));

/**
 * A name for a log whose slot is just after `slot`. If a shard begins there, no split takes the log from it.
 */
export function nameAfter(slot: number, prefix: string): string {
  const slots = { from: slot, until: slot + SLOTS / SHARDS_MAX / 2 };
  for (let at = 0; ; at += 1) if (hasSlot(slots, slotOf(`${prefix}-${at}`))) return `${prefix}-${at}`;
}

/** The ids of the shards of a cluster that has `count` of them. */
export const shardIds = (count: number): readonly string[] =>
  Array.from({ length: count }, (_, at) => shardIdAt((at * SLOTS) / count));

/** The id of the shard that holds a log which is not a fork. */
export const shardOfLog = (name: string, count: number): string =>
  shardIdAt(slotOf(name) - (slotOf(name) % (SLOTS / count)));

/** The name of a shard of `main`. */
export const shardName = (id: string): string => (id === "0" ? "main" : `main~${id}`);

/** The query that chooses a shard. The first shard needs none. */
export const shardQuery = (id: string): string => (id === "0" ? "" : `?shard=${id}`);
