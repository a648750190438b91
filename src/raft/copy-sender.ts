/**
 * The leader's side of a copy. `copy.ts` explains B and E.
 *
 * One burst of chunks is in flight at a time, and the receiver says where the next one starts. The leader
 * keeps no chunk. If one is lost, it scans that place again.
 */
import { BURST_BYTES, burstAfter } from "./burst.ts";
import { type OutgoingCopy, SCAN_START } from "./copy.ts";
import { type CopyProgress, copyChecksum } from "./messages.ts";
import { type Progress, probeFrom } from "./progress.ts";
import { type Leader, type State, termAt } from "./state.ts";
import { type Index, invariant, type NodeId, toIndex } from "./types.ts";

/** A copy loses its pin after this many election timeouts in which the peer has stored nothing. */
export const STALLED_AFTER_TIMEOUTS = 10;

/**
 * Begins or continues the copy whose base is `baseIndex`, which must be committed.
 *
 * A new leader may not know yet that this base is committed, or the E of a copy that it once received itself.
 * It must apply both before it scans, and it can't wait for its no-op to commit them. Suppose that the third
 * node is down. Then the no-op needs this very peer, which needs the copy first.
 */
export function beginCopy(state: State, progress: Progress, baseIndex: Index, now: number): void {
  state.commitIndex = toIndex(Math.max(state.commitIndex, baseIndex, state.snapshot.readableIndex));
  progress.mode = "snapshot";
  progress.inflight = [];
  progress.backlog = null;
  progress.copy = copyFrom(baseIndex, now);
  progress.lastBase = baseIndex;
}

function copyFrom(baseIndex: Index, now: number): OutgoingCopy {
  return { baseIndex, next: SCAN_START, sent: null, burst: 1, advancedAt: now };
}

/**
 * A new leader does not know whom its predecessor's pin was for. So each peer gets it, and loses it in the
 * usual ways. Otherwise this leader could compact its log just before the receiver first answers.
 */
export function inheritPin({ pinnedIndex, snapshot }: State, { peers }: Leader, now: number): void {
  if (pinnedIndex === null) return;
  const baseIndex = toIndex(Math.max(pinnedIndex, snapshot.index));
  for (const progress of peers.values()) progress.copy = copyFrom(baseIndex, now);
}

/** The base of the leader's oldest copy, or null if it has none. */
export function oldestBase({ peers }: Leader): Index | null {
  let oldest: Index | null = null;
  for (const { copy } of peers.values())
    if (copy !== null && copy.baseIndex < (oldest ?? Infinity)) oldest = copy.baseIndex;
  return oldest;
}

/** The peer is in the middle of a scan, which an earlier leader may have begun. */
export function advanceCopy(state: State, progress: Progress, report: CopyProgress, now: number): void {
  const { baseIndex, next } = report;
  // This report is late: the peer has finished that scan since.
  if (baseIndex <= progress.matchIndex) return;
  if (progress.mode !== "snapshot" || baseIndex > (progress.copy?.baseIndex ?? 0))
    beginCopy(state, progress, baseFor(state, progress, baseIndex), now);
  const { copy } = progress;
  progress.storageBytes = report.storageBytes;
  if (copy?.baseIndex === baseIndex && next > copy.next) storedUpTo(copy, next, now);
  else resendIfLost(state, progress, now);
}

function storedUpTo(copy: OutgoingCopy, next: string, now: number): void {
  copy.next = next;
  copy.advancedAt = now;
  const until = copy.sent?.until ?? null;
  if (until !== null && next >= until) copy.sent = null;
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
export function resendIfLost({ options }: State, { copy }: Progress, now: number): void {
  if (copy === null || copy.sent === null || now - copy.sent.at < options.electionTimeoutMs) return;
  copy.sent = null;
  copy.burst = 1;
}

/** Sends the next burst, if it is due. */
export function sendChunks(state: State, to: NodeId, { copy }: Progress, now: number): void {
  if (copy === null || copy.sent !== null) return;
  // The map may lag behind the commit index, for example while the host waits for memory.
  if (state.map.appliedIndex() < Math.max(copy.baseIndex, state.snapshot.readableIndex)) return;
  const baseTerm = termAt(state, copy.baseIndex);
  invariant(baseTerm !== null, `the log was compacted past its pin at ${copy.baseIndex}`);
  const base = {
    index: copy.baseIndex,
    term: baseTerm,
    configuration: state.log.configuration(copy.baseIndex),
  };
  const { id: from, currentTerm: term, configurationIndex, effects } = state;
  let until: string | null = copy.next;
  let count = 0;
  for (let bytes = 0; until !== null && count < copy.burst && bytes < BURST_BYTES; count += 1) {
    const chunk = state.map.chunkAt(until);
    const checksum = copyChecksum(base, chunk);
    effects.messages.push({ type: "CopyChunk", from, to, term, configurationIndex, base, chunk, checksum });
    bytes += chunk.data.length;
    until = chunk.next;
  }
  copy.sent = { at: now, until };
  copy.burst = burstAfter(count, state.options);
}

/**
 * Ends a copy, and so its pin, once the peer has caught up, or if it has stalled.
 *
 * E would be too early. Suppose that the peer takes a minute to get from B to E. If the entries of that
 * minute were compacted then, it would need the next copy. Entries that were only sent may be lost.
 */
export function releasePin(state: State, progress: Progress, now: number): void {
  const { copy, mode, nextIndex, isAbsent } = progress;
  if (copy === null) return;
  if (mode === "replicate" && nextIndex > state.commitIndex) copy.lastPinned ??= state.commitIndex;
  const hasCaughtUp = progress.matchIndex >= (copy.lastPinned ?? Infinity);
  const hasStalled = now - copy.advancedAt >= STALLED_AFTER_TIMEOUTS * state.options.electionTimeoutMs;
  // The shard may fall asleep without an absent peer, and then no timer would end the pin.
  if (!hasCaughtUp && !hasStalled && !isAbsent) return;
  progress.copy = null;
  if (hasStalled) progress.stalledBase = copy.baseIndex;
  if (mode === "snapshot") probeFrom(progress, toIndex(state.lastIndex + 1), true);
}
