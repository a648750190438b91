/** Which keys the new shard of a split begins with (decision 25). */

import type { MapView } from "../../store/map/keys.ts";
import { type Slots, slotsHoldLog } from "../slot.ts";
import type { LogId } from "../types.ts";
import { copiedBySplit } from "./log-keys.ts";
import { ownerOfKey, schema } from "./schema.ts";

/**
 * Returns a filter for one step of the scan of `map`. The new shard gets the contents of the logs in `slots`
 * and of the system logs. It gets the names, states and tails of all logs, because a fork lives in its
 * source's slot. If its name hashes to the new shard, that shard must redirect requests for it.
 *
 * It then applies all entries since the plan, whatever their logs are. They may bring parts of the other
 * logs, but each shard deletes the other one's logs after a split.
 *
 * All new nodes end up with equal maps, whenever they scan. A log's slot never changes, so a key passes this
 * filter always or never. One that never does can only come from an entry, and all apply the same entries.
 */
export function isInheritedBy(slots: Slots, map: MapView): (key: string) => boolean {
  const known = new Map<LogId, boolean>();
  const moves = (log: LogId): boolean => {
    const incarnation = schema.incarnation(log).get(map);
    return incarnation !== null && slotsHoldLog(slots, incarnation);
  };
  return (key) => {
    const log = ownerOfKey(key);
    if (log === null) return true;
    const isMoving = known.get(log) ?? moves(log);
    known.set(log, isMoving);
    return isMoving || describesLog(key, log);
  };
}

const describesLog = (key: string, log: LogId): boolean =>
  copiedBySplit(log).some(({ from, until }) => from <= key && key < until);
