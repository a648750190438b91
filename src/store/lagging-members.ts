/**
 * Which entries a node keeps for the members that lack them (decision 53).
 *
 * Only the leader knows what each member has. Suppose that one is down for hours, and the leader fails just
 * as it returns. If no other node had kept the entries, nothing could commit until a whole snapshot had
 * ended. So the leader announces the slowest member's index, and each node stores that with its log's rows.
 *
 * No safety rule depends on this. A wrong index costs a snapshot, or some space.
 */

import type { State } from "../raft/state.ts";
import { type Index, type NodeId, toIndex } from "../raft/types.ts";
import type { MemberPin } from "./compaction-limit.ts";
import type { StorageEngine } from "./engine.ts";
import type { RowExtras } from "./raft-state.ts";

interface Member extends MemberPin {
  /** The member's id. Null on a follower, which only knows that there is such a member. */
  readonly id: NodeId | null;
}

export class LaggingMembers {
  readonly #engine: StorageEngine;
  readonly #stored: Pick<RowExtras, "slowestIndex">;

  constructor(engine: StorageEngine, stored: Pick<RowExtras, "slowestIndex">) {
    this.#engine = engine;
    this.#stored = stored;
  }

  /** The other members, without those that need a snapshot or a replacement anyway. */
  members(state: State): readonly Member[] {
    return this.#allMembers(state).filter(({ index }) => this.#engine.canCatchUp(index));
  }

  /** The members that lack entries which the running vacuum wants to drop. */
  behindVacuum(state: State): readonly Member[] {
    const { vacuumEnd } = this.#engine.log;
    return vacuumEnd === null ? [] : this.members(state).filter(({ index }) => index < vacuumEnd);
  }

  /** The last committed entry that all `members` have, as far as this node knows. */
  slowestIndex(state: State): Index {
    // After a restart, the commit index is back at the start of the log.
    const committed = Math.max(state.commitIndex, this.#stored.slowestIndex);
    return toIndex(Math.min(committed, ...this.members(state).map(({ index }) => index)));
  }

  /** Remembers `slowestIndex`, and returns it for a leader's AppendEntries. */
  announce(state: State): Index {
    this.#stored.slowestIndex = this.slowestIndex(state);
    return this.#stored.slowestIndex;
  }

  /**
   * Takes the leader's announcement. Suppose that an old one arrives after this node has fallen asleep. No
   * newer one would follow, so a vacuum would wait for a member that has everything.
   */
  heard(index: Index, { sleepState }: State): void {
    if (sleepState === null || index > this.#stored.slowestIndex) this.#stored.slowestIndex = index;
  }

  #allMembers({ role }: State): readonly Member[] {
    // The index is only a lower bound, and may stand for several members. One may need all that we have.
    const slowest = toIndex(Math.max(this.#stored.slowestIndex, this.#engine.log.compacted.index));
    if (role.name !== "leader") return [{ id: null, index: slowest, isUp: false }];

    const intact = [...role.peers].filter(([, { fault }]) => fault === null);
    // A leader that was just elected or restarted has no `matchIndex` for a member that is down.
    return intact.map(([id, { matchIndex, lastBase, isAbsent }]) => ({
      id,
      index: toIndex(Math.max(matchIndex, lastBase)) || slowest,
      isUp: !isAbsent,
    }));
  }
}
