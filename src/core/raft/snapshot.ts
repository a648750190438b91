import { chunkChecksum, type InstallSnapshot } from "./messages.ts";
import type { Progress } from "./progress.ts";
import { adoptConfiguration, adoptFrom, type State, termAt } from "./state.ts";
import { type Index, invariant, type NodeId, toIndex } from "./types.ts";

/** Begins a snapshot for a peer that lacks compacted entries. `told` is the peer's commit index. */
export function beginSnapshot(progress: Progress, told: Index, now: number): void {
  progress.mode = "snapshot";
  progress.resentFrom = null;
  resumeSnapshot(progress, told, now);
}

/** Chunks in flight count as lost: sending continues from the peer's last known commit index. */
function resumeSnapshot(progress: Progress, told: Index, now: number): void {
  progress.nextIndex = toIndex(told + 1);
  progress.inflight = [];
  progress.paused = false;
  progress.told = told;
  progress.toldAt = now;
}

/** The peer can't be reached: wait until it answers a heartbeat. */
export function pauseSnapshot(progress: Progress): void {
  progress.nextIndex = toIndex(progress.told + 1);
  progress.inflight = [];
  progress.paused = true;
}

/**
 * The peer reports its commit index, `told`. `isGap`: it refused a chunk because an earlier one is missing.
 * The peer reports the gap for every later chunk, but the chunks are sent again only once: otherwise they
 * would multiply. Chunks also count as lost after `patienceMs` without progress. If `told` is lower than
 * before, the peer has restarted or the answer is late. Waiting for `patienceMs` shows which is true.
 */
export function toldOfSnapshot(
  progress: Progress,
  told: Index,
  isGap: boolean,
  now: number,
  patienceMs: number,
): void {
  const isNewGap = isGap && told >= progress.told && told !== progress.resentFrom;
  const isStuck = told <= progress.told && now - progress.toldAt >= patienceMs;
  if (isNewGap || isStuck || progress.paused) {
    progress.resentFrom = told;
    resumeSnapshot(progress, told, now);
    return;
  }
  if (told <= progress.told) return;
  progress.toldAt = now;
  progress.told = told;
  progress.nextIndex = toIndex(Math.max(progress.nextIndex, told + 1));
  progress.inflight = progress.inflight.filter((lastIndex) => lastIndex > told);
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
  // If this node got only a part of a snapshot and the rest as entries, its rows lack what was obsolete at a
  // later snapshot index.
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
 * The whole chunk is committed. A log that has the chunk's last entry has the earlier entries too, and stays
 * as it is. Any other log is replaced from the commit index on, in one write.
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

/** Compacts the log up to `index`, which is committed (paper §7). Never goes back. */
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
