/**
 * The follower's side of a copy. `copy.ts` explains B and E.
 *
 * A node has no room for two maps, so a receiver gives up its old one. From then on it is *incomplete*, until
 * its new log reaches E. An incomplete node votes, but can't lead.
 *
 * Yet any majority can elect a leader. Its most up-to-date member holds all committed entries (paper §5.4.1).
 * An incomplete node always lacks one: first B, and then E. So that member is complete.
 */
import { type CopyBase, type IncomingCopy, SCAN_START } from "./copy.ts";
import type { CopyChunk } from "./messages.ts";
import { adoptFrom, type State, termAt } from "./state.ts";
import { type Index, type NodeId, toIndex } from "./types.ts";

/**
 * Handles a chunk from the leader of the current term. Afterwards, either a copy is incoming, or the log
 * matches the leader's up to the chunk's base.
 */
export function onCopyChunk(state: State, { base, chunk }: CopyChunk): void {
  if (needsCopy(state, base)) {
    const begun = { baseIndex: base.index, next: SCAN_START, readableIndex: base.index };
    storeProgress(state, begun, null);
  }
  const copy = state.incomingCopy;
  // A chunk of an earlier copy may lack changes from before our base, which no entry would bring.
  if (copy === null || copy.baseIndex !== base.index) return;
  if (chunk.start !== copy.next) return;
  // The leader repeats the first chunk until the old map is gone.
  if (copy.next === SCAN_START && !state.map.isEmpty()) return;
  // The last chunk need not be the newest. A new leader may have applied less than its predecessor.
  const readableIndex = toIndex(Math.max(copy.readableIndex, chunk.asOf));
  if (chunk.next === null) endScan(state, base, readableIndex, chunk.data);
  else storeProgress(state, { ...copy, next: chunk.next, readableIndex }, chunk.data);
}

/**
 * A node whose log has the base refuses the copy. Suppose that a first chunk arrives very late, when this
 * node has caught up and has acknowledged later entries. Only the leader and this node may hold those.
 *
 * For the same reason, a copy only gives way to one with a later base. The old log may have an earlier one.
 */
function needsCopy(state: State, { index, term }: CopyBase): boolean {
  if (state.incomingCopy !== null) return index > state.incomingCopy.baseIndex;
  return index > state.snapshot.index && termAt(state, index) !== term;
}

/**
 * The old log stays during the scan, and this node votes with it. It has acknowledged those entries. If it
 * voted as an empty node, it could help to elect one that lacks them.
 */
function storeProgress(state: State, copy: IncomingCopy, data: Uint8Array | null): void {
  state.incomingCopy = copy;
  state.effects.copy = { kind: "progress", copy, data };
}

/** The old log lacks the base. So each of its entries is either part of the copy, or will never commit. */
function endScan(state: State, base: CopyBase, readableIndex: Index, data: Uint8Array): void {
  const { index, term, configuration } = base;
  state.incomingCopy = null;
  state.effects.copy = { kind: "end", base, readableIndex, data };
  state.snapshot = { index, term, readableIndex };
  state.lastIndex = index;
  state.lastTerm = term;
  state.commitIndex = index;
  state.configuration = state.base.configuration;
  state.configurationIndex = state.base.index;
  if (configuration !== null) adoptFrom(state, configuration);
}

/**
 * The only answer to a leader during the scan. Suppose that a new leader still has the entries that continue
 * the old log. If this node took them, it could become the most up-to-date member, with half a map.
 */
export function reportCopy(state: State, { baseIndex, next }: IncomingCopy, to: NodeId, round: number): void {
  const { id: from, currentTerm: term, storageBytes } = state;
  state.effects.messages.push({ type: "CopyProgress", from, to, term, round, baseIndex, next, storageBytes });
}
