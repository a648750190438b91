/**
 * The leader's side of a snapshot. `snapshot.ts` explains its base and its consistent index.
 *
 * One burst of chunks is in flight at a time, and the receiver says where the next one starts. The leader
 * keeps no chunk. If one is lost, it scans that place again.
 */
import { BURST_BYTES, nextBurstSize } from "./burst.ts";
import { type SnapshotProgress, snapshotChecksum } from "./messages.ts";
import { type Progress, probeFrom } from "./progress.ts";
import { type OutgoingSnapshot, SCAN_START } from "./snapshot.ts";
import { type Leader, type State, termAt } from "./state.ts";
import { type Index, invariant, type NodeId, toIndex } from "./types.ts";

/** A snapshot loses its pin after this many election timeouts in which the peer has stored nothing. */
export const STALLED_AFTER_TIMEOUTS = 10;

/**
 * Begins or continues the snapshot whose base is `baseIndex`, which must be committed.
 *
 * A new leader may not know yet that this base is committed, or the consistent index of a snapshot that it
 * once received itself. It must apply both before it scans, and it can't wait for its no-op to commit them.
 * Suppose that the third node is down. Then the no-op needs this very peer, which needs the snapshot first.
 */
export function beginSnapshot(state: State, progress: Progress, baseIndex: Index, now: number): void {
  state.commitIndex = toIndex(Math.max(state.commitIndex, baseIndex, state.snapshot.consistentIndex));
  progress.mode = "snapshot";
  progress.inflight = [];
  progress.backlog = null;
  progress.snapshot = snapshotAt(baseIndex, now);
  progress.lastBase = baseIndex;
}

function snapshotAt(baseIndex: Index, now: number): OutgoingSnapshot {
  return { baseIndex, next: SCAN_START, sent: null, burst: 1, advancedAt: now };
}

/**
 * A new leader does not know whom its predecessor's pin was for. So each peer gets it, and loses it in the
 * usual ways. Otherwise this leader could compact its log just before the receiver first answers.
 */
export function inheritPin({ pinnedIndex, snapshot }: State, { peers }: Leader, now: number): void {
  if (pinnedIndex === null) return;
  const baseIndex = toIndex(Math.max(pinnedIndex, snapshot.index));
  for (const progress of peers.values()) progress.snapshot = snapshotAt(baseIndex, now);
}

/** The base of the leader's oldest snapshot, or null if it has none. */
export function oldestSnapshotBase({ peers }: Leader): Index | null {
  let oldest: Index | null = null;
  for (const { snapshot } of peers.values())
    if (snapshot !== null && snapshot.baseIndex < (oldest ?? Infinity)) oldest = snapshot.baseIndex;
  return oldest;
}

/** The peer is in the middle of a scan, which an earlier leader may have begun. */
export function advanceSnapshot(
  state: State,
  progress: Progress,
  report: SnapshotProgress,
  now: number,
): void {
  const { baseIndex, next } = report;
  // This report is late: the peer has finished that scan since.
  if (baseIndex <= progress.matchIndex) return;
  if (progress.mode !== "snapshot" || baseIndex > (progress.snapshot?.baseIndex ?? 0))
    beginSnapshot(state, progress, baseFor(state, progress, baseIndex), now);
  const { snapshot } = progress;
  progress.storageBytes = report.storageBytes;
  if (snapshot?.baseIndex === baseIndex && next > snapshot.next) storedUpTo(snapshot, next, now);
  else resendIfLost(state, progress, now);
}

function storedUpTo(snapshot: OutgoingSnapshot, next: string, now: number): void {
  snapshot.next = next;
  snapshot.advancedAt = now;
  const until = snapshot.sent?.until ?? null;
  if (until !== null && next >= until) snapshot.sent = null;
}

/**
 * The peer's own base, if the log can still be pinned there. Otherwise the peer must begin again. Suppose
 * that it answers heartbeats, but no chunk reaches it. If each answer renewed a pin that has expired, the log
 * would never be compacted.
 */
function baseFor({ snapshot, map }: State, { stalledBase }: Progress, reported: Index): Index {
  const canContinue = reported >= snapshot.index && reported > stalledBase;
  return canContinue ? reported : toIndex(Math.max(reported, map.baseIndex()));
}

/** The peer has answered without progress. Only an answer causes a resend, so a silent peer gets none. */
export function resendIfLost({ electionTimeoutMs }: State, { snapshot }: Progress, now: number): void {
  if (snapshot === null || snapshot.sent === null || now - snapshot.sent.at < electionTimeoutMs) return;
  snapshot.sent = null;
  snapshot.burst = 1;
}

/** Sends the next burst, if it is due. */
export function sendChunks(state: State, to: NodeId, { snapshot: outgoing }: Progress, now: number): void {
  if (outgoing === null || outgoing.sent !== null) return;
  // The map may lag behind the commit index, for example while the host waits for memory.
  if (state.map.appliedIndex() < Math.max(outgoing.baseIndex, state.snapshot.consistentIndex)) return;
  const baseTerm = termAt(state, outgoing.baseIndex);
  invariant(baseTerm !== null, `the log was compacted past its pin at ${outgoing.baseIndex}`);
  const base = {
    index: outgoing.baseIndex,
    term: baseTerm,
    configuration: state.log.configuration(outgoing.baseIndex),
  };
  const { id: from, currentTerm: term, configurationIndex, effects } = state;
  let until: string | null = outgoing.next;
  let count = 0;
  for (let bytes = 0; until !== null && count < outgoing.burst && bytes < BURST_BYTES; count += 1) {
    const chunk = state.map.chunkAt(until);
    const checksum = snapshotChecksum(base, chunk);
    effects.messages.push({
      type: "InstallSnapshot",
      from,
      to,
      term,
      configurationIndex,
      base,
      chunk,
      checksum,
    });
    bytes += chunk.data.length;
    until = chunk.next;
  }
  outgoing.sent = { at: now, until };
  outgoing.burst = nextBurstSize(count, state.options);
}

/**
 * Ends a snapshot, and so its pin, once the peer has caught up, or if it has stalled.
 *
 * The consistent index would be too early. Suppose that the peer takes a minute to replay up to there. If the
 * entries of that minute were compacted then, it would need the next snapshot. Entries that were only sent
 * may be lost.
 */
export function releasePin(state: State, progress: Progress, now: number): void {
  const { snapshot, mode, nextIndex, isAbsent } = progress;
  if (snapshot === null) return;
  if (mode === "replicate" && nextIndex > state.commitIndex) snapshot.lastPinned ??= state.commitIndex;
  const hasCaughtUp = progress.matchIndex >= (snapshot.lastPinned ?? Infinity);
  const hasStalled = now - snapshot.advancedAt >= STALLED_AFTER_TIMEOUTS * state.electionTimeoutMs;
  // The shard may fall asleep without an absent peer, and then no timer would end the pin.
  if (!hasCaughtUp && !hasStalled && !isAbsent) return;
  progress.snapshot = null;
  if (hasStalled) progress.stalledBase = snapshot.baseIndex;
  if (mode === "snapshot") probeFrom(progress, toIndex(state.lastIndex + 1), true);
}
