// Deletes expired logs, and trims records that are past their retention, while the shard is awake
// (decision 45). It finds its work in two places: the index by due time, and the entries after a watermark,
// because an append can make a log due sooner than the index says. Followers propose nothing, but they keep
// their own index nearly up to date, so that a new leader has little to catch up on.
//
// Invariants:
// - A log's time in the index is never too late, unless the log has an append after the watermark.
// - A log is moved only because of committed entries, and its new time never comes from this node's clock.

import { expiryTime } from "../../core/log/state.ts";
import { sweep, sweepTime } from "../../core/log/sweep.ts";
import type { Incarnation } from "../../core/log/view.ts";
import { type Index, type Term, toIndex } from "../../core/raft/types.ts";
import type { NodeDeps } from "../host.ts";
import { mustProposeAgain } from "../propose.ts";
import type { ScheduledLog } from "../storage/sweep-index.ts";
import { DuePasses, type Postponed } from "./due-passes.ts";
import type { BackgroundTask } from "./task.ts";

/** How far handlers let retention trim a log that it wants to trim up to `before`. */
export type TrimPermit = (log: Incarnation, before: number) => number;

type Deps = Pick<NodeDeps, "host" | "raft" | "storage" | "propose" | "enter" | "now"> & {
  readonly permitted: TrimPermit;
};

/** The time between two sweeps. */
const INTERVAL_MS = 1_000;
const FOLLOWER_INTERVAL_MS = 10_000;

/** A step takes at most this many new entries, and this many logs from the index. */
const STEP_SIZE = 200;

/** The pause between two steps, in which requests have their turn. */
const PAUSE_MS = 5;

/**
 * The watermark is stored once it has advanced by this many entries. A follower also stays this far behind:
 * the leader is about to trim the logs of the newest entries, so moving them would be a wasted write.
 */
const LAG = 500;

interface Hints {
  readonly sweeper?: {
    readonly watermark: Index;
    readonly floor: number;
    readonly postponed: Postponed | null;
  };
}

export class Sweeper implements BackgroundTask {
  readonly #deps: Deps;
  #term: Term;
  #passes: DuePasses;
  #watermark: Index;
  #savedWatermark: Index;
  /** The entry that the watermark must reach in this sweep. */
  #target = toIndex(0);
  /** The watermark and the passes rely on the entries up to this one, so the next step awaits its commit. */
  #proposed = toIndex(0);
  /** Whether Raft has refused an entry in this sweep. The rest then waits, and the shard may sleep. */
  #isRefused = false;
  #isPausing = false;
  #dueAt = 0;
  #followerDueAt = FOLLOWER_INTERVAL_MS;

  constructor(deps: Deps, { sweeper }: Hints) {
    this.#deps = deps;
    this.#term = deps.raft.state.currentTerm;
    this.#passes = new DuePasses(sweeper?.floor, sweeper?.postponed);
    this.#savedWatermark = deps.storage.sweeps().watermark();
    this.#watermark = sweeper?.watermark ?? this.#savedWatermark;
  }

  sleep(): Hints {
    const { floor, postponed } = this.#passes;
    return { sweeper: { watermark: this.#watermark, floor, postponed } };
  }

  /**
   * Only a leader without peers needs an alarm for this task. Any other already has one for its heartbeats.
   */
  get tickAt(): number | null {
    const { role, sleepState } = this.#deps.raft.state;
    return role.name === "leader" && role.peers.size === 0 && sleepState === null ? this.#dueAt : null;
  }

  get isBusy(): boolean {
    return !this.#isRefused && (this.#passes.isRunning || this.#watermark < this.#target);
  }

  tick(isLast: boolean): void {
    const { role, sleepState, commitIndex } = this.#deps.raft.state;
    const now = this.#deps.now();
    // Sweep a burst before the shard sleeps. The next lone request would otherwise have to read all of it.
    const endsBurst = isLast && commitIndex - Math.max(this.#watermark, this.#target) >= STEP_SIZE;
    if (role.name !== "leader" || sleepState !== null || (now < this.#dueAt && !endsBurst)) return;
    // Once the followers are told to sleep, `isBusy` no longer keeps the shard awake. Suppose that the first
    // step only moves logs. The second would then propose its entries in a leader that is asleep.
    if (role.sleepRound !== null) return;
    this.#dueAt = now + INTERVAL_MS;
    this.#checkTerm();
    this.#begin(commitIndex);
    this.#step();
  }

  beforeReplication(): void {
    const { role, sleepState } = this.#deps.raft.state;
    this.#checkTerm();
    if (role.name !== "leader" && sleepState === null && !this.isBusy) this.#follow();
    if (this.isBusy && !this.#isPausing) this.#step();
  }

  /**
   * Suppose that this node proposed a trim and went on, and then a new leader dropped that entry. The log is
   * still due, so a new term goes back to the stored watermark.
   */
  #checkTerm(): void {
    const { currentTerm } = this.#deps.raft.state;
    if (currentTerm === this.#term) return;
    this.#term = currentTerm;
    this.#watermark = this.#savedWatermark;
    this.#passes = new DuePasses();
    this.#target = toIndex(0);
    this.#proposed = toIndex(0);
  }

  #follow(): void {
    const now = this.#deps.now();
    const target = toIndex(Math.max(0, this.#deps.raft.state.commitIndex - LAG));
    if (now < this.#followerDueAt && target - this.#watermark < LAG) return;
    this.#followerDueAt = now + FOLLOWER_INTERVAL_MS;
    this.#begin(target);
  }

  #begin(target: Index): void {
    this.#target = target;
    this.#isRefused = false;
    this.#passes.begin(Math.floor(this.#deps.host.now()));
  }

  #step(): void {
    const { raft, storage } = this.#deps;
    const { commitIndex, snapshot } = raft.state;
    // Before `readableIndex`, the rows may be only part of a snapshot. After a restart, the commit index may
    // be behind the watermark, and a log would look empty although its append has been dealt with.
    if (commitIndex < Math.max(snapshot.readableIndex, this.#watermark, this.#proposed)) return;
    this.#saveWatermark();
    const due = this.#passes.next(STEP_SIZE, (range) => storage.sweeps().due(range, STEP_SIZE, commitIndex));
    for (const log of due) this.#sweepOrMove(log, "pass");
    if (this.#watermark < this.#target) this.#scanChanged();
    this.#saveWatermark();
    if (this.isBusy && !this.#isPausing) this.#pause();
  }

  #scanChanged(): void {
    const { raft, storage } = this.#deps;
    const until = storage.sweeps().pageEnd(this.#watermark, STEP_SIZE, this.#target);
    for (const log of storage.sweeps().changed(this.#watermark, until, raft.state.commitIndex))
      this.#sweepOrMove(log, "entry");
    this.#watermark = until;
  }

  /** Sweeps a log if it is due. Otherwise moves it, if its time in the index is too late or has passed. */
  #sweepOrMove({ incarnation, at }: ScheduledLog, foundBy: "pass" | "entry"): void {
    const { raft, storage, host } = this.#deps;
    const view = storage.view(raft.state.commitIndex);
    const now = host.now();
    const isCollected = () => storage.sweeps().isCollected(incarnation.index);
    const tail = view.tail(incarnation.id);
    const time = sweepTime({ incarnation, tail, view }, isCollected);
    if (time <= now && this.#sweep(incarnation)) return;
    const mustMove = at <= now ? time > now : time < at;
    if (mustMove) storage.sweeps().move(incarnation, time);
    const indexedAt = mustMove ? time : at;
    if (time > now || this.#isRefused) {
      this.#passes.include(indexedAt);
      return;
    }
    // The log waits for a handler, or at a follower for the leader. Its appends must not count it again.
    const until = expiryTime(incarnation.state, tail);
    this.#passes.postpone({ at: indexedAt, logs: Number(foundBy === "pass"), until }, now);
  }

  /** Returns whether the log has a newer state now, which has its own time in the index. */
  #sweep({ id, name, index }: Incarnation): boolean {
    const { raft, storage, host, propose, permitted } = this.#deps;
    if (raft.state.role.name !== "leader" || this.#isRefused) return false;
    const view = storage.view(raft.state.lastIndex);
    const incarnation = view.incarnation(name);
    const isPresent = incarnation?.id === id && !incarnation.deleted;
    const entry = isPresent
      ? sweep({ incarnation, tail: view.tail(id), view, now: host.now() }, (before) =>
          permitted(incarnation, before),
        )
      : null;
    if (entry === null && incarnation?.index === index) return false;
    const result = entry && propose({ by: "task", name, entry });
    if (typeof result === "string") {
      this.#isRefused = mustProposeAgain(result);
      return false;
    }
    this.#proposed = raft.state.lastIndex;
    return true;
  }

  #saveWatermark(): void {
    const { raft, storage } = this.#deps;
    if (this.#watermark - this.#savedWatermark < LAG || raft.state.commitIndex < this.#proposed) return;
    // Near the end of a burst, wait for that end. The next leader would otherwise read the rest again.
    if (this.#watermark < this.#target && this.#target - this.#watermark < LAG) return;
    storage.sweeps().saveWatermark(this.#watermark);
    this.#savedWatermark = this.#watermark;
  }

  #pause(): void {
    this.#isPausing = true;
    this.#deps.host.after(PAUSE_MS, () => {
      this.#isPausing = false;
      this.#deps.enter(() => {});
    });
  }
}
