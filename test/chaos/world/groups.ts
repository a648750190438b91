import {
  firstSlotOf,
  groupIdAt,
  groupsMax,
  hasSlot,
  SLOTS,
  type Slots,
  slotOf,
} from "../../../src/core/log/slot.ts";
import { statusOf } from "../../cluster/requests.ts";

/** A group of `main`, with its present slots. */
export interface Group extends Slots {
  readonly id: string;
}

/** The groups that the status lists now, in the order of their slots. */
export async function groupsNow(url: string): Promise<readonly Group[]> {
  const { groups = [{ id: "0" }] } = await statusOf(url);
  const firsts = groups.map(({ id }) => firstSlotOf(`~${id}`)).toSorted((a, b) => a - b);
  return firsts.map((from, at) => ({ id: groupIdAt(from), from, until: firsts[at + 1] ?? SLOTS }));
}

/** The group that has a slot now. */
export const groupWith = async (url: string, slot: number): Promise<Group> =>
  (await groupsNow(url)).reduce((found, group) => (hasSlot(group, slot) ? group : found));

/** The first of the groups with the most slots. */
export const widestOf = (groups: readonly Group[]): Group =>
  groups.reduce((widest, group) => (group.until - group.from > widest.until - widest.from ? group : widest));

/** A name for a log whose slot is just after `slot`. If a group begins there, no split takes the log from it. */
export function nameAfter(slot: number, prefix: string): string {
  const slots = { from: slot, until: slot + SLOTS / groupsMax / 2 };
  for (let at = 0; ; at += 1) if (hasSlot(slots, slotOf(`${prefix}-${at}`))) return `${prefix}-${at}`;
}

/** The ids of the groups of a cluster that has `count` of them. */
export const groupIds = (count: number): readonly string[] =>
  Array.from({ length: count }, (_, at) => groupIdAt((at * SLOTS) / count));

/** The id of the group that holds a log which is not a fork. */
export const groupOfLog = (name: string, count: number): string =>
  groupIdAt(slotOf(name) - (slotOf(name) % (SLOTS / count)));

/** The name of a group of `main`. */
export const groupName = (id: string): string => (id === "0" ? "main" : `main~${id}`);

/** The query that chooses a group. The first group needs none. */
export const groupQuery = (id: string): string => (id === "0" ? "" : `?group=${id}`);
