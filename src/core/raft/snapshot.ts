/**
 * Log compaction, and snapshots for followers that lack compacted entries (paper §7, decision 6).
 *
 * The log is also the database, so there is no separate snapshot file. Each entry is stored as a row, and a
 * snapshot is simply the rows that compaction has left. A follower installs and commits each chunk as it
 * arrives. Its commit index is therefore all the progress there is to track, and a transfer can continue
 * after a restart or under a new leader.
 */
import { chunkChecksum, type InstallSnapshot, type Message } from "./messages.ts";
import type { Progress } from "./progress.ts";
import { adoptConfiguration, adoptFrom, type State, termAt } from "./state.ts";
import { type Index, invariant, type NodeId, toIndex } from "./types.ts";

/** A node takes either snapshots or copies (`copy.ts`). It drops the other kind of message unseen. */
export function isForOtherStorage({ map }: State, { type }: Message): boolean {
  if (map === null) return type === "CopyChunk" || type === "CopyProgress";
  return type === "InstallSnapshot" || type === "InstallSnapshotResponse";
}

/** Begins to send a snapshot to a peer that lacks compacted entries. */
export function beginSnapshot(progress: Progress, reportedCommit: Index, now: number): void {
  progress.mode = "snapshot";
  progress.resentFrom = null;
  resumeSnapshot(progress, reportedCommit, now);
}

/** Chunks in flight count as lost: sending continues from the peer's last known commit index. */
function resumeSnapshot(progress: Progress, reportedCommit: Index, now: number): void {
  progress.nextIndex = toIndex(reportedCommit + 1);
  progress.inflight = [];
  progress.paused = false;
  progress.reportedCommit = reportedCommit;
  progress.advancedAt = now;
}

/** The peer can't be reached: wait until it answers a heartbeat. */
export function pauseSnapshot(progress: Progress): void {
  progress.nextIndex = toIndex(progress.reportedCommit + 1);
  progress.inflight = [];
  progress.paused = true;
}

/**
 * Handles the commit index that a peer reports during a snapshot, and resends chunks if necessary. `isGap`
 * says that the peer refused a chunk because an earlier one is missing.
 *
 * Suppose that the first of four chunks is lost. The peer reports the same gap three times, and resending on
 * each report would multiply the chunks in flight. So each gap only causes one resend.
 *
 * Chunks also count as lost after `timeoutMs` without progress. This covers a commit index that goes down,
 * too. That is either a late answer, and progress continues, or the peer has restarted, and progress stops.
 */
export function onSnapshotProgress(
  progress: Progress,
  reportedCommit: Index,
  isGap: boolean,
  now: number,
  timeoutMs: number,
): void {
  const isNewGap =
    isGap && reportedCommit >= progress.reportedCommit && reportedCommit !== progress.resentFrom;
  const isStuck = reportedCommit <= progress.reportedCommit && now - progress.advancedAt >= timeoutMs;
  if (isNewGap || isStuck || progress.paused) {
    progress.resentFrom = reportedCommit;
    resumeSnapshot(progress, reportedCommit, now);
    return;
  }
  if (reportedCommit <= progress.reportedCommit) return;
  progress.advancedAt = now;
  progress.reportedCommit = reportedCommit;
  progress.nextIndex = toIndex(Math.max(progress.nextIndex, reportedCommit + 1));
  progress.inflight = progress.inflight.filter((lastIndex) => lastIndex > reportedCommit);
}

/**
 * Sends the next chunk, if `inflightMax` allows. A chunk is made of the current rows, and ends at its last
 * row. If no rows are left, an empty chunk covers the rest of the snapshot.
 */
export function sendChunk(state: State, to: NodeId, progress: Progress, countMax: number): void {
  const { snapshot, options, log, effects } = state;
  const { nextIndex, inflight } = progress;
  if (progress.paused || nextIndex > snapshot.index || inflight.length >= options.inflightMax) return;
  const entries = log.rows(nextIndex, snapshot.index, options.appendBytesMax, countMax);
  const { index: lastIndex, term: lastTerm } = entries.at(-1) ?? snapshot;
  // This node may itself have received part of a snapshot, and the rest as entries from the next leader. It
  // then lacks rows that were obsolete at `readableIndex`, so its peer must not serve reads before that
  // either.
  const snapshotIndex = toIndex(Math.max(snapshot.index, snapshot.readableIndex));
  const chunk = {
    type: "InstallSnapshot",
    from: state.id,
    to,
    term: state.currentTerm,
    configurationIndex: state.configurationIndex,
    prevIndex: toIndex(nextIndex - 1),
    lastIndex,
    lastTerm,
    snapshotIndex,
    entries,
  } as const;
  effects.messages.push({ ...chunk, checksum: chunkChecksum(chunk) });
  progress.nextIndex = toIndex(lastIndex + 1);
  inflight.push(lastIndex);
}

/**
 * Handles a chunk from the leader of the current term (paper §7). It is installed only if it continues this
 * node's committed entries. The leader has the same committed entries, so they need not be compared.
 */
export function onInstallSnapshot(state: State, message: InstallSnapshot): void {
  const { prevIndex, lastIndex } = message;
  if (prevIndex <= state.commitIndex && lastIndex > state.commitIndex) install(state, message);
  const { id: from, currentTerm: term, commitIndex, effects } = state;
  effects.messages.push({
    type: "InstallSnapshotResponse",
    from,
    to: message.from,
    term,
    prevIndex,
    commitIndex,
  });
}

/**
 * Commits a chunk. If the log already has the chunk's last entry, it has all earlier ones too (Log Matching),
 * and stays as it is: truncating it could drop later entries that this node has acknowledged. Otherwise, the
 * chunk replaces everything after the commit index, in one write.
 */
function install(state: State, message: InstallSnapshot): void {
  const { lastIndex: index, lastTerm: term, entries } = message;
  const { commitIndex, effects, snapshot } = state;
  const isThere = termAt(state, index) === term;
  state.commitIndex = index;
  if (isThere) return;
  const readableIndex = toIndex(Math.max(snapshot.readableIndex, message.snapshotIndex));
  const metadata = { index, term, readableIndex };
  const rows = entries.filter((entry) => entry.index > commitIndex);
  if (state.lastIndex > commitIndex) {
    const from = toIndex(commitIndex + 1);
    state.trace?.({ kind: "truncation", from, to: state.lastIndex, why: "snapshot" });
    effects.truncateFrom = from;
  }
  effects.snapshot = { metadata, rows };
  if (state.configurationIndex > commitIndex) adoptConfiguration(state, commitIndex);
  for (const row of rows) adoptFrom(state, row);
  state.snapshot = metadata;
  state.lastIndex = index;
  state.lastTerm = term;
}

/** Compacts the log up to `index`, which must be committed (paper §7). An older index is ignored. */
export function compact(state: State, index: Index): void {
  if (index <= state.snapshot.index) return;
  const term = termAt(state, index);
  invariant(
    index <= state.commitIndex && term !== null,
    `entry ${index} is not committed and can't be compacted`,
  );
  const metadata = { ...state.snapshot, index, term };
  state.snapshot = metadata;
  state.effects.snapshot = { metadata, rows: [] };
}
