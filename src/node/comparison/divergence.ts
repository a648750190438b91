// Remembers which members differ, and decides who is to blame (decision 57).
//
// A difference is a fact about two nodes, and is never taken back. So nodes can tell each other in any order
// and in any term. It ceases to matter when one of the two leaves the shard, because no id is used again.

import { type Configuration, isMember, membersOf } from "../../raft/configuration.ts";
import type { Message } from "../../raft/messages.ts";
import type { NodeId } from "../../raft/types.ts";
import type { Difference } from "../../store/comparison-state.ts";
import type { NodeDeps } from "../host.ts";

type Deps = Pick<NodeDeps, "raft" | "storage">;

export class Divergence {
  readonly #deps: Deps;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** The differences among the present members. */
  get differences(): readonly Difference[] {
    const { configuration } = this.#deps.raft.state;
    return this.#deps.storage.store.differences.filter(
      ({ low, high }) => isMember(configuration, low) && isMember(configuration, high),
    );
  }

  /** See `divergedMembers`. */
  get divergedNodes(): readonly NodeId[] {
    const { raft, storage } = this.#deps;
    if (storage.store.differences.length === 0) return [];
    return divergedMembers(raft.state.configuration, this.differences);
  }

  /** Whether this node has diverged. It then votes and stores entries, but nothing may rely on its map. */
  get hasDiverged(): boolean {
    return this.divergedNodes.includes(this.#deps.raft.state.id);
  }

  /**
   * A diverged leader sends no snapshot. The receiver would give up a right map for a wrong one, and the two
   * would then be a majority. A successor needs none, because a majority has all committed entries.
   *
   * Nor does any leader overwrite a map that differs from its own, unless a majority has found it wrong.
   */
  sendable(messages: readonly Message[]): readonly Message[] {
    if (this.#deps.storage.store.differences.length === 0) return messages;
    const { hasDiverged, divergedNodes, differences } = this;
    const rivals = nodesDifferingFrom(this.#deps.raft.state.id, differences);
    const mayOverwrite = (id: NodeId) => !hasDiverged && (divergedNodes.includes(id) || !rivals.includes(id));
    return messages.filter(({ type, to }) => type !== "InstallSnapshot" || mayOverwrite(to));
  }

  /**
   * A new member gets the majority's data, so it differs from a diverged node too. Suppose that 3 differs
   * from 1 and 2, and 4 replaces 2. Without this, 3 could lead again until a pass reaches its wrong key.
   */
  get implied(): readonly Difference[] {
    const { divergedNodes } = this;
    return divergedNodes.flatMap((odd) =>
      membersOf(this.#deps.raft.state.configuration)
        .filter((id) => !divergedNodes.includes(id))
        .map((id) => ({ low: Math.min(id, odd), high: Math.max(id, odd), copies: [] })),
    );
  }

  /** Stores the differences that are new, and returns whether there were any. */
  add(found: readonly Difference[]): boolean {
    const { store } = this.#deps.storage;
    const added = found.filter((one) => !store.differences.some((known) => implies(known, one)));
    if (added.length === 0) return false;
    for (const { low, high } of added) console.error(`the data of the nodes ${low} and ${high} differs`);
    store.writeDifferences([...store.differences, ...added]);
    return true;
  }
}

/** Whether `b` says nothing new. A pair can be found again with fewer copies, and is then stored again. */
const implies = (a: Difference, b: Difference): boolean =>
  a.low === b.low && a.high === b.high && a.copies.every((id) => b.copies.includes(id));

/** The nodes from which a node differs. */
export function nodesDifferingFrom(id: NodeId, differences: readonly Difference[]): readonly NodeId[] {
  const own = differences.filter(({ low, high }) => low === id || high === id);
  return [...new Set(own.map(({ low, high }) => (low === id ? high : low)))];
}

/**
 * The members that differ from a majority. Nodes that are outvoted themselves don't count towards it. So if
 * no two of three nodes agree, nobody is blamed. Nor is anybody if there are only two.
 *
 * Unconfirmed copies don't count either. Suppose that 1 has a wrong page, and sends a snapshot to the new
 * node 4. The two would outvote 3, which has the last good data.
 */
export function divergedMembers(configuration: Configuration, differences: readonly Difference[]): NodeId[] {
  const majority = Math.max(2, Math.floor(configuration.voters.length / 2) + 1);
  const isCredible = (id: NodeId): boolean => nodesDifferingFrom(id, differences).length < majority;
  const independentRivals = (id: NodeId) =>
    nodesDifferingFrom(
      id,
      differences.filter(({ copies }) => copies.every((copy) => copy === id)),
    );
  return membersOf(configuration).filter((id) => independentRivals(id).filter(isCredible).length >= majority);
}

export function differencesIn(
  hashes: ReadonlyMap<NodeId, number>,
  copies: ReadonlySet<NodeId>,
): readonly Difference[] {
  const ids = [...hashes.keys()];
  return ids.flatMap((low) =>
    ids
      .filter((high) => low < high && hashes.get(low) !== hashes.get(high))
      .map((high) => ({ low, high, copies: [low, high].filter((id) => copies.has(id)) })),
  );
}
