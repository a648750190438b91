/** Checks one node from a start to a crash, and counts the cases that it reaches. Throws `Finding`. */

import { isJoint } from "../../../src/raft/configuration.ts";
import type { InstallSnapshot, Message } from "../../../src/raft/messages.ts";
import { SCAN_START } from "../../../src/raft/snapshot.ts";
import { STALLED_AFTER_TIMEOUTS } from "../../../src/raft/snapshot-sender.ts";
import type { Leader, State } from "../../../src/raft/state.ts";
import { type NodeId, toIndex } from "../../../src/raft/types.ts";
import { AFTER_KEYS } from "../../../src/store/map/keys.ts";
import type { RaftStore } from "../../../src/store/raft-store.ts";
import { require } from "../checks/finding.ts";
import { plainMapOf } from "./commands.ts";
import { type LogEnd, reaches, type SnapshotOracle } from "./oracle.ts";
import { type SnapshotWorld, TIMEOUT_MS } from "./plan.ts";

export const isComplete = ({ incomingSnapshot, lastIndex, snapshot }: State): boolean =>
  incomingSnapshot === null && lastIndex >= snapshot.consistentIndex;

/** A map is compared as soon as it can be read, and then again after this many entries. */
const COMPARE_EVERY = 20;

export class SnapshotWatch {
  readonly #world: SnapshotWorld;
  readonly #oracle: SnapshotOracle;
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

  constructor(world: SnapshotWorld, oracle: SnapshotOracle, state: State, storage: RaftStore) {
    this.#world = world;
    this.#oracle = oracle;
    this.#state = state;
    this.#storage = storage;
    const { incomingSnapshot: snapshot, map } = state;
    this.#reached("a restart while the old map is dropped", snapshot?.next === SCAN_START && !map.isEmpty());
    this.#reached("a restart during the scan", snapshot !== null && snapshot.next !== SCAN_START);
    this.#reached("a restart with a pin", state.pinnedIndex !== null);
    this.#reached(
      "a restart between the base and the consistent index",
      snapshot === null && storage.map === null,
    );
  }

  afterCycle(): void {
    const { id, role, commitIndex, snapshot } = this.#state;
    require(role.name === "follower" ||
      isComplete(this.#state), "no campaign before the consistent index", () => `n${id}`);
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
    for (const [peer, { snapshot, matchIndex, stalledBase, isAbsent }] of peers) {
      if (snapshot === null) {
        if (!this.#pins.delete(peer)) continue;
        this.#reached("a pin ends after a stall", stalledBase > matchIndex);
        this.#reached("a pin ends for an absent member", isAbsent);
        continue;
      }
      this.#pins.add(peer);
      const idleMs = now - snapshot.advancedAt;
      const isInTime = idleMs <= (STALLED_AFTER_TIMEOUTS + 1) * TIMEOUT_MS && this.#state.sleepState === null;
      require(isInTime, "a pin is limited in time", () => `n${this.#state.id} still waits for n${peer}`);
    }
  }

  /** The leader has admitted a command. */
  admits({ peers }: Leader): void {
    const { log } = this.#storage;
    for (const { snapshot } of peers.values()) {
      const pinned =
        snapshot === null ? [] : [...log.entries(toIndex(snapshot.baseIndex + 1), log.lastIndex)];
      const bytes = pinned.reduce((sum, { data }) => sum + data.length, 0);
      require(bytes < this.#world.plan.pinRoomBytes, "a pin is limited in bytes", () => `${bytes} bytes`);
    }
  }

  sends(message: Message): void {
    const { id, incomingSnapshot, lastIndex: index, lastTerm: term } = this.#state;
    if (message.type === "AppendEntriesAccepted")
      require(incomingSnapshot === null, "half a map acknowledges nothing", () => `n${id} does`);
    if (message.type === "InstallSnapshot") {
      require(this.#storage.map !== null, "no snapshot before the consistent index", () =>
        `n${id} gives one`);
      this.#reached("a snapshot in a joint configuration", isJoint(this.#state.configuration));
    }
    if ("granted" in message && message.granted) {
      require(reaches(this.#candidate, { index, term }), "no vote for an older log", () =>
        `n${id} gives one`);
      this.#reached("a vote during the scan", incomingSnapshot !== null);
    }
  }

  receives(message: Message): void {
    if (message.type === "InstallSnapshot") this.#countChunk(message);
    if (message.type === "PreVote" || message.type === "RequestVote")
      this.#candidate = { index: message.lastIndex, term: message.lastTerm };
  }

  #countChunk({ term, base, chunk }: InstallSnapshot): void {
    const { incomingSnapshot: snapshot, currentTerm, commitIndex, sleepState } = this.#state;
    if (term < currentTerm) return;
    this.#reached("a chunk for a node that has the base", commitIndex >= base.index && snapshot === null);
    this.#reached("a chunk for a sleeping node", sleepState !== null);
    if (snapshot === null) return;
    const fits = base.index === snapshot.baseIndex && chunk.start === snapshot.next;
    this.#reached(
      "a chunk comes too early",
      base.index === snapshot.baseIndex && chunk.start > snapshot.next,
    );
    this.#reached("a chunk of an earlier snapshot", base.index < snapshot.baseIndex);
    this.#reached(
      "a later snapshot replaces half a map",
      base.index > snapshot.baseIndex && snapshot.next !== SCAN_START,
    );
    this.#reached("a new leader continues a snapshot", fits && term > this.#chunkTerm);
    this.#reached(
      "a scan ends with the consistent index after the base",
      fits && chunk.next === null && chunk.asOf > base.index,
    );
    this.#chunkTerm = term;
  }

  #reached(what: string, isReached: boolean): void {
    if (isReached) this.#world.coverage.count(`reached: ${what}`);
  }
}
