/** Knows the one true history, and checks what must hold between nodes. Its methods throw `Finding`. */

import { type Configuration, decodeConfiguration, isVoter } from "../../../src/raft/configuration.ts";
import type { State } from "../../../src/raft/state.ts";
import type { Entry, NodeId, Term } from "../../../src/raft/types.ts";
import { require } from "../checks/finding.ts";
import { isQuorum } from "../checks/quorums.ts";
import { afterEntry, continues, type PlainMap } from "./commands.ts";

export interface LogEnd {
  readonly index: number;
  readonly term: Term;
}

/** What a node has on its disk. */
interface Stored extends LogEnd {
  readonly isComplete: boolean;
}

const empty: Stored = { index: 0, term: 0, isComplete: true };

/** "At least as up-to-date", as in paper §5.4.1. */
export const reaches = (a: LogEnd, b: LogEnd): boolean =>
  a.term === b.term ? a.index >= b.index : a.term > b.term;

export class SnapshotOracle {
  /** All entries that any node has committed, and so may have acknowledged. By `index - 1`. */
  readonly committed: Entry[] = [];
  /** The newest committed configuration. */
  configuration: Configuration;
  /** The map after each index. */
  readonly #maps: PlainMap[] = [new Map()];
  readonly #leaders = new Map<Term, NodeId>();
  readonly #stored = new Map<NodeId, Stored>();

  constructor(configuration: Configuration) {
    this.configuration = configuration;
  }

  leads({ id, currentTerm: term }: State): void {
    const first = this.#leaders.get(term) ?? id;
    require(first === id, "one leader", () => `n${first} and n${id} lead term ${term}`);
    this.#leaders.set(term, id);
  }

  commits(id: NodeId, entries: Iterable<Entry>): void {
    for (const entry of entries) {
      if (entry.index === this.committed.length + 1) this.#record(entry);
      const isSame = this.committed[entry.index - 1]?.checksum === entry.checksum;
      require(isSame, "one history", () => `n${id} commits another entry ${entry.index}`);
    }
    this.#checkNothingLost();
  }

  #record(entry: Entry): void {
    this.committed.push(entry);
    this.#maps.push(afterEntry(this.#maps.at(-1) ?? new Map(), entry));
    if (entry.kind === "configuration") this.configuration = decodeConfiguration(entry.data);
  }

  /** Somebody reads a whole map as of `index`. */
  shows(who: string, index: number, map: PlainMap): void {
    const expected = this.#maps[index];
    require(expected !== undefined, "only committed state", () => `${who} shows entry ${index}`);
    const wrong = [...expected.keys(), ...map.keys()].find((key) => map.get(key) !== expected.get(key));
    require(wrong === undefined, "equal maps", () => `${who} has a wrong ${wrong} at ${index}`);
    const last = this.committed[index - 1];
    require(!last || !continues(last), "whole transactions", () => `${who} shows a part of one at ${index}`);
  }

  /** A node that loses its storage keeps its last report, since it has a part in the quorums of the past. */
  stores(id: NodeId, stored: Stored): void {
    this.#stored.set(id, stored);
    this.#checkNewestIsComplete();
    this.#checkNothingLost();
  }

  /** An incomplete voter must not form a quorum with the nodes that are no more up-to-date than itself. */
  #checkNewestIsComplete(): void {
    for (const [id, stored] of this.#stored) {
      if (stored.isComplete || !isVoter(this.configuration, id)) continue;
      const isNewest = isQuorum(this.configuration, (other) => reaches(stored, this.#storedAt(other)));
      require(!isNewest, "the newest of a majority is complete", () => `n${id} is not`);
    }
  }

  /** Once a joint configuration is committed, its new voters may commit alone. */
  #checkNothingLost(): void {
    const last = this.committed.at(-1) ?? empty;
    const isHeld = isQuorum({ ...this.configuration, outgoing: [] }, (id) =>
      reaches(this.#storedAt(id), last),
    );
    require(isHeld, "nothing is lost", () => `entry ${last.index} is not on the disks of a majority`);
  }

  #storedAt(id: NodeId): Stored {
    return this.#stored.get(id) ?? empty;
  }
}
