/**
 * The node's own row, with its identity, term, vote, snapshot index and sleep state, and the checks at
 * startup. A node that trusted a damaged term or vote could vote twice in one term, so the row has a
 * checksum.
 */

import type { Identity, Phase } from "../../core/raft/configuration.ts";
import type { HardState, Index, NodeId, SleepState, SnapshotMetadata } from "../../core/raft/types.ts";
import { type Boot, StorageError } from "./contract.ts";
import type { Sql } from "./database.ts";
import {
  checksumOfValues,
  HEADER_COLUMNS,
  hasIntactHeader,
  readHeaders,
  rowsOf,
  toHeader,
} from "./sqlite-header.ts";

/** How many of the newest rows are verified at startup. */
const CHECKED_ROWS = 256;
/** A sleeping node verifies fewer rows, because it stopped cleanly and may restart for every request. */
const CHECKED_ROWS_ASLEEP = 8;

/** The columns of the table `node` that its checksum covers. */
interface NodeColumns {
  readonly identity: string;
  readonly phase: Phase;
  readonly current_term: number;
  readonly voted_for: NodeId | null;
  readonly sleep_term: number | null;
  readonly sleep_leader: NodeId | null;
  readonly sleep_index: Index | null;
  readonly sleep_round: number | null;
  readonly sleep_hints: string | null;
  readonly sleep_absent: string | null;
  readonly snapshot_index: Index;
  readonly snapshot_term: number;
  readonly readable_index: Index;
  readonly collected_index: Index;
  readonly swept_index: Index;
  readonly step_sum: number;
  readonly is_removed: number;
}

interface NodeRow extends NodeColumns {
  readonly checksum: number;
  readonly damage: string | null;
}

const checksumOf = ({ checksum: _, damage: _damage, ...columns }: NodeRow): number =>
  checksumOfValues(Object.values(columns));

export function insertNode(sql: Sql, identity: Identity): void {
  const columns = "one, identity, phase, current_term";
  sql.exec(`INSERT INTO node (${columns}) VALUES (1, ?, 'prepared', 0)`, JSON.stringify(identity));
  sql.exec("UPDATE node SET checksum = ?", checksumOf(readUnchecked(sql)));
}

function readUnchecked(sql: Sql): NodeRow {
  const [row]: NodeRow[] = sql.exec<never>("SELECT * FROM node").toArray();
  if (row === undefined) throw damaged("the node has a schema and no identity");
  return row;
}

/** The node's own row. Throws `StorageError` if it is damaged. */
export const readNode = (sql: Sql): NodeRow => checked(readUnchecked(sql));

function checked(row: NodeRow): NodeRow {
  if (checksumOf(row) !== row.checksum) throw damaged("the row with the node's term and vote is damaged");
  return row;
}

/** Changes the node's own row. The row is checked first, so that the new checksum hides no damage. */
export function updateNode(sql: Sql, changes: Partial<NodeColumns>): void {
  const checksum = checksumOf({ ...readNode(sql), ...changes });
  const assignments = Object.keys(changes).map((name) => `${name} = ?`);
  sql.exec(`UPDATE node SET ${assignments}, checksum = ?`, ...Object.values(changes), checksum);
}

export function updateHardState(sql: Sql, { currentTerm, votedFor, isRemoved }: HardState): void {
  updateNode(sql, { current_term: currentTerm, voted_for: votedFor, ...(isRemoved && { is_removed: 1 }) });
}

export function updateSleep(sql: Sql, sleep: SleepState | "awake", hints: string | null): void {
  const state: Partial<SleepState> = sleep === "awake" ? {} : sleep;
  updateNode(sql, {
    sleep_term: state.term ?? null,
    sleep_leader: state.leader ?? null,
    sleep_index: state.index ?? null,
    sleep_round: state.round ?? null,
    sleep_absent: state.absent?.join() ?? null,
    sleep_hints: hints,
  });
}

export function updateSnapshot(sql: Sql, { index, term, readableIndex }: SnapshotMetadata): void {
  updateNode(sql, { snapshot_index: index, snapshot_term: term, readable_index: readableIndex });
}

/** Implements `Storage.load` for a node that has a schema. */
export function readBoot(sql: Sql): Boot {
  const row = readUnchecked(sql);
  const { phase, current_term: currentTerm, voted_for: votedFor, sleep_hints: hints } = row;
  const identity = parseIdentity(row.identity);
  const hardState: HardState = { currentTerm, votedFor, ...(row.is_removed === 1 && { isRemoved: true }) };
  const snapshot = { index: row.snapshot_index, term: row.snapshot_term, readableIndex: row.readable_index };
  const { lastIndex, lastTerm } = readEnd(sql, snapshot);
  const sleepState = sleepStateInForce(row, lastIndex);
  const hinted = sleepState !== null && hints !== null && { hints };
  const boot = { identity, phase, hardState, sleepState, snapshot, ...hinted, lastIndex, lastTerm };
  if (row.damage !== null) return { ...boot, damage: row.damage };
  checked(row);
  checkEnd(sql, boot);
  return boot;
}

function damaged(message: string, index: Index | null = null): StorageError {
  return new StorageError("damaged", message, index);
}

/**
 * The stored sleep state, if it still applies. A new term or a new entry cancels it without a write to this
 * row. A truncation can't revive it: the node's log matched the leader's up to the sleep index, so later
 * entries of that term come from the same leader, which never removes them.
 *
 * An incomplete state is ignored. A node that is awake by mistake loses at most an election timeout.
 */
function sleepStateInForce(row: NodeRow, lastIndex: Index): SleepState | null {
  const { sleep_term: term, sleep_leader: leader, sleep_index: index, sleep_round: round } = row;
  if (term !== row.current_term || index !== lastIndex || leader === null || round === null) return null;
  const sleep = { term, leader, index, round };
  return row.sleep_absent ? { ...sleep, absent: row.sleep_absent.split(",").map(Number) } : sleep;
}

function parseIdentity(json: string): Identity {
  try {
    return JSON.parse(json);
  } catch (cause) {
    throw new StorageError("damaged", "the identity is not JSON", null, { cause });
  }
}

/** The last index and term. If the last header is damaged, the term comes from the row before it. */
function readEnd(sql: Sql, { index, term }: SnapshotMetadata): Pick<Boot, "lastIndex" | "lastTerm"> {
  const query = `SELECT ${HEADER_COLUMNS} FROM entries WHERE idx > ? ORDER BY idx DESC LIMIT 2`;
  const rows = rowsOf(sql, query, index);
  const [intact] = rows.filter(hasIntactHeader).map(toHeader);
  return { lastIndex: (rows[0]?.[0] as Index | undefined) ?? index, lastTerm: intact?.term ?? term };
}

/**
 * Checks that the rows after the snapshot have consecutive indexes, and that their terms never decrease. An
 * object starts often and its log is long, so this covers only the newest rows, where a faulty last write
 * would show. Reads and the scrubber verify the rest.
 */
function checkEnd(sql: Sql, { hardState, sleepState, snapshot, lastIndex, lastTerm }: Boot): void {
  if (lastTerm > hardState.currentTerm)
    throw damaged(`the last entry is of term ${lastTerm}, after the current one, ${hardState.currentTerm}`);
  const after = Math.max(
    snapshot.index,
    lastIndex - (sleepState === null ? CHECKED_ROWS : CHECKED_ROWS_ASLEEP),
  );
  const rows = readHeaders(sql, "WHERE idx > ? ORDER BY idx", after);
  const misplaced = rows.find(({ idx, term }, at) => {
    const before = rows[at - 1] ?? { idx: after, term: snapshot.term };
    return idx !== before.idx + 1 || term < before.term;
  });
  if (misplaced !== undefined)
    throw damaged(`entry ${misplaced.idx} does not follow the one before`, misplaced.idx);
}
