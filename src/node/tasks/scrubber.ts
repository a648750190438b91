// Verifies the checksums of a node's committed rows, a few at a time, in repeated passes. Without this,
// damage in a row that nobody reads could go unnoticed until the other copies were damaged too. A bad
// checksum throws as it does in any read, and `Node.noteDamage` takes it from there.

import { type Index, toIndex } from "../../core/raft/types.ts";
import type { NodeDeps } from "../host.ts";
import type { BackgroundTask } from "./task.ts";

type Deps = Pick<NodeDeps, "host" | "raft" | "storage" | "options" | "now">;

/** How many rows a check reads in a quiet shard. */
const ROWS_MIN = 16;
/** The maximum number of rows per check and per second. Faster heartbeats lead to smaller checks. */
const ROWS_MAX = 1_024;
/**
 * How many rows to check per committed entry, so that scrubbing keeps up with a growing log. Reading a row
 * costs a thousandth as much as writing one.
 */
const ROWS_PER_COMMIT = 8;
/** A check's byte budget per row. At least one row is checked, however large it is. */
const BYTES_PER_ROW = 4_096;
/**
 * The first check after a sleep is small, because a shard usually wakes for one request and reads are billed.
 */
const ROWS_AFTER_SLEEP = 3;
/** The time between two checks, in heartbeats. */
const EVERY_HEARTBEATS = 2;

export class Scrubber implements BackgroundTask {
  readonly #deps: Deps;
  #dueAt = 0;
  #hasSlept: boolean;
  /** The last row checked and the commit index at that time, or null before this instance's first check. */
  #last: { readonly checked: Index; readonly commitIndex: Index } | null = null;
  /**
   * The last row of this pass. Newer rows wait for the next pass, so they don't delay the check of old rows.
   */
  #passEnd = toIndex(0);

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#hasSlept = deps.raft.state.sleepState !== null;
  }

  /** A node that sleeps reads nothing. */
  afterCycle(): void {
    const { sleepState, commitIndex } = this.#deps.raft.state;
    if (sleepState !== null) this.#hasSlept = true;
    if (sleepState !== null || commitIndex === 0) return;
    const now = this.#deps.now();
    if (now < this.#dueAt) return;
    this.#dueAt = now + EVERY_HEARTBEATS * this.#deps.options.heartbeatMs;
    this.#check(commitIndex);
  }

  #check(commitIndex: Index): void {
    const commits = commitIndex - (this.#last?.commitIndex ?? commitIndex);
    const seconds = Math.min(1, (EVERY_HEARTBEATS * this.#deps.options.heartbeatMs) / 1_000);
    const rows = Math.max(ROWS_MIN, Math.min(Math.floor(ROWS_MAX * seconds), ROWS_PER_COMMIT * commits));
    const after = this.#start(commitIndex);
    const countMax = this.#hasSlept ? ROWS_AFTER_SLEEP : rows;
    const checked = this.#deps.storage.check(after, this.#passEnd, rows * BYTES_PER_ROW, countMax);
    this.#hasSlept = false;
    this.#last = { checked, commitIndex };
  }

  /**
   * The index after which the next check starts. Objects are short-lived, so if every instance started at the
   * beginning, later rows would never be checked. Each starts at an arbitrary row taken from the clock.
   */
  #start(commitIndex: Index): Index {
    const last = this.#last;
    if (last !== null && last.checked < this.#passEnd) return last.checked;
    this.#passEnd = commitIndex;
    return toIndex(last === null ? Math.floor(this.#deps.host.now()) % commitIndex : 0);
  }
}
