import type { Identity, Phase } from "../raft/configuration.ts";
import type { HardState, Index, NodeId, SleepMark, SnapshotMark } from "../raft/types.ts";
import { type Boot, StorageError } from "./contract.ts";
import { firstRow, type Sql } from "./database.ts";

/** How many of the last rows are compared with their neighbours at start. */
const checkedRows = 256;
/** A sleeping node checks fewer rows: it stopped cleanly, and it may restart as often as once for each request. */
const checkedRowsAsleep = 8;

export function insertNode(sql: Sql, identity: Identity): void {
  const columns = "one, identity, phase, current_term";
  sql.exec(`INSERT INTO node (${columns}) VALUES (1, ?, 'prepared', 0)`, JSON.stringify(identity));
}

export function updateHardState(sql: Sql, { currentTerm, votedFor, isRemoved }: HardState): void {
  sql.exec("UPDATE node SET current_term = ?, voted_for = ?", currentTerm, votedFor);
  if (isRemoved) sql.exec("INSERT OR IGNORE INTO removal VALUES (1)");
}

export function updateSleep(sql: Sql, sleep: SleepMark | "awake", notes: string | null): void {
  const mark: Partial<SleepMark> = sleep === "awake" ? {} : sleep;
  const { term = null, leader = null, index = null, round = null, absent } = mark;
  const update = `UPDATE node SET sleep_term = ?, sleep_leader = ?, sleep_index = ?, sleep_round = ?,
                                  sleep_absent = ?, sleep_notes = ?`;
  sql.exec(update, term, leader, index, round, absent?.join() ?? null, notes);
}

export function updateSnapshot(sql: Sql, { index, term, readableIndex }: SnapshotMark): void {
  const update = "UPDATE node SET snapshot_index = ?, snapshot_term = ?, readable_index = ?";
  sql.exec(update, index, term, readableIndex);
}

/** The snapshot mark's `index` and `readableIndex`, and the index up to which rows were judged. */
export function readJudged(sql: Sql) {
  const columns = `snapshot_index AS "index", readable_index AS readableIndex, judged_index AS judgedIndex`;
  return sql
    .exec<Record<"index" | "readableIndex" | "judgedIndex", Index>>(`SELECT ${columns} FROM node`)
    .one();
}

/** The node's state. Throws `StorageError` if it is impossible. */
export function readBoot(sql: Sql): Boot {
  const row = firstRow<NodeRow>(sql, "SELECT *, EXISTS (SELECT 1 FROM removal) AS is_removed FROM node");
  if (row === null) throw impossible("the node has a schema and no identity");
  const { phase, current_term: currentTerm, voted_for: votedFor, sleep_notes: notes } = row;
  const identity = parseJson<Identity>(row.identity, "the identity");
  const hardState: HardState = { currentTerm, votedFor, ...(row.is_removed === 1 && { isRemoved: true }) };
  const snapshot = { index: row.snapshot_index, term: row.snapshot_term, readableIndex: row.readable_index };
  const { lastIndex, lastTerm } = readEnd(sql, snapshot);
  if (lastTerm > currentTerm)
    throw impossible(`the last entry is of term ${lastTerm}, after the current one, ${currentTerm}`);
  const sleepMark = sleepMarkInForce(row, lastIndex);
  checkNeighbours(sql, snapshot, lastIndex - (sleepMark === null ? checkedRows : checkedRowsAsleep));
  const noted = sleepMark !== null && notes !== null && { notes };
  return { identity, phase, hardState, sleepMark, snapshot, ...noted, lastIndex, lastTerm };
}

function impossible(message: string, index: Index | null = null): StorageError {
  return new StorageError("impossible-state", message, index);
}

interface NodeRow {
  identity: string;
  phase: Phase;
  current_term: number;
  voted_for: NodeId | null;
  sleep_term: number | null;
  sleep_leader: NodeId | null;
  sleep_index: Index | null;
  sleep_round: number | null;
  sleep_notes: string | null;
  sleep_absent: string | null;
  snapshot_index: Index;
  snapshot_term: number;
  readable_index: Index;
  is_removed: number;
}

/**
 * The sleep mark, if it is still in force. Within a term, a log that has grown beyond the mark is never cut back to the mark,
 * because at the mark the node held the same log as its leader. An incomplete mark counts as none: a node that is awake by
 * mistake loses at most an election timeout.
 */
function sleepMarkInForce(row: NodeRow, lastIndex: Index): SleepMark | null {
  const { sleep_term: term, sleep_leader: leader, sleep_index: index, sleep_round: round } = row;
  if (term !== row.current_term || index !== lastIndex || leader === null || round === null) return null;
  const mark = { term, leader, index, round };
  return row.sleep_absent ? { ...mark, absent: row.sleep_absent.split(",").map(Number) } : mark;
}

function parseJson<T>(json: string, what: string): T {
  try {
    return JSON.parse(json);
  } catch (cause) {
    throw new StorageError("impossible-state", `${what} is not JSON`, null, { cause });
  }
}

/** The last entry of the log. Throws `StorageError` if the rows after the snapshot begin too late. */
function readEnd(sql: Sql, { index, term }: SnapshotMark): Pick<Boot, "lastIndex" | "lastTerm"> {
  const query = `SELECT coalesce((SELECT min(idx) FROM entries WHERE idx > ?1), 0) AS first,
                        coalesce((SELECT max(idx) FROM entries), 0) AS last,
                        coalesce((SELECT term FROM entries ORDER BY idx DESC LIMIT 1), 0) AS lastTerm`;
  const { first, last, lastTerm } = sql
    .exec<{ first: Index; last: Index; lastTerm: number }>(query, index)
    .one();
  if (last <= index) return { lastIndex: index, lastTerm: term };
  if (first !== index + 1) throw impossible(`the log begins at ${first}`);
  return { lastIndex: last, lastTerm };
}

/**
 * Checks that neighbours after the snapshot have adjacent indexes, and that terms never decrease. An object starts often and
 * its log is long. So this checks only the newest rows, where a fault of the last writes would be. Readers check the rest.
 */
function checkNeighbours(sql: Sql, snapshot: SnapshotMark, after: number): void {
  const query = "SELECT idx, term FROM entries WHERE idx > ? ORDER BY idx";
  const rows = sql.exec<{ idx: Index; term: number }>(query, Math.max(after, snapshot.index)).toArray();
  const odd = rows.find(({ idx, term }, at) => {
    const before = rows[at - 1] ?? { idx: idx - 1, term: snapshot.term };
    return idx !== before.idx + 1 || term < before.term;
  });
  if (odd !== undefined) throw impossible(`entry ${odd.idx} does not follow the one before`, odd.idx);
}
