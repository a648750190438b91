import { groupIdAt, SLOTS, slotOf } from "../../../src/log/slot.ts";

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
