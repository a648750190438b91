/**
 * What a restore knows about each log in a backup, and how it deals with the gaps in a salvage. A *salvage*
 * is a backup that is read from the surviving nodes when a shard has lost its majority (decision 16).
 */

import { type LogId, type LogState, type ProducerTuple, type Seq, toSeq } from "../log/types.ts";
import type { FoundHandler } from "./handlers.ts";

/** A log as it is found in a backup. */
export interface FoundLog {
  /** The name of the log's shard. Ids are only unique within a shard. A fork is in its source's shard. */
  readonly shard: string;
  readonly id: LogId;
  readonly name: string;
  /** Set if the log lost its name to a log in another shard. `name` is then a substitute. */
  readonly isHidden?: true;
  readonly state: LogState;
  readonly deleted: boolean;
  /** The next sequence number. */
  readonly tail: Seq;
  /** The time of the log's last entry. */
  readonly timestamp: number;
  /** The producer that closed the log without appending records, if any. */
  readonly closedBy: ProducerTuple | null;
  /** The positions of consumers, by name. */
  readonly consumers: ReadonlyMap<string, Seq>;
  readonly handlers: readonly FoundHandler[];
  /** Whether a handler keeps a state in the log, even one that `handlers` lacks. */
  readonly hasState: boolean;
  /** Set if a salvage lacks rows, so that a state may not match its position. */
  readonly isSuspect?: true;
  /** The index of the row that holds the log's snapshot, if it has one. */
  readonly snapshotRow: number | null;
  /** The records that come from its archive, in order. */
  readonly archived: readonly RecordRange[];
  /** The backup has every record from this position to the log's tail. */
  readonly denseFrom: number;
  /**
   * Set if a salvage lacks records that the log had. Then `state.earliest` is the first record after them.
   */
  readonly hasGap?: true;
}

/** A range of records in a log. `until` is exclusive. */
export interface RecordRange {
  readonly from: number;
  readonly until: number;
}

/**
 * Trims each log of a salvage to the records after its last gap. A damaged row or a missing segment leaves a
 * gap, but sequence numbers must be dense. Keeping the newest records, and not the oldest, lets producers and
 * readers continue where they were.
 */
export function withoutGaps(logs: readonly FoundLog[]): readonly FoundLog[] {
  const byShard = Map.groupBy(logs, ({ shard }) => shard);
  return [...byShard.values()].flatMap(inShard);
}

function inShard(found: readonly FoundLog[]): readonly FoundLog[] {
  const logs = new Map(found.map((log) => [log.id, log]));
  // A fork shows how far its source went, even if the source's last rows are missing.
  for (const { log: id, until } of found.flatMap(({ state }) => state.fork?.lineage ?? [])) {
    const source = logs.get(id);
    if (source !== undefined && source.tail < until)
      logs.set(id, { ...source, tail: until, denseFrom: until });
  }
  const gapEnd = (log: FoundLog | undefined): number => {
    // If the salvage lacks an ancestor, all records that the fork inherits from it are missing.
    if (log === undefined) return Number.POSITIVE_INFINITY;
    return log.denseFrom > log.state.start ? log.denseFrom : 0;
  };
  return Array.from(logs.values(), (log) => {
    const { state } = log;
    const inherited = (state.fork?.lineage ?? []).map(({ log: id, until }) =>
      Math.min(gapEnd(logs.get(id)), until),
    );
    const earliest = toSeq(Math.max(gapEnd(log), ...inherited));
    return log.deleted || earliest <= state.earliest
      ? log
      : { ...log, state: { ...state, earliest }, hasGap: true };
  });
}
