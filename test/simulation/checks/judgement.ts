import { MapReads } from "../../../src/log/state-machine/reads.ts";
import { toIndex } from "../../../src/raft/types.ts";
import type { Ground } from "../clients/client.ts";
import type { Machine } from "../world/machine.ts";
import { require } from "./finding.ts";
import { requireLiveKeys } from "./live-keys.ts";
import { countReached } from "./reached.ts";
import { checkBookkeeping } from "./recount.ts";
import { Replay } from "./replay.ts";
import { compareLogs, compareProducers } from "./stored-logs.ts";
import { judgeBatches, judgeHistory, judgeLateness } from "./verdicts.ts";

const EVENTS_BETWEEN_AUDITS = 250;

/** Now and then compares a node's map with the committed entries, up to the last one that it has applied. */
export function audit({ world: { scheduler, oracle }, machines, bucket }: Ground, replay: Replay): void {
  if (scheduler.events % EVENTS_BETWEEN_AUDITS !== 0) return;
  const { storage } = machines[(scheduler.events / EVENTS_BETWEEN_AUDITS) % machines.length] as Machine;
  const { map, appliedIndex } = storage.store;
  // A part of a snapshot can't be compared.
  if (map === null) return;
  replay.advance(oracle.commits.last);
  compareLogs(new MapReads(map), replay, appliedIndex, bucket);
  if (appliedIndex === oracle.commits.last) requireLiveKeys(map, replay, appliedIndex);
}

/** Checks all answers to clients, and the logs of the members in the end, by the committed entries. */
export function judge({ world, bucket, histories }: Ground, members: readonly Machine[]): void {
  const { oracle, coverage } = world;
  const last = toIndex(oracle.commits.last);
  const replay = new Replay(oracle.committed);
  replay.advance(last);
  countReached(replay, coverage);
  for (const { name, storage } of members) {
    const { map } = storage.store;
    require(map !== null, "equal maps", () => `${name} has none`);
    oracle.maps.check(name, storage.store);
    compareLogs(new MapReads(map), replay, last, bucket);
    compareProducers(new MapReads(map), replay);
    requireLiveKeys(map, replay, last);
    checkBookkeeping(map);
  }
  for (const history of histories.all()) judgeHistory(replay, history);
  judgeBatches(replay, histories.all(), coverage);
  judgeLateness(replay, histories);
}
