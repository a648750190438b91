import type { PageResult, PageStart, QueryResult } from "../../../src/protocol/transport/requests.ts";
import { recordsIn } from "../clients/payload.ts";
import { Finding } from "./finding.ts";
import type { Replay } from "./replay.ts";
import type { ReplayedIncarnation } from "./replayed-incarnation.ts";

/** What a node showed of a log. */
export interface LogObservation {
  readonly name: string;
  readonly from: PageStart;
  /** Up to which Raft index it showed it. */
  readonly index: number;
  readonly result: QueryResult;
}

/**
 * A node that shows a log as of an index shows the result of the entries up to there. Of a fork it shows the
 * records of its source first, and then its own.
 */
export function checkObservation(replay: Replay, { name, from, index, result }: LogObservation): void {
  const incarnation = replay.incarnation(name, index);
  const wrong = (what: string): Finding =>
    new Finding("as of an index", `${name} at entry ${index}: ${what}`);
  if (incarnation === null || !incarnation.isPresentAt(index)) {
    const expected =
      incarnation?.isDeleted === true && incarnation.isHeldAt(index) ? "log-gone" : "log-not-found";
    if (result.kind !== expected) throw wrong(`${result.kind}, not ${expected}`);
    return;
  }
  if (result.kind !== "page") throw wrong(result.kind);
  const problem = problemOf(result, from, incarnation, index);
  if (problem !== null) throw wrong(problem);
}

function problemOf(
  page: PageResult,
  start: PageStart,
  incarnation: ReplayedIncarnation,
  index: number,
): string | null {
  const version = incarnation.at(index);
  if (version === null || page.log !== incarnation.id) return `incarnation ${page.log}`;
  const { tail, earliest, closed } = version;
  if (page.tail !== tail || page.earliest !== earliest || page.state.closed !== closed)
    return `[${page.earliest}, ${page.tail}), not [${earliest}, ${tail})`;
  const { from, next, complete, batches } = page;
  const snapshot = start.at === "snapshot" ? incarnation.appSnapshot(index) : undefined;
  if (page.snapshot?.before !== snapshot?.before || String(page.snapshot?.value) !== String(snapshot?.value))
    return `has the snapshot before ${page.snapshot?.before}`;
  if (from !== (snapshot?.before ?? beginning(start, incarnation, earliest, tail)))
    return `begins at ${from}`;
  if (from < earliest) return batches.length === 0 ? null : "shows trimmed records";
  const isWhole = complete === next >= tail && (from >= tail || next > from);
  const records = recordsIn(batches, from, next);
  const isSame =
    records.length === next - from && records.every((it, i) => it === incarnation.records[from + i]);
  return isWhole && isSame ? null : `[${from}, ${next}) shows ${records.length} records`;
}

function beginning(
  start: PageStart,
  incarnation: ReplayedIncarnation,
  earliest: number,
  tail: number,
): number {
  switch (start.at) {
    case "seq":
      return Math.max(start.seq, earliest);
    case "earliest":
      return earliest;
    case "tail":
      return tail;
    case "snapshot":
      return incarnation.firstEver;
    case "last":
      return Math.max(earliest, tail - start.count);
    case "time":
      throw new Error("no reader of the simulation begins at a time");
  }
}
