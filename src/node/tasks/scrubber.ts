import { type Index, toIndex } from "../../core/raft/types.ts";
import type { NodeDeps } from "../host.ts";
import type { BackgroundTask } from "./task.ts";

type Deps = Pick<NodeDeps, "host" | "raft" | "storage" | "options" | "now">;

/** The rows of one check in a quiet shard. */
const ROWS_MIN = 16;
/** The most rows of one check, and of one second. Faster heartbeats make the checks smaller. */
const ROWS_MAX = 1_024;
/**
 * The rows to check for each new commit. So a pass keeps up with a log that grows. A row read costs a
 * thousandth of one written.
 */
const ROWS_PER_COMMIT = 8;
/** The bytes of data that a check may read for each of its rows. A check has at least one row. */
const BYTES_PER_ROW = 4_096;
/** The rows of the first check after a sleep. Most wakes are for one request, and rows read are billed. */
const ROWS_AFTER_SLEEP = 3;
/** The time between two checks, in heartbeats. */
const EVERY_HEARTBEATS = 2;

/**
 * Checks the committed rows of a node that is awake, a few at a time and repeatedly. So the node finds damage
 * in rows that nobody reads, while the other members still have good copies. A bad checksum throws, as in any
 * read: see `Node.noteDamage`.
 */
export class Scrubber implements BackgroundTask {
  readonly #deps: Deps;
  #dueAt = 0;
  #hasSlept: boolean;
  /**
   * The last row that was checked, and the commit index at that time. Null: this instance has checked none.
   */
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
   * The row after which a check begins. Objects are short-lived, so each instance starts at a random row. The
   * clock is random enough.
   */
  #start(commitIndex: Index): Index {
    const last = this.#last;
    if (last !== null && last.checked < this.#passEnd) return last.checked;
    this.#passEnd = commitIndex;
    return toIndex(last === null ? Math.floor(this.#deps.host.now()) % commitIndex : 0);
  }
}
