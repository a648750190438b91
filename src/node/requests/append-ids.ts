// Recognizes the copies of an append without a producer, across elections and restarts (decision 86).
//
// The Worker gives all copies the same id and the same `afterIndex`. The leader writes the id into the
// append's entry. It runs a copy only if its log reaches `afterIndex`, and no entry after that has the id. So
// every entry with this id lies after `afterIndex`, and none is ever added to a log that has one already. By
// Log Matching (paper §5.3), no log has two. No clock is involved, and a wrong index can't break this.

import { outcomesById } from "../../log/append-ids.ts";
import { toLogEntry } from "../../log/entry-codec.ts";
import type { AppendOutcome } from "../../log/outcome.ts";
import type { State } from "../../raft/state.ts";
import { type Index, invariant, type LogReader, toIndex } from "../../raft/types.ts";

/** A leader with this many ids evicts a quarter. The rest last 12 s at 1,000 appends a second. */
export const IDS_MAX = 16_384;

/** How much of its log a leader reads for ids, in its whole term. */
export const SCAN_MAX = { entries: 8_192, bytes: 16_777_216 };

type RaftState = Readonly<Pick<State, "currentTerm" | "lastIndex">> & {
  readonly snapshot: { readonly index: Index };
};

/** The ids in a leader's log, committed or not. Only a leader may use this, because its log only grows. */
export class AppendIds {
  readonly #raft: { readonly state: RaftState };
  readonly #log: Pick<LogReader, "entries">;
  readonly #outcomes = new Map<string, AppendOutcome>();
  #term = 0;
  /** `#outcomes` has every id in the entries after this index. */
  #knownAfter = 0;
  #scanLeft = { ...SCAN_MAX };

  constructor(raft: { readonly state: RaftState }, log: Pick<LogReader, "entries">) {
    this.#raft = raft;
    this.#log = log;
  }

  /**
   * Returns the outcome that an append has if its entry commits. Otherwise it is `absent` if no entry after
   * `afterIndex` has the id, or `unknown` if this leader can't tell.
   */
  find(id: string, afterIndex: Index): AppendOutcome | "absent" | "unknown" {
    this.followTerm();
    this.#scanBackTo(afterIndex);
    const knowsAll = this.#knownAfter <= afterIndex && afterIndex <= this.#raft.state.lastIndex;
    return this.#outcomes.get(id) ?? (knowsAll ? "absent" : "unknown");
  }

  /** Records an append that was `absent`, and has just been proposed. */
  add(id: string, outcome: AppendOutcome): void {
    this.#outcomes.set(id, outcome);
    if (this.#outcomes.size > IDS_MAX) this.#evictOldest();
  }

  /** Forgets an earlier term's ids. Another leader may have replaced their entries, and added others. */
  followTerm(): void {
    const { currentTerm } = this.#raft.state;
    if (this.#term === currentTerm) return;
    this.#term = currentTerm;
    this.#outcomes.clear();
    this.#knownAfter = Number.POSITIVE_INFINITY;
    this.#scanLeft = { ...SCAN_MAX };
  }

  /** Reads backwards, so that no entry is read twice, and a scan that reaches a limit is not wasted. */
  #scanBackTo(afterIndex: Index): void {
    const { lastIndex, snapshot } = this.#raft.state;
    const left = this.#scanLeft;
    this.#knownAfter = Math.min(this.#knownAfter, lastIndex);
    const end = Math.max(afterIndex, snapshot.index);
    while (this.#knownAfter > end && left.entries > 0 && left.bytes > 0 && this.#outcomes.size < IDS_MAX) {
      const index = toIndex(this.#knownAfter);
      const [entry] = this.#log.entries(index, index, Number.POSITIVE_INFINITY);
      invariant(entry !== undefined, `the log lacks entry ${index}`);
      const logged = toLogEntry(entry);
      for (const [id, outcome] of logged ? outcomesById(logged, entry) : []) this.#outcomes.set(id, outcome);
      this.#knownAfter -= 1;
      left.entries -= 1;
      left.bytes -= entry.data.length;
    }
  }

  #evictOldest(): void {
    const indexes = Float64Array.from(this.#outcomes.values(), ({ index }) => index).sort();
    this.#knownAfter = indexes[IDS_MAX / 4] ?? this.#raft.state.lastIndex;
    for (const [id, { index }] of this.#outcomes) if (index <= this.#knownAfter) this.#outcomes.delete(id);
    // A scan would only bring the same ids back.
    this.#scanLeft.entries = 0;
  }
}
