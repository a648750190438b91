/** Checks one node from a start to a crash, and counts the cases that it reaches. Throws `Finding`. */

import { isJoint } from "../../../src/raft/configuration.ts";
import { SCAN_START } from "../../../src/raft/copy.ts";
import { STALLED_AFTER_TIMEOUTS } from "../../../src/raft/copy-sender.ts";
import type { CopyChunk, Message } from "../../../src/raft/messages.ts";
import type { Leader, State } from "../../../src/raft/state.ts";
import { type NodeId, toIndex } from "../../../src/raft/types.ts";
import { AFTER_KEYS } from "../../../src/store/map/keys.ts";
import type { RaftStore } from "../../../src/store/raft-store.ts";
import { require } from "../checks/finding.ts";
import { plainMapOf } from "./commands.ts";
import { type CopyOracle, type LogEnd, reaches } from "./oracle.ts";
import { type CopyWorld, TIMEOUT_MS } from "./plan.ts";

export const isComplete = ({ incomingCopy, lastIndex, snapshot }: State): boolean =>
  incomingCopy === null && lastIndex >= snapshot.readableIndex;

/** A map is compared as soon as it can be read, and then again after this many entries. */
const COMPARE_EVERY = 20;

export class CopyWatch {
  readonly #world: CopyWorld;
  readonly #oracle: CopyOracle;
  readonly #state: State;
  readonly #storage: RaftStore;
  #checkedCommit = 0;
  #compareAt = 0;
  /** The term of the last chunk that this node has seen. */
  #chunkTerm = Infinity;
  /** The log of the last node that asked this one for a vote. */
  #candidate: LogEnd = { index: 0, term: 0 };
  /** The peers that had a pin after the last cycle. */
  readonly #pins = new Set<NodeId>();

  constructor(world: CopyWorld, oracle: CopyOracle, state: State, storage: RaftStore) {
    this.#world = world;
    this.#oracle = oracle;
    this.#state = state;
    this.#storage = storage;
    const { incomingCopy: copy, map } = state;
    this.#reached("a restart while the old map is dropped", copy?.next === SCAN_START && !map.isEmpty());
    this.#reached("a restart during the scan", copy !== null && copy.next !== SCAN_START);
    this.#reached("a restart with a pin", state.pinnedIndex !== null);
    this.#reached("a restart between B and E", copy === null && storage.map === null);
  }

  afterCycle(): void {
    const { id, role, commitIndex, snapshot } = this.#state;
    require(role.name === "follower" || isComplete(this.#state), "no campaign before E", () => `n${id}`);
    if (role.name === "leader") {
      this.#oracle.leads(this.#state);
      this.#checkPins(role);
    } else this.#pins.clear();
    const from = toIndex(Math.max(this.#checkedCommit, snapshot.index) + 1);
    if (from <= commitIndex) this.#oracle.commits(id, this.#storage.log.entries(from, commitIndex));
    this.#checkedCommit = commitIndex;
    if (this.#storage.map === null) this.#compareAt = 0;
    else if (this.#storage.appliedIndex >= this.#compareAt) this.compare();
  }

  /** Compares the map and the configuration with the true ones. */
  compare(): void {
    const { id, base, configurationIndex } = this.#state;
    const { map, appliedIndex } = this.#storage;
    require(map !== null, "equal maps", () => `n${id} has none`);
    this.#oracle.shows(`n${id}`, appliedIndex, plainMapOf(map.scan("", AFTER_KEYS)));
    const missed = this.#oracle.committed
      .slice(Math.max(base.index, configurationIndex), appliedIndex)
      .find(({ kind }) => kind === "configuration");
    require(missed === undefined, "equal members", () => `n${id} has missed entry ${missed?.index}`);
    this.#compareAt = appliedIndex + COMPARE_EVERY;
  }

  #checkPins({ peers }: Leader): void {
    const { now } = this.#world.scheduler;
    for (const [peer, { copy, matchIndex, stalledBase, isAbsent }] of peers) {
      if (copy === null) {
        if (!this.#pins.delete(peer)) continue;
        this.#reached("a pin ends after a stall", stalledBase > matchIndex);
        this.#reached("a pin ends for an absent member", isAbsent);
        continue;
      }
      this.#pins.add(peer);
      const idleMs = now - copy.advancedAt;
      const isInTime = idleMs <= (STALLED_AFTER_TIMEOUTS + 1) * TIMEOUT_MS && this.#state.sleepState === null;
      require(isInTime, "a pin is limited in time", () => `n${this.#state.id} still waits for n${peer}`);
    }
  }

  /** The leader has admitted a command. */
  admits({ peers }: Leader): void {
    const { log } = this.#storage;
    for (const { copy } of peers.values()) {
      const pinned = copy === null ? [] : [...log.entries(toIndex(copy.baseIndex + 1), log.lastIndex)];
      const bytes = pinned.reduce((sum, { data }) => sum + data.length, 0);
      require(bytes < this.#world.plan.pinRoomBytes, "a pin is limited in bytes", () => `${bytes} bytes`);
    }
  }

  sends(message: Message): void {
    const { id, incomingCopy, lastIndex: index, lastTerm: term } = this.#state;
    if (message.type === "AppendEntriesAccepted")
      require(incomingCopy === null, "half a map acknowledges nothing", () => `n${id} does`);
    if (message.type === "CopyChunk") {
      require(this.#storage.map !== null, "no copy before E", () => `n${id} gives one`);
      this.#reached("a copy in a joint configuration", isJoint(this.#state.configuration));
    }
    if ("granted" in message && message.granted) {
      require(reaches(this.#candidate, { index, term }), "no vote for an older log", () =>
        `n${id} gives one`);
      this.#reached("a vote during the scan", incomingCopy !== null);
    }
  }

  receives(message: Message): void {
    if (message.type === "CopyChunk") this.#countChunk(message);
    if (message.type === "PreVote" || message.type === "RequestVote")
      this.#candidate = { index: message.lastIndex, term: message.lastTerm };
  }

  #countChunk({ term, base, chunk }: CopyChunk): void {
    const { incomingCopy: copy, currentTerm, commitIndex, sleepState } = this.#state;
    if (term < currentTerm) return;
    this.#reached("a chunk for a node that has B", commitIndex >= base.index && copy === null);
    this.#reached("a chunk for a sleeping node", sleepState !== null);
    if (copy === null) return;
    const fits = base.index === copy.baseIndex && chunk.start === copy.next;
    this.#reached("a chunk comes too early", base.index === copy.baseIndex && chunk.start > copy.next);
    this.#reached("a chunk of an earlier copy", base.index < copy.baseIndex);
    this.#reached(
      "a later copy replaces half a map",
      base.index > copy.baseIndex && copy.next !== SCAN_START,
    );
    this.#reached("a new leader continues a copy", fits && term > this.#chunkTerm);
    this.#reached("a scan ends with E after B", fits && chunk.next === null && chunk.asOf > base.index);
    this.#chunkTerm = term;
  }

  #reached(what: string, isReached: boolean): void {
    if (isReached) this.#world.coverage.count(`reached: ${what}`);
  }
}
