// Since when this node has held its entries, on its own clock (decision 19).
//
// Suppose that a leader whose clock is ahead creates a log, and is lost. By the stored time, the appends in
// flight began before the log existed, so the next leader would refuse them. But if it already held the log's
// first entry when they began, it knows better.

import type { Persist } from "../../raft/ready.ts";
import type { Index } from "../../raft/types.ts";

/** An older entry gets the time of the oldest write that is kept, which is too late and therefore safe. */
const WRITES_MAX = 1_024;

export class EntryTimes {
  /** Oldest first. The log up to `index` has not changed since `at`. */
  #writes: { readonly index: Index; readonly at: number }[] = [];

  /** Records a write to the Raft log. `now` is in ms since the epoch. */
  written({ truncateFrom, snapshot, append }: Persist, now: number): void {
    if (snapshot) this.#writes = [];
    if (truncateFrom !== null) this.#writes = this.#writes.filter(({ index }) => index < truncateFrom);
    const last = append.at(-1);
    if (last === undefined) return;
    // A clock that is set back must not make entries look older.
    const previousAt = this.#writes.at(-1)?.at ?? 0;
    if (now <= previousAt) this.#writes.pop();
    this.#writes.push({ index: last.index, at: Math.max(now, previousAt) });
    if (this.#writes.length > WRITES_MAX) this.#writes.shift();
  }

  /** Whether the entry that is now at `index` is known to have been there at `time`. */
  wasHeld(index: Index, time: number): boolean {
    return this.#writes.some((write) => write.index >= index && write.at <= time);
  }
}
