// Verifies a node's pages and the rows of its log, a few at a time, in repeated passes. Without this, damage
// in a row that nobody reads could go unnoticed until the other copies were damaged too. It throws as any
// read does, and `Node.noteDamage` takes it from there.

import type { Index } from "../../raft/types.ts";
import type { NodeDeps } from "../host.ts";
import type { BackgroundTask } from "./task.ts";

type Deps = Pick<NodeDeps, "host" | "raft" | "storage" | "options" | "now">;

/** How many rows of the log a check reads. A busy shard needs no more, because it soon drops those rows. */
const LOG_ROWS = 16;
/** How many pages it reads in a quiet shard. */
const PAGES_MIN = 4;
/** The most pages per check and per second. Faster heartbeats lead to smaller checks. */
const PAGES_MAX = 64;
/** A busy shard reads more pages, so that a pass keeps up with its growing map. */
const COMMITS_PER_PAGE = 4;
/** The time between two checks, in heartbeats. */
const EVERY_HEARTBEATS = 2;

export class Scrubber implements BackgroundTask {
  readonly #deps: Deps;
  #dueAt = 0;
  /** The commit index at the last check. Null after a start or a sleep. */
  #checkedAt: Index | null = null;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** A node that sleeps reads nothing. */
  afterCycle(): void {
    const { host, raft, storage, options, now } = this.#deps;
    const { sleepState, commitIndex } = raft.state;
    if (sleepState !== null) this.#checkedAt = null;
    if (sleepState !== null || now() < this.#dueAt) return;
    const everyMs = EVERY_HEARTBEATS * options.heartbeatMs;
    // Objects are short-lived. If each instance began at the first row, later rows would never be checked.
    const seed = Math.floor(host.now());
    // A shard usually wakes for one request, and reads are billed.
    if (this.#checkedAt === null) storage.store.scrub(1, 1, seed);
    else storage.store.scrub(pagesFor(commitIndex - this.#checkedAt, everyMs), LOG_ROWS, seed);
    this.#dueAt = now() + everyMs;
    this.#checkedAt = commitIndex;
  }
}

const pagesFor = (commits: number, everyMs: number): number =>
  Math.max(PAGES_MIN, Math.min(commits / COMMITS_PER_PAGE, PAGES_MAX * Math.min(1, everyMs / 1_000)));
