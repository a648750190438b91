import { sweep } from "../../core/log/sweep.ts";
import type { LogEntry } from "../../core/log/types.ts";
import type { Incarnation } from "../../core/log/view.ts";
import type { Raft } from "../../core/raft/raft.ts";
import { type Index, toIndex } from "../../core/raft/types.ts";
import type { NodeParts } from "../host.ts";
import type { Storage } from "../storage/contract.ts";
import { type Hints, Looks } from "./hints.ts";

/** How often a leader checks logs, ms. */
const intervalMs = 1_000;

/**
 * Lets the leader delete expired logs, and trim records that retention does not keep. It checks a few logs at a time, in
 * turn, while the shard is awake. No request depends on it: the leader checks a log's expiry at every request.
 */
export class Sweeper {
  readonly #raft: Raft;
  readonly #storage: Storage;
  readonly #looks: Looks;
  #dueAt = 0;
  /** The last entry that was checked. */
  #lastIndex: Index;
  /** The end of the log when this pass began. */
  #passEnd: Index;

  constructor({ raft, storage }: NodeParts, hints: Hints) {
    this.#raft = raft;
    this.#storage = storage;
    this.#looks = new Looks(storage, hints.sweeperLookedTo);
    [this.#lastIndex, this.#passEnd] = hints.sweeper ?? [toIndex(0), toIndex(0)];
  }

  /** The hints of a leader that falls asleep. Without them, each instance would check the same first logs. */
  sleep(): Hints {
    return { sweeper: [this.#lastIndex, this.#passEnd], sweeperLookedTo: this.#looks.sleep() };
  }

  /**
   * When `review` must be called at the latest, on the clock of consensus. Null: the sweeper needs no alarm of its own. A leader
   * with peers already has an alarm for its heartbeats.
   */
  get reviewAt(): number | null {
    const { role, sleepState } = this.#raft.state;
    return role.name === "leader" && role.peers.size === 0 && sleepState === null ? this.#dueAt : null;
  }

  /**
   * Checks the next logs, and passes the resulting trims and deletions to `write`, which returns false if the leader accepts no
   * more. `now` is on the clock of consensus, `wallNow` in ms since the epoch.
   */
  review(now: number, wallNow: number, write: (entry: LogEntry) => boolean): void {
    const { role, lastIndex, sleepState } = this.#raft.state;
    if (role.name !== "leader" || sleepState !== null || now < this.#dueAt) return;
    this.#dueAt = now + intervalMs;
    if (this.#lastIndex >= this.#passEnd) this.#begin(lastIndex);
    const { changed, turns: logsMax } = this.#looks.next(lastIndex);
    const page = this.#storage.swept(this.#lastIndex, logsMax, lastIndex);
    // An entry of one log changes nothing for the others.
    const view = this.#storage.view(lastIndex);
    const check = (incarnation: Incarnation): boolean => {
      const entry = sweep({ incarnation, tail: view.tail(incarnation.id), view, now: wallNow });
      return entry === null || write(entry);
    };
    for (const log of changed) if (!page.some(({ id }) => id === log.id) && !check(log)) return;
    for (const log of page) {
      if (!check(log)) return;
      this.#lastIndex = log.index;
    }
    if (page.length < logsMax) this.#lastIndex = this.#passEnd;
  }

  /** Begins a pass. Later changes wait for the next pass, so that busy logs do not delay quiet ones. */
  #begin(lastIndex: Index): void {
    this.#lastIndex = toIndex(0);
    this.#passEnd = lastIndex;
  }
}
