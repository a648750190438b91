// Deletes expired logs, and trims records that are past their retention. The leader checks a few logs at a
// time while the shard is awake. No request depends on the sweeper being prompt, because the leader also
// checks a log's expiry on every request.

import { sweep } from "../../core/log/sweep.ts";
import type { Incarnation } from "../../core/log/view.ts";
import { type Index, toIndex } from "../../core/raft/types.ts";
import type { NodeDeps } from "../host.ts";
import { mustProposeAgain } from "../propose.ts";
import { LogScan } from "./log-scan.ts";
import { QuietTails } from "./quiet-tails.ts";
import type { BackgroundTask } from "./task.ts";

type Deps = Pick<NodeDeps, "host" | "raft" | "storage" | "propose" | "now">;

/** The time between two checks. */
const INTERVAL_MS = 1_000;

interface Hints {
  /** The last entry that was checked, and the end of the pass. */
  readonly sweeper?: readonly [Index, Index];
  readonly sweeperScanTo?: Index | null;
}

export class Sweeper implements BackgroundTask {
  readonly #deps: Deps;
  readonly #scan: LogScan;
  readonly #tails: QuietTails;
  #dueAt = 0;
  /** The last entry that was checked. */
  #lastIndex: Index;
  /** The end of the log when this pass began. */
  #passEnd: Index;

  constructor(deps: Deps, hints: Hints) {
    this.#deps = deps;
    this.#tails = new QuietTails(deps.storage);
    this.#scan = new LogScan(deps.storage, hints.sweeperScanTo);
    [this.#lastIndex, this.#passEnd] = hints.sweeper ?? [toIndex(0), toIndex(0)];
  }

  /** Saves the position. Otherwise each instance would start over, and might never reach the later logs. */
  sleep(): Hints {
    return { sweeper: [this.#lastIndex, this.#passEnd], sweeperScanTo: this.#scan.sleep() };
  }

  /**
   * Only a leader without peers needs an alarm for this task. Any other already has one for its heartbeats.
   */
  get tickAt(): number | null {
    const { role, sleepState } = this.#deps.raft.state;
    return role.name === "leader" && role.peers.size === 0 && sleepState === null ? this.#dueAt : null;
  }

  /** Checks the next logs, and proposes the resulting trims and deletions. */
  tick(): void {
    const { raft, storage, host, propose } = this.#deps;
    const { role, lastIndex, sleepState } = raft.state;
    const now = this.#deps.now();
    if (role.name !== "leader" || sleepState !== null || now < this.#dueAt) return;
    this.#dueAt = now + INTERVAL_MS;
    if (this.#lastIndex >= this.#passEnd) {
      // Later changes wait for the next pass, so that busy logs do not delay quiet ones.
      this.#lastIndex = toIndex(0);
      this.#passEnd = lastIndex;
    }
    const { changed, limit: logsMax } = this.#scan.next(lastIndex);
    const page = storage.swept(this.#lastIndex, logsMax, lastIndex);
    // One view is enough for the whole page, because an entry for one log doesn't affect the others.
    const view = storage.view(lastIndex);
    this.#tails.advance(raft.state.currentTerm, lastIndex);
    const check = (incarnation: Incarnation): boolean => {
      const subject = { incarnation, view, now: host.now() };
      // The cached tail is only trusted to skip a log. An entry is always built from the stored tail.
      if (sweep({ ...subject, tail: this.#tails.get(incarnation.id, view) }) === null) return true;
      const entry = sweep({ ...subject, tail: view.tail(incarnation.id) });
      return entry === null || !mustProposeAgain(propose({ by: "task", name: incarnation.name, entry }));
    };
    for (const log of changed) if (!page.some(({ id }) => id === log.id) && !check(log)) return;
    for (const log of page) {
      if (!check(log)) return;
      this.#lastIndex = log.index;
    }
    if (page.length < logsMax) this.#lastIndex = this.#passEnd;
  }
}
