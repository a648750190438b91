// What a member can tell about its own place in the shard, from what reaches it of its leader (decision 73).
// Only timing depends on this file, not safety.

import type { AppendEntries, Message } from "../raft/messages.ts";
import { type Index, toIndex } from "../raft/types.ts";
import type { NodeDeps } from "./host.ts";

type Deps = Pick<NodeDeps, "raft" | "options" | "now">;

/**
 * A member counts as cut off after this many of its measured election timeouts (`timeouts.ts`). An ordinary
 * election ends sooner, so it makes no reader change nodes.
 */
const CUT_OFF_TIMEOUTS = 2.5;

/** A node has stalled if it misses its election deadline by this many configured election timeouts. */
const STALL_TIMEOUTS = 0.25;

/** All times in this class are on Raft's clock (`NodeDeps.now`). */
export class LeaderContact {
  readonly #deps: Deps;
  #isBehind = false;
  #heardCommitIndex = 0;
  /** Since when this node has waited for its leader, or null while it leads or sleeps. */
  #waitingSince: number | null = null;
  /** If the next cycle comes after this time, the node has stalled. */
  #stalledAfter = Number.POSITIVE_INFINITY;
  /** When its last stall ended. */
  #resumedAt = 0;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.afterCycle();
  }

  /** Whether a leader's last message showed that this node lacks a committed entry. It can't win then. */
  get isBehind(): boolean {
    return this.#isBehind;
  }

  /** The newest index that is known to be committed, even if this node is still catching up to it. */
  get shardCommitIndex(): Index {
    return toIndex(Math.max(this.#heardCommitIndex, this.#deps.raft.state.commitIndex));
  }

  /** When this node counts as cut off unless it gets news, or null if it expects none. */
  get cutOffAt(): number | null {
    if (this.#waitingSince === null || !this.#expectsNews) return null;
    const { raft, now } = this.#deps;
    // Right after a stall, this may run before `afterCycle` has noticed it. The wait starts over now.
    const since = now() > this.#stalledAfter ? now() : Math.max(this.#waitingSince, this.#resumedAt);
    return since + CUT_OFF_TIMEOUTS * raft.state.electionTimeoutMs;
  }

  /** Whether the shard may be committing records of which this node hears nothing. */
  get isCutOff(): boolean {
    const { cutOffAt } = this;
    return cutOffAt !== null && this.#deps.now() >= cutOffAt;
  }

  /** Like `isCutOff`, but it makes no allowance for slowness or stalls, which may be this node's sickness. */
  get isAway(): boolean {
    const { options, now } = this.#deps;
    if (this.#waitingSince === null || !this.#expectsNews) return false;
    return now() >= this.#waitingSince + CUT_OFF_TIMEOUTS * options.electionTimeoutMs;
  }

  /** Called after Raft has handled a message. */
  received(message: Message): void {
    if (message.type !== "AppendEntries" && message.type !== "InstallSnapshot") return;
    const { raft, now } = this.#deps;
    if (message.type === "AppendEntries")
      this.#heardCommitIndex = Math.max(this.#heardCommitIndex, message.commitIndex);
    // A chunk may be all that this node lacked. If its leader dies then, it must be able to take over.
    this.#isBehind = message.type === "AppendEntries" && this.#lacksCommitted(message);
    // Suppose that only this node's answers are lost. Heartbeats keep arriving, but entries never do.
    const isNews = message.type === "InstallSnapshot" || message.entries.length > 0 || !this.#isBehind;
    if (isNews && message.term === raft.state.currentTerm) this.#waitingSince = now();
  }

  /**
   * Suppose that all nodes stall for six seconds. This one has measured nothing yet, and its leader had no
   * chance to send. So its wait starts over. That happens once until it gets news, or a node whose alarms are
   * always late would keep its readers forever.
   */
  afterCycle(): void {
    const { raft, options } = this.#deps;
    const now = this.#deps.now();
    if (now > this.#stalledAfter) this.#resumedAt = now;
    this.#waitingSince = this.#expectsNews ? (this.#waitingSince ?? now) : null;

    this.#stalledAfter = Number.POSITIVE_INFINITY;
    // A node that is behind, or has waited for long, misses its deadlines on purpose (`alarm-scheduler.ts`).
    const dueAt = Math.max(now, raft.wakeAt() ?? Number.POSITIVE_INFINITY);
    const isAlarmDue = !this.#isBehind && dueAt < (this.cutOffAt ?? now);
    if (isAlarmDue && this.#resumedAt <= (this.#waitingSince ?? now))
      this.#stalledAfter = dueAt + STALL_TIMEOUTS * options.electionTimeoutMs;
  }

  get #expectsNews(): boolean {
    const { role, sleepState } = this.#deps.raft.state;
    return role.name !== "leader" && sleepState === null;
  }

  #lacksCommitted({ commitIndex, prevIndex, prevTerm }: AppendEntries): boolean {
    const { lastIndex, lastTerm } = this.#deps.raft.state;
    // A deposed leader's log may be long enough, but end in an older term.
    return lastIndex < commitIndex || (prevIndex <= commitIndex && lastTerm < prevTerm);
  }
}
