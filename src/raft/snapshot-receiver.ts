/**
 * The follower's side of a snapshot. `snapshot.ts` explains its base and its consistent index.
 *
 * A node has no room for two maps, so a receiver gives up its old one. From then on it is *incomplete*, until
 * its new log reaches the consistent index. An incomplete node votes, but can't lead.
 *
 * Yet any majority can elect a leader. Its most up-to-date member holds all committed entries (paper §5.4.1).
 * An incomplete node always lacks one: first the base, and then the entry at the consistent index. So that
 * member is complete.
 */

import type { InstallSnapshot } from "./messages.ts";
import { type IncomingSnapshot, SCAN_START, type SnapshotBase } from "./snapshot.ts";
import { adoptIfConfiguration, type State, termAt } from "./state.ts";
import { type Index, type NodeId, toIndex } from "./types.ts";

/**
 * Handles a chunk from the leader of the current term. Afterwards, either a snapshot is incoming, or the log
 * matches the leader's up to the chunk's base.
 */
export function onInstallSnapshot(state: State, { base, chunk }: InstallSnapshot): void {
  if (needsSnapshot(state, base)) {
    const begun = { baseIndex: base.index, next: SCAN_START, consistentIndex: base.index };
    storeProgress(state, begun, null);
  }
  const incoming = state.incomingSnapshot;
  // A chunk of an earlier snapshot may lack changes from before our base, which no entry would bring.
  if (incoming === null || incoming.baseIndex !== base.index) return;
  if (chunk.start !== incoming.next) return;
  // The leader repeats the first chunk until the old map is gone.
  if (incoming.next === SCAN_START && !state.map.isEmpty()) return;
  // The last chunk need not be the newest. A new leader may have applied less than its predecessor.
  const consistentIndex = toIndex(Math.max(incoming.consistentIndex, chunk.asOf));
  if (chunk.next === null) endScan(state, base, consistentIndex, chunk.data);
  else storeProgress(state, { ...incoming, next: chunk.next, consistentIndex }, chunk.data);
}

/**
 * A node whose log has the base refuses the snapshot. Suppose that a first chunk arrives very late, when this
 * node has caught up and has acknowledged later entries. Only the leader and this node may hold those.
 *
 * For the same reason, a snapshot only gives way to one with a later base. The old log may have an earlier
 * one.
 */
function needsSnapshot(state: State, { index, term }: SnapshotBase): boolean {
  if (state.incomingSnapshot !== null) return index > state.incomingSnapshot.baseIndex;
  return index > state.snapshot.index && termAt(state, index) !== term;
}

/**
 * The old log stays during the scan, and this node votes with it. It has acknowledged those entries. If it
 * voted as an empty node, it could help to elect one that lacks them.
 */
function storeProgress(state: State, incoming: IncomingSnapshot, data: Uint8Array | null): void {
  state.incomingSnapshot = incoming;
  state.effects.snapshot = { kind: "progress", incoming, data };
}

/**
 * The old log lacks the base. So each of its entries is either part of the snapshot, or will never commit.
 */
function endScan(state: State, base: SnapshotBase, consistentIndex: Index, data: Uint8Array): void {
  const { index, term, configuration } = base;
  state.incomingSnapshot = null;
  state.effects.snapshot = { kind: "end", base, consistentIndex, data };
  state.snapshot = { index, term, consistentIndex };
  state.lastIndex = index;
  state.lastTerm = term;
  state.commitIndex = index;
  state.configuration = state.base.configuration;
  state.configurationIndex = state.base.index;
  if (configuration !== null) adoptIfConfiguration(state, configuration);
}

/**
 * The only answer to a leader during the scan. Suppose that a new leader still has the entries that continue
 * the old log. If this node took them, it could become the most up-to-date member, with half a map.
 */
export function reportSnapshot(
  state: State,
  { baseIndex, next }: IncomingSnapshot,
  to: NodeId,
  round: number,
): void {
  const { id: from, currentTerm: term, storageBytes } = state;
  state.effects.messages.push({
    type: "SnapshotProgress",
    from,
    to,
    term,
    round,
    baseIndex,
    next,
    storageBytes,
  });
}
