import type { Identity, Phase } from "../raft/configuration.ts";
import {
  type HardState,
  type Index,
  type NodeId,
  type SleepMark,
  type SnapshotMark,
  toIndex,
} from "../raft/types.ts";
import { type Boot, StorageError } from "./contract.ts";
import type { Sql, SqlValue } from "./database.ts";

/** How many of the last rows are compared with their neighbours at start. */
const checkedRows = 256;
/** A sleeping node checks fewer rows: it stopped cleanly, and it may restart as often as once for each request. */
const checkedRowsAsleep = 8;

export function insertNode(sql: Sql, identity: Identity): void {
  const columns = "one, identity, phase, current_term";
  sql.exec(`INSERT INTO node (${columns}) VALUES (1, ?, 'prepared', 0)`, JSON.stringify(identity));
}

export function updatePhase(sql: Sql, phase: Phase): void {
  sql.exec("UPDATE node SET phase = ?", phase);
}

export function updateHardState(sql: Sql, { currentTerm, votedFor, isRemoved }: HardState): void {
  sql.exec("UPDATE node SET current_term = ?, voted_for = ?", currentTerm, votedFor);
  sql.exec(isRemoved ? "INSERT OR IGNORE INTO removal VALUES (1)" : "DELETE FROM removal");
}

export function updateSleep(sql: Sql, sleep: SleepMark | "awake", notes: string | null): void {
  const mark: Partial<SleepMark> = sleep === "awake" ? {} : sleep;
  const { term = null, leader = null, index = null, round = null, absent } = mark;
  const update = `UPDATE node SET sleep_term = ?, sleep_leader = ?, sleep_index = ?, sleep_round = ?,
                                  sleep_absent = ?, sleep_notes = ?`;
  sql.exec(update, term, leader, index, round, absent?.join() ?? null, notes);
}

export function updateSnapshot(sql: Sql, { index, term, readableIndex }: SnapshotMark): void {
  sql.exec(
    "UPDATE node SET snapshot_index = ?, snapshot_term = ?, readable_index = ?",
    index,
    term,
    readableIndex,
  );
}

type JudgedRow = { snapshot_index: number; readable_index: number; judged_index: number };

/** The snapshot mark's `index` and `readableIndex`, and the index up to which rows were judged. */
export function readJudged(sql: Sql): Record<"index" | "readableIndex" | "judgedIndex", Index> {
  const row = sql.exec<JudgedRow>("SELECT snapshot_index, readable_index, judged_index FROM node").one();
  return {
    index: toIndex(row.snapshot_index),
    readableIndex: toIndex(row.readable_index),
    judgedIndex: toIndex(row.judged_index),
  };
}

export function updateJudged(sql: Sql, judgedIndex: Index): void {
  sql.exec("UPDATE node SET judged_index = ?", judgedIndex);
}

/** The node's state. Throws `StorageError` if it is impossible. */
export function readBoot(sql: Sql): Boot {
  const { notes, ...node } = readNode(sql);
  const { index, term } = node.snapshot;
  const rows = readEnds(sql, index);
  if (rows.last > index && rows.first !== index + 1) throw impossible(`the log begins at ${rows.first}`);
  const { last, lastTerm } = rows.last > index ? rows : { last: index, lastTerm: term };
  if (lastTerm > node.hardState.currentTerm) {
    throw impossible(
      `the last entry is of term ${lastTerm}, after the current one, ${node.hardState.currentTerm}`,
    );
  }
  const sleepMark = isInForce(node, last) ? node.sleepMark : null;
  checkNeighbours(sql, node.snapshot, last - (sleepMark === null ? checkedRows : checkedRowsAsleep));
  const noted = sleepMark !== null && notes !== null && { notes };
  return { ...node, sleepMark, ...noted, lastIndex: toIndex(last), lastTerm };
}

/**
 * Whether the sleep mark is still in force. Within a term, a log that has grown beyond the mark is never cut back to the mark,
 * because at the mark the node held the same log as its leader.
 */
const isInForce = ({ sleepMark, hardState }: StoredNode, lastIndex: number): boolean =>
  sleepMark?.index === lastIndex && sleepMark.term === hardState.currentTerm;

function impossible(message: string): StorageError {
  return new StorageError("impossible-state", message);
}

interface NodeRow extends Record<string, SqlValue> {
  identity: string;
  phase: Phase;
  current_term: number;
  voted_for: NodeId | null;
  sleep_term: number | null;
  sleep_leader: NodeId | null;
  sleep_index: number | null;
  sleep_round: number | null;
  sleep_notes: string | null;
  sleep_absent: string | null;
  snapshot_index: number;
  snapshot_term: number;
  readable_index: number;
  is_removed: number;
}

type StoredNode = Pick<Boot, "identity" | "phase" | "hardState" | "sleepMark" | "snapshot">;

function readNode(sql: Sql): StoredNode & { readonly notes: string | null } {
  const [row] = sql
    .exec<NodeRow>("SELECT *, EXISTS (SELECT 1 FROM removal) AS is_removed FROM node")
    .toArray();
  if (row === undefined) throw impossible("the node has a schema and no identity");
  return {
    identity: parseIdentity(row.identity),
    phase: row.phase,
    hardState: {
      currentTerm: row.current_term,
      votedFor: row.voted_for,
      ...(row.is_removed === 1 && { isRemoved: true }),
    },
    notes: row.sleep_notes,
    sleepMark: toSleepMark(row),
    snapshot: {
      index: toIndex(row.snapshot_index),
      term: row.snapshot_term,
      readableIndex: toIndex(row.readable_index),
    },
  };
}

/** An incomplete mark counts as none: a node that is awake by mistake loses at most an election timeout. */
function toSleepMark(row: NodeRow): SleepMark | null {
  const { sleep_term: term, sleep_leader: leader, sleep_index: index, sleep_round: round } = row;
  if (term === null || leader === null || index === null || round === null) return null;
  const mark = { term, leader, index: toIndex(index), round };
  return row.sleep_absent ? { ...mark, absent: row.sleep_absent.split(",").map(Number) } : mark;
}

function parseIdentity(json: string): Identity {
  try {
    return JSON.parse(json);
  } catch (cause) {
    throw new StorageError("impossible-state", "the identity is not JSON", null, { cause });
  }
}

/** The first and the last of the rows that can be replicated as entries; 0 if there are none. */
function readEnds(sql: Sql, after: Index): { first: number; last: number; lastTerm: number } {
  return sql
    .exec<{ first: number; last: number; lastTerm: number }>(
      `SELECT coalesce((SELECT min(idx) FROM entries WHERE idx > ?1), 0) AS first,
              coalesce((SELECT max(idx) FROM entries), 0) AS last,
              coalesce((SELECT term FROM entries ORDER BY idx DESC LIMIT 1), 0) AS lastTerm`,
      after,
    )
    .one();
}

/**
 * Checks that neighbours after the snapshot have adjacent indexes, and that terms never decrease. An object starts often and
 * its log is long. So this checks only the newest rows, where a fault of the last writes would be. Readers check the rest.
 */
function checkNeighbours(sql: Sql, snapshot: SnapshotMark, after: number): void {
  const rows = sql
    .exec<{ idx: number; term: number }>(
      "SELECT idx, term FROM entries WHERE idx > ? ORDER BY idx",
      Math.max(after, snapshot.index),
    )
    .toArray();
  const odd = rows.find(({ idx, term }, at) => {
    const before = rows[at - 1] ?? { idx: idx - 1, term: snapshot.term };
    return idx !== before.idx + 1 || term < before.term;
  });
  if (odd !== undefined) {
    throw new StorageError(
      "impossible-state",
      `entry ${odd.idx} does not follow the one before`,
      toIndex(odd.idx),
    );
  }
}
