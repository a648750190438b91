import { MapReads } from "../../../src/log/state-machine/reads.ts";
import { toIndex } from "../../../src/raft/types.ts";
import type { Histories } from "../clients/history.ts";
import type { Bucket } from "../world/bucket.ts";
import type { Machine } from "../world/machine.ts";
import type { Coverage } from "../world/trace.ts";
import { require } from "./finding.ts";
import { requireLiveKeys } from "./live-keys.ts";
import type { Oracle } from "./oracle.ts";
import { countReached } from "./reached.ts";
import { checkBookkeeping } from "./recount.ts";
import { Replay } from "./replay.ts";
import { compareLogs, compareProducers } from "./stored-logs.ts";
import { judgeBatches, judgeHistory, judgeLateness } from "./verdicts.ts";

/** Checks all answers to clients, and the logs of the members in the end, by the committed entries. */
export function judge(
  oracle: Oracle,
  coverage: Coverage,
  members: readonly Machine[],
  bucket: Bucket,
  histories: Histories,
): void {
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
