// What a member can tell about its own place in the shard, from what reaches it of its leader (decision 73).
// Only timing depends on this file, not safety.

import type { AppendEntries, Message } from "../raft/messages.ts";
import type { NodeDeps } from "./host.ts";

type Deps = Pick<NodeDeps, "raft" | "options" | "now">;

/**
 * A member counts as cut off after this many election timeouts. An ordinary election ends sooner, so it makes
 * no reader change nodes.
 */
const CUT_OFF_TIMEOUTS = 2.5;

/** All times in this class are on Raft's clock (`NodeDeps.now`). */
export class LeaderContact {
  readonly #deps: Deps;
  #isBehind = false;
  /** Since when this node has waited for its leader, or null while it leads or sleeps. */
  #waitingSince: number | null = null;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.afterCycle();
  }

  /** Whether a leader's last message showed that this node lacks a committed entry. It can't win then. */
  get isBehind(): boolean {
    return this.#isBehind;
  }

  /** When this node counts as cut off unless it gets news, or null if it expects none. */
  get cutOffAt(): number | null {
    if (this.#waitingSince === null || !this.#expectsNews) return null;
    return this.#waitingSince + CUT_OFF_TIMEOUTS * this.#deps.options.electionTimeoutMs;
  }

  /** Whether the shard may be committing records of which this node hears nothing. */
  get isCutOff(): boolean {
    const { cutOffAt } = this;
    return cutOffAt !== null && this.#deps.now() >= cutOffAt;
  }

  /** Called after Raft has handled a message. */
  received(message: Message): void {
    if (message.type !== "AppendEntries" && message.type !== "InstallSnapshot") return;
    const { raft, now } = this.#deps;
    // A chunk may be all that this node lacked. If its leader dies then, it must be able to take over.
    this.#isBehind = message.type === "AppendEntries" && this.#lacksCommitted(message);
    // Suppose that only this node's answers are lost. Heartbeats keep arriving, but entries never do.
    const isNews = message.type === "InstallSnapshot" || message.entries.length > 0 || !this.#isBehind;
    if (isNews && message.term === raft.state.currentTerm) this.#waitingSince = now();
  }

  afterCycle(): void {
    this.#waitingSince = this.#expectsNews ? (this.#waitingSince ?? this.#deps.now()) : null;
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
