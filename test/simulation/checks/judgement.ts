import { batchOf, decodeLogEntry } from "../../../src/core/log/entry-codec.ts";
import { type Entry, toIndex } from "../../../src/core/raft/types.ts";
import type { Histories } from "../clients/history.ts";
import type { Bucket } from "../world/bucket.ts";
import type { Machine } from "../world/machine.ts";
import type { Coverage } from "../world/trace.ts";
import { require } from "./finding.ts";
import { liveRows } from "./live-rows.ts";
import type { Oracle } from "./oracle.ts";
import { countReached } from "./reached.ts";
import { Replay } from "./replay.ts";
import { compareLogs } from "./stored-logs.ts";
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
  for (const { storage } of members) compareLogs(storage, replay, last, bucket);
  for (const machine of members) if (machine.storage.isClean === true) requireLiveRows(machine, oracle);
  for (const history of histories.all()) judgeHistory(replay, history);
  judgeBatches(replay, histories.all(), coverage);
  judgeLateness(replay, histories);
}

/**
 * A compacted log holds exactly the rows that may still be needed: so storage is bounded by what is alive.
 */
function requireLiveRows({ id, storage }: Machine, oracle: Oracle): void {
  const { index } = storage.written.snapshot;
  const replay = new Replay(oracle.committed);
  replay.advance(index);
  const { live, spare } = liveRows(replay, index, (at) => oracle.committed(at).entry);
  const everything = Number.MAX_SAFE_INTEGER;
  const rows = storage.rows(toIndex(1), index, everything, everything);
  const there = new Set<number>(rows.map((row) => row.index));
  const obsolete = [...there].filter((row) => !live.has(row) && !spare.has(row));
  const lost = [...live.keys()].filter((row) => !there.has(row));
  require(obsolete.length + lost.length === 0, "what is alive is left", () =>
    `node ${id} of ${index} still has ${obsolete}, and lacks ${lost}`);
  const kept = rows.filter((row) => live.get(row.index) === false && hasRecords(row));
  require(kept.length === 0, "erased means erased", () =>
    `node ${id} of ${index} still has the records of ${kept.map((row) => row.index)}`);
}

function hasRecords({ kind, data }: Entry): boolean {
  return kind === "command" && (batchOf(decodeLogEntry(data))?.records.length ?? 0) > 0;
}
