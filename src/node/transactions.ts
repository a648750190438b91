// Transactions: consecutive entries that commit all or none (decision 42).
//
// Each entry but the last is marked as `continues`. The leader writes them in one cycle, and no AppendEntries
// ends at a marked entry (`raft/replicate.ts`). So the majority that commits the first entry holds all
// of them, and so does every later leader.

import { markContinues } from "../log/entry-codec.ts";
import { TRANSACTION_FORMAT } from "../log/format-of.ts";
import type { Raft } from "../raft/raft.ts";
import { type Index, invariant } from "../raft/types.ts";
import type { RaftStore } from "../store/raft-store.ts";

/** Passes proposals to Raft, and checks that those of a transaction form one unbroken run of entries. */
export class Transactions {
  readonly #raft: Raft;
  readonly #store: RaftStore;
  readonly #write: () => void;
  #isOpen = false;
  /** The last entry of the open transaction, if it has any. */
  #last: { readonly index: Index; readonly continues: boolean } | null = null;

  constructor(raft: Raft, store: RaftStore, write: () => void) {
    this.#raft = raft;
    this.#store = store;
    this.#write = write;
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** Whether the store has no memory for the next entry. A transaction that has begun always ends. */
  get mustWait(): boolean {
    return !this.#isOpen && this.#store.isBacklogged;
  }

  /** See `NodeDeps.transaction`. */
  run(body: () => void, format = TRANSACTION_FORMAT): boolean {
    invariant(!this.#isOpen, "transactions don't nest");
    if (!this.#raft.admitsTransaction || this.mustWait) return false;
    if (!this.#raft.allowFormat(Math.max(format, TRANSACTION_FORMAT))) return false;
    this.#write();
    this.#isOpen = true;
    body();
    invariant(this.#last?.continues !== true, "a transaction has no last entry");
    this.#isOpen = false;
    this.#last = null;
    return true;
  }

  propose(data: Uint8Array, format: number, continues: boolean): ReturnType<Raft["propose"]> {
    const raft = this.#raft;
    if (!this.#isOpen) {
      invariant(!continues, "an entry continues outside a transaction");
      return raft.propose(data, format);
    }
    const last = this.#last;
    const isUnbroken = last === null || (last.continues && last.index === raft.state.lastIndex);
    invariant(isUnbroken, "an entry does not continue its transaction");
    const proposed = raft.proposeAdmitted(continues ? markContinues(data) : data, format);
    this.#last = { index: proposed.index, continues };
    return proposed;
  }
}
