import { sweep } from "../../core/log/sweep.ts";
import type { Incarnation } from "../../core/log/view.ts";
import { type Index, toIndex } from "../../core/raft/types.ts";
import type { NodeDeps } from "../host.ts";
import { mustProposeAgain } from "../propose.ts";
import { LogScan } from "./log-scan.ts";
import { QuietTails } from "./quiet-tails.ts";
import type { BackgroundTask } from "./task.ts";

type Deps = Pick<NodeDeps, "host" | "raft" | "storage" | "propose" | "now">;

/** How often a leader checks logs, ms. */
const INTERVAL_MS = 1_000;

interface Hints {
  /** The last entry that was checked, and the end of the pass. */
  readonly sweeper?: readonly [Index, Index];
  readonly sweeperScanTo?: Index | null;
}

/**
 * Lets the leader delete expired logs, and trim records that retention does not keep. It checks a few logs at
 * a time, in turn, while the shard is awake. No request depends on it: the leader checks a log's expiry at
 * every request.
 */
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

  /** Without hints, each instance would check the same first logs. */
  sleep(): Hints {
    return { sweeper: [this.#lastIndex, this.#passEnd], sweeperScanTo: this.#scan.sleep() };
  }

  /** A leader with peers already has an alarm for its heartbeats. */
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
    // An entry of one log changes nothing for the others.
    const view = storage.view(lastIndex);
    this.#tails.advance(raft.state.currentTerm, lastIndex);
    const check = (incarnation: Incarnation): boolean => {
      const subject = { incarnation, view, now: host.now() };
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
